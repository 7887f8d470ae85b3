// Turns the items of a log, read in order, into what is known of each group. Part of recovery; no
// I/O.
//
// A loss in between makes a group suspect unless it is proven that nothing of it was lost: either
// its next item follows without a gap in its sequence, or an item comes that replaces everything,
// or an index record says that the group has come no further.
#ifndef FLOTILLA_STORAGE_WAL_LOG_REPLAY_H_
#define FLOTILLA_STORAGE_WAL_LOG_REPLAY_H_

#include <cstdint>
#include <deque>
#include <map>

#include "absl/status/status.h"
#include "base/ids.h"
#include "storage/log.h"
#include "storage/wal/log_format.h"
#include "storage/wal/log_group.h"
#include "storage/wal/log_items.h"

namespace flotilla::storage {

// Returns a live group's recovered state, without its entries.
RecoveredGroup ToRecovered(ShardId id, const LogGroup& group);

class LogReplay {
 public:
  // Applies the items of one batch. kUnimplemented for an item of a newer build; kDataLoss for one
  // that makes no sense although its checksum is right.
  absl::Status ApplyBatch(const BatchView& batch, std::string_view batch_bytes);

  // Acknowledged batches up to `last`, before the one applied next, cannot be read.
  void NoteLoss(Lsn last);
  bool lost_anything() const { return !last_lost_.is_none(); }

  // Call after the last batch. Decides which groups are suspect and fills in `recovery`; the writer
  // then continues with the groups. kDataLoss if a group was lost entirely, or if replicas may have
  // been created or removed without an index record recording it.
  absl::Status Finish(Recovery* recovery);
  std::map<ShardId, LogGroup> TakeGroups();

  uint64_t lifecycle_items() const { return lifecycle_items_; }

 private:
  struct Group {
    LogGroup log;
    // The same entries that `log` has locations for. Commands lack their payload.
    std::deque<raft::Entry> entries;
    Lsn last_item;
    // Something before the newest item is missing, and nothing has made up for it.
    bool gap = false;
  };

  void Compare(const IndexLine& line, Lsn lsn);
  void CheckSequence(const ItemHeader& header, Group& group) const;
  void Apply(const Item& item, Lsn lsn, Group& group);
  void AppendEntries(const Item& item, Lsn lsn, Group& group);
  void Judge(Group& group) const;

  std::map<ShardId, Group> groups_;
  uint64_t lifecycle_items_ = 0;
  // Holds an error while a loss may have included groups that are otherwise unknown.
  absl::Status all_heard_of_;
  // The highest group count in any batch header.
  uint64_t groups_said_ = 0;
  bool first_batch_ = true;
  Lsn last_lost_;
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_WAL_LOG_REPLAY_H_
