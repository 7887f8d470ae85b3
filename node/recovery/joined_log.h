// One shard's log, read from whichever stopped replica has each entry. Everything blocks.
#ifndef FLOTILLA_NODE_RECOVERY_JOINED_LOG_H_
#define FLOTILLA_NODE_RECOVERY_JOINED_LOG_H_

#include <optional>
#include <span>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "node/recovery/stopped_dir.h"
#include "node/replica/start/replica_start.h"
#include "storage/partial_state.h"

namespace flotilla::node {

// nullopt outside the log.
std::optional<Term> TermAt(const storage::RecoveredGroup& group, LogIndex index);

// What some entries can have done, as far as their commands tell without a state.
struct PossibleChanges {
  storage::KeyRanges rows{};
  // These change data rows that they do not name.
  bool expires = false;        // removes keys that have a TTL or a lease
  bool sweeps = false;         // removes the keys of other shards
  bool finishes_txns = false;  // writes keys that were locked before the first entry
};

class JoinedLog {
 public:
  explicit JoinedLog(ShardId shard) : shard_(shard) {}

  // The replica's entries up to `last` must be those of the other parts. `dir` outlives the log.
  void Add(StoppedDir& dir, LogIndex last) { parts_.push_back({&dir, last}); }

  // Like StoppedDir::ReadEntries. kDataLoss at the first entry that no part can supply.
  absl::Status Read(LogIndex first, LogIndex last,
                    absl::FunctionRef<absl::Status(std::span<const raft::Entry>)> take) const;
  // Of the entries in (after, last], and only for the rows `among`. An unreadable entry may have
  // changed any row.
  absl::StatusOr<PossibleChanges> FindChanges(LogIndex after, LogIndex last,
                                              const storage::KeyRanges& among) const;

 private:
  struct Part {
    StoppedDir* dir;
    LogIndex last;
  };

  ShardId shard_;
  std::vector<Part> parts_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_RECOVERY_JOINED_LOG_H_
