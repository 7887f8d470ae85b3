// What the log keeps in memory about one group: its state, where each live entry lies, and all of
// the entries but their commands. The same class is filled by recovery and kept up to date by the
// writer. A plain value; not thread-safe.
#ifndef FLOTILLA_STORAGE_WAL_LOG_GROUP_H_
#define FLOTILLA_STORAGE_WAL_LOG_GROUP_H_

#include <cstdint>
#include <deque>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "storage/log.h"
#include "storage/wal/log_items.h"

namespace flotilla::storage {

// Where an entry's frame lies: in which batch, and where in it. 16 bytes for every live entry.
struct EntryLocation {
  Lsn lsn;  // none: the entry is lost
  uint32_t offset = 0;
  uint32_t bytes = 0;
};

class LogGroup {
 public:
  // --- All but the entries. ----------------------------------------------------------------------

  const GroupState& state() const { return state_; }
  bool alive() const { return !state_.replica.is_none(); }
  // Records of this replica were lost; see Recovery.
  bool suspect() const { return suspect_; }
  // The sequence number of the newest item; 0 before the first.
  uint64_t sequence() const { return sequence_; }
  uint64_t NextSequence() { return ++sequence_; }
  void set_sequence(uint64_t sequence) { sequence_ = sequence; }
  // How many of the newest items are plain (see PlainTail).
  uint64_t plain_items() const { return sequence_ - plain_after_; }
  // No item so far counts as plain, and the next batch must restate the group.
  void EndPlainItems();
  void RequestRestatement() { needs_restatement_ = true; }
  bool TakeNeedsRestatement() { return std::exchange(needs_restatement_, false); }
  // See EntryOutline.
  uint64_t discarded_at() const { return discarded_at_; }
  void set_discarded_at(uint64_t sequence) { discarded_at_ = sequence; }

  // A new state, written as a whole in batch `lsn`. Entries are not touched.
  void SetState(GroupState state, Lsn lsn);
  void SetHardState(const raft::HardState& hard_state) { state_.hard_state = hard_state; }
  void SetReplica(ReplicaId replica) { state_.replica = replica; }
  // Nothing remains but the lowest allowed replica id.
  void Bury(ReplicaId lowest_allowed, Lsn lsn);
  void SetSuspect(bool suspect) { suspect_ = suspect; }
  // The same state was written again.
  void MoveState(Lsn lsn) { state_lsn_ = lsn; }
  // The batch that holds the state; none while it is unknown (only during recovery).
  Lsn state_lsn() const { return state_lsn_; }

  // --- Entries: an unbroken run [first_index, last_index]. ---------------------------------------

  bool has_entries() const { return !entries_.empty(); }
  // If the run is empty, this is the index of the next entry.
  LogIndex first_index() const { return first_index_; }
  LogIndex last_index() const { return (first_index_ + entries_.size()).prev(); }
  uint64_t entry_bytes() const { return entry_bytes_; }
  // Precondition: first_index <= index <= last_index.
  const EntryLocation& At(LogIndex index) const { return entries_[index - first_index_]; }

  // Forgets the entry's index and all after it, then appends the entry. Without a location it is
  // lost. Precondition: first_index <= entry.index <= last_index + 1.
  void Put(const raft::Entry& entry, const EntryLocation& location);
  // The same entry was written again. Precondition: as for At.
  void Move(LogIndex index, const EntryLocation& location);
  // Call after entries were moved, or were put with anything but the newest LSN.
  void FindOldestEntry();
  void DropThrough(LogIndex index);
  // The run goes on at `next`.
  void DropAll(LogIndex next);
  // Counts how often entries were overwritten or dropped at the end: what was read before may not
  // be in the log any more.
  uint64_t truncations() const { return truncations_; }

  // The oldest batch that holds something of this group that is still needed; none when there is
  // nothing.
  Lsn OldestLsn() const;
  // No entry lies in a later batch.
  Lsn newest_entry_lsn() const { return newest_entry_lsn_; }

  // --- What is known of the entries without reading them. ----------------------------------------

  // Precondition: as for At.
  Term TermAt(LogIndex index) const;
  Term last_term() const { return terms_.empty() ? state_.snapshot.term : terms_.back().term; }
  EntryOutline Outline() const;
  // The entries other than commands, ascending and with their payloads.
  const std::vector<raft::Entry>& non_commands() const { return non_commands_; }
  // Whether the run has an entry of this index, term and kind.
  bool Holds(const raft::Entry& entry) const;

  // As RecoveredGroup::lost.
  const std::vector<IndexRange>& lost() const { return lost_; }
  // Precondition: as for At.
  bool IsLost(LogIndex index) const { return At(index).lsn.is_none(); }

 private:
  void TruncateFrom(LogIndex index);
  void UnmarkLost(LogIndex first, LogIndex last);

  GroupState state_;
  bool suspect_ = false;
  uint64_t sequence_ = 0;
  uint64_t plain_after_ = 0;
  bool needs_restatement_ = false;
  uint64_t discarded_at_ = 0;
  Lsn state_lsn_;
  // Invariant: after the first `unordered_` entries, all have a location and LSNs do not decrease,
  // for an overwritten entry takes its successors with it. Only lost and restored entries break
  // that order.
  std::deque<EntryLocation> entries_;
  size_t unordered_ = 0;
  Lsn oldest_unordered_;
  Lsn newest_entry_lsn_;
  std::vector<TermStart> terms_;  // as in EntryOutline
  std::vector<raft::Entry> non_commands_;
  std::vector<IndexRange> lost_;
  LogIndex first_index_{1};
  uint64_t entry_bytes_ = 0;
  uint64_t truncations_ = 0;
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_WAL_LOG_GROUP_H_
