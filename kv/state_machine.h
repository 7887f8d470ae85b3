// Applies committed entries to a shard's rows, as a pure function of the state and the entry. All
// changes, including the applied index, go into one WriteBatch (etcd#13766 came from separating
// them).
//
// Each replica has one, on its apply sequence. It is not thread-safe.
#ifndef FLOTILLA_KV_STATE_MACHINE_H_
#define FLOTILLA_KV_STATE_MACHINE_H_

#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/ids.h"
#include "kv/applied_state.h"
#include "kv/command.h"
#include "kv/result.h"
#include "raft/types.h"
#include "storage/engine.h"

namespace flotilla::kv {

// Asks a replica to keep its rows as they are at the end of an entry, for a snapshot read.
struct ViewToPin {
  std::vector<uint64_t> views;  // one number for each reader
  AppliedState as_of;           // by which the rows are to be read
};

// The outcome of one entry of any kind.
struct EntryResult {
  LogIndex index;
  Term term;
  std::vector<CommandResult> results;  // one per command of the entry, in order
  // The entry asks for a digest of this page. It is then the last one of its batch.
  std::optional<DigestPage> page_to_digest{};
  // So is an entry that has this.
  std::shared_ptr<const ViewToPin> view_to_pin{};
  std::vector<uint64_t> views_to_drop{};
};

class StateMachine {
 public:
  // The rows of a replica that contains nothing yet.
  static storage::WriteBatch InitialRows(const AppliedState& state);

  // Reads the rows about the replica, its sessions and its kept ranges, but no data rows. Fails as
  // LoadApplied does.
  static absl::StatusOr<std::unique_ptr<StateMachine>> Load(const storage::StateReader& state,
                                                            ShardId shard);

  virtual ~StateMachine() = default;

  // Applies consecutive entries from applied().index + 1 on. It appends their changes to `batch`,
  // and one result for each to `results`. The caller writes the batch to `state` before the next
  // call.
  //
  // It applies at least one entry, and may leave the rest: it stops when the batch is large, and
  // after an entry that splits the shard or asks for a digest or a view, since those need that
  // exact state.
  //
  // An error is fatal to the replica, and `batch` must then be dropped: kDataLoss for a damaged
  // state or entry, kUnimplemented for an entry of a newer version.
  virtual absl::Status Apply(const storage::StateReader& state,
                             std::span<const raft::Entry> entries, storage::WriteBatch* batch,
                             std::vector<EntryResult>* results) = 0;

  // Whether Apply would read nothing of `state` for these entries.
  virtual bool AreBlind(std::span<const raft::Entry> entries) const = 0;

  virtual const AppliedState& applied() const = 0;

  // Returns the state machine of the shard that was just split off, as Load would make it, without
  // reading rows. Precondition: applied().StandsAtSplit().
  virtual std::unique_ptr<StateMachine> MakeChild() const = 0;
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_STATE_MACHINE_H_
