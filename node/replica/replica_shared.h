// What all parts of one replica look at: its consensus core and its applied state. Replica owns it
// and alone assigns to its fields.
#ifndef FLOTILLA_NODE_REPLICA_REPLICA_SHARED_H_
#define FLOTILLA_NODE_REPLICA_REPLICA_SHARED_H_

#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "node/replica/replica_context.h"
#include "node/replica/snapshot_receiver.h"
#include "node/state/applier.h"
#include "raft/raft_core.h"

namespace flotilla::node {

struct ReplicaShared {
  MonoTime Now() const { return context.env.clock.Now(); }
  // Has Replica::Turn run in the node's next turn.
  void RequestTurn() const { context.host.RequestTurn(shard); }
  // Wraps a callback so that it does nothing once the replica is gone.
  template <typename Callback>
  auto Alive(Callback callback) const {
    return [weak = lifetime, callback = std::move(callback)](auto&&... arguments) mutable {
      if (const std::shared_ptr<void> replica = weak.lock()) {
        callback(std::forward<decltype(arguments)>(arguments)...);
      }
    };
  }

  bool IsLeader() const { return core.role() == raft::Role::kLeader; }
  // Whether the replica runs, has a state and knows a leader, so that it can serve linearizable
  // reads.
  bool HasLeader() const;
  Route CurrentRoute() const;
  // The refusal of a call that only the leader takes.
  absl::Status NotTheLeader() const;

  const ShardId shard;
  const raft::Member self;
  ReplicaContext& context;
  raft::RaftCore core;
  Applier applier;
  // Stops the whole replica, and sets `failure`.
  const std::function<void(const absl::Status& why)> fail;
  // Expires with the replica. It is set right after construction.
  std::weak_ptr<void> lifetime;

  // These describe the state after the last batch that the applier has reported.
  // applied.index equals core.applied(), except while a snapshot is being installed.
  kv::AppliedState applied;
  storage::EngineStats engine_stats;
  // The applier works on a batch.
  bool applying = false;
  // The latest batch began at this time.
  MonoTime apply_started;

  // Holds a received snapshot until it is live. Meanwhile the core gets completions only.
  std::optional<ReceivedSnapshot> install;
  // The last completion has come and the state is being replaced. The core is frozen, so that the
  // snapshot's mark is the next record of this shard in the log.
  bool installing = false;

  // Holds the reason once the replica has stopped itself. From then on it refuses every request.
  std::optional<absl::Status> failure;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_REPLICA_SHARED_H_
