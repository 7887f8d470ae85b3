// What all parts of one replica look at: its consensus core and its applied state. Replica owns it.
// Only Replica and SnapshotInstaller assign to its fields, except that LogTrimmer renews
// `engine_stats`, HistoryCheck extends `copy_history`, and whoever takes space records it in
// `space`.
#ifndef FLOTILLA_NODE_REPLICA_SHARED_REPLICA_SHARED_H_
#define FLOTILLA_NODE_REPLICA_SHARED_REPLICA_SHARED_H_

#include <functional>
#include <memory>
#include <utility>

#include "node/peer/copy_history.h"
#include "node/replica/shared/replica_context.h"
#include "node/replica/shared/replica_phase.h"
#include "node/state/applier.h"
#include "raft/raft_core.h"

namespace flotilla::node {

struct ReplicaShared {
  MonoTime Now() const { return context.env.clock.Now(); }
  // Has Replica::Turn run in the node's next turn.
  void RequestTurn() const {
    quiet_ticks = 0;
    context.host.RequestTurn(shard);
  }
  // Wraps a callback so that it does nothing once the replica is gone. Unlike Lifetime::Guard, it
  // keeps the replica alive while the callback runs.
  template <typename Callback>
  auto Alive(Callback callback) const {
    return [weak = lifetime, callback = std::move(callback)](auto&&... arguments) mutable {
      if (const std::shared_ptr<void> replica = weak.lock()) {
        callback(std::forward<decltype(arguments)>(arguments)...);
      }
    };
  }

  // Whether the replica runs without state, and waits for a repair.
  bool IsDamaged() const { return !damage.ok(); }
  // OK if it may serve.
  const absl::Status& failure() const { return phase.has_failed() ? phase.failure() : damage; }
  // A damaged replica leads only inside the core.
  bool IsLeader() const { return core.role() == raft::Role::kLeader && !IsDamaged(); }
  // Whether the replica runs, has a state and knows a leader, so that it can serve linearizable
  // reads.
  bool HasLeader() const;
  // Whether the applied state has deadlines, and lacks the time since its newest leader took over.
  bool AwaitsFirstTick() const;
  Route CurrentRoute() const;
  // The refusal of a call that only the leader takes.
  absl::Status NotTheLeader() const;
  CommittedLog Committed() const { return {copy_history.log, commit_in_history}; }
  // Queues `copy_history` for the log.
  void SaveCopyHistory() const;

  const ShardId shard;
  const raft::Member self;
  ReplicaContext& context;
  // Counts the ticks in a row that have found nothing to do, with only heartbeats in between.
  mutable int quiet_ticks = 0;
  raft::RaftCore core;
  Applier applier;
  // Why the replica runs without state (decision 56), or OK.
  const absl::Status damage;
  // Stops the whole replica after an error of its engine.
  const std::function<void(const absl::Status& why)> fail;
  // Stops it, and has its node start it again at once: without state if `table_damage` is an error.
  const std::function<void(const absl::Status& table_damage)> restart;
  // Expires with the replica. It is set right after construction.
  std::weak_ptr<void> lifetime;
  ReplicaPhase phase;

  // These describe the state after the last batch that the applier has reported.
  // applied.index equals core.applied(), except while a snapshot is being installed.
  kv::AppliedState applied;
  storage::EngineStats engine_stats;
  ReplicaSpace space{context.space};
  // Counts the fields of hashes in all batches so far.
  uint64_t fields_written = 0;
  // The latest batch began at this time.
  MonoTime apply_started;
  // Of the applier's state. The log has it too.
  CopyHistory copy_history{};
  // The commit index when the core's outputs were last taken. The history lacks any entries that
  // the core has accepted since.
  LogIndex commit_in_history{};
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_SHARED_REPLICA_SHARED_H_
