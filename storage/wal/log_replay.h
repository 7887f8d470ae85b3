// Turns the items of a log, read in order, into what is known of each group. Part of recovery; no
// I/O.
//
// A loss in between makes a group suspect unless later items prove one of the following.
// - Nothing of the group was lost: its next item follows without a gap in its sequence, an index
//   record says that it has come no further, or the lost batch's summary leaves it out.
// - What was lost does not matter, because an item comes that replaces everything.
// - Only commands were lost: a restatement follows, or a line that shows the gap to be plain.
#ifndef FLOTILLA_STORAGE_WAL_LOG_REPLAY_H_
#define FLOTILLA_STORAGE_WAL_LOG_REPLAY_H_

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "base/ids.h"
#include "storage/log.h"
#include "storage/wal/log_format.h"
#include "storage/wal/log_group.h"
#include "storage/wal/log_items.h"

namespace flotilla::storage {

// Returns a live group's recovered state, without its entries.
RecoveredGroup ToRecovered(ShardId id, const LogGroup& group);
RecoveredGroup ToRecoveredWithEntries(ShardId id, const LogGroup& group);

class LogReplay {
 public:
  // Applies the items of one batch. kUnimplemented for an item of a newer build; kDataLoss for one
  // that makes no sense although its checksum is right.
  absl::Status ApplyBatch(const BatchView& batch, std::string_view batch_bytes);

  // Acknowledged batches from `first` to `last`, before the one applied next, cannot be read.
  void NoteLoss(Lsn first, Lsn last);

  // Call after the last batch. Decides which groups are suspect and fills in `recovery`; the writer
  // then continues with the groups. kDataLoss if a group was lost entirely, or if replicas may have
  // been created or removed without an index record recording it.
  absl::Status Finish(Recovery* recovery);
  std::map<ShardId, LogGroup> TakeGroups();

  uint64_t lifecycle_items() const { return lifecycle_items_; }

 private:
  struct Slot {
    raft::Entry entry;  // a command lacks its payload
    EntryLocation location{};
    uint64_t sequence = 0;  // of the item that holds it
  };
  // Where a group stood before the first of its items that are missing.
  struct Gap {
    uint64_t sequence = 0;
    LogIndex last_index;
    Term last_term;
  };
  struct Group {
    LogGroup log;  // gets its entries in Finish
    // Ascending. Indexes may be missing unless the group is outlined and has no gap.
    std::deque<Slot> slots;
    Lsn last_item;
    // Some item has described the whole group, so nothing depends on released segments.
    bool outlined = false;
    // Something before the newest item is missing, and nothing has made up for it.
    std::optional<Gap> gap;
  };
  struct Loss {
    Lsn first;
    Lsn last;
    absl::Status all_heard_of_before;
  };

  void ApplyLines(const Item& item, Lsn lsn);
  void Compare(const IndexLine& line, Lsn lsn);
  void CheckSequence(const ItemHeader& header, Group& group) const;
  static void OpenGap(Group& group);
  static void CloseGapIfPlain(const IndexLine& line, Group& group);
  static void Apply(const Item& item, Lsn lsn, Group& group);
  static void Restate(const Item& item, Lsn lsn, Group& group);
  static void AppendEntries(const Item& item, Lsn lsn, Group& group);
  static void RestoreEntries(const Item& item, Lsn lsn, Group& group);
  static void FitToOutline(const Item& item, Lsn lsn, Group& group);
  static Slot SlotOf(const EntryFrame& frame, const Item& item, Lsn lsn);
  void Judge(Group& group) const;

  std::map<ShardId, Group> groups_;
  uint64_t lifecycle_items_ = 0;
  // Holds an error while a loss may have included groups that are otherwise unknown.
  absl::Status all_heard_of_;
  // The highest group count in any batch header.
  uint64_t groups_said_ = 0;
  bool first_batch_ = true;
  bool lost_anything_ = false;
  // The losses that may have held items of any group, oldest first.
  std::vector<Loss> losses_;
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_WAL_LOG_REPLAY_H_
