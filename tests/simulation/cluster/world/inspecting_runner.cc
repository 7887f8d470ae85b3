#include "tests/simulation/cluster/world/inspecting_runner.h"

#include <cstdint>
#include <string>

#include "tests/simulation/cluster/world/replica_facts.h"

namespace flotilla::simulation {

namespace {

// All nodes are inspected once in this many events.
constexpr uint64_t kInspectEvery = 64;

}  // namespace

void InspectingRunner::RunUntil(Duration time) {
  run_.world.At(time, EventKind::kWorld, kWorldNode, [] {});
  while (!run_.record.failed() && run_.world.now() < time && run_.world.Step()) {
    if (run_.world.events() % kInspectEvery == 0) Inspect();
  }
}

void InspectingRunner::Inspect() {
  for (NodeIndex node = 0; node < run_.options.machines(); ++node) {
    if (run_.host->node(node) == nullptr) continue;
    const node::NodeStatus status = run_.host->node(node)->Status();
    for (const node::ReplicaStatus& replica : status.replicas) {
      shards_.NoteShard(node, replica);
      InspectReplica(node, replica);
    }
    if (status.metadata.replica.has_value()) InspectReplica(node, *status.metadata.replica);
  }
  for (const auto& check : checks_) check();
}

void InspectingRunner::InspectReplica(NodeIndex node, const node::ReplicaStatus& replica) {
  // The message is built only on failure, because this function runs often.
  const auto fail = [&](const std::string& what) {
    run_.record.Fail("node " + std::to_string(node) + ", shard " + ToString(replica.shard) + ": " +
                     what);
  };
  if (replica.failed) run_.record.Mark("cluster.replica_failed");
  const bool by_engine = run_.options.HasEngineFaults() && IsEngineFault(replica.failure);
  const bool makes_room = run_.record.marks().contains("log.replica_tables_dropped") &&
                          (replica.failure == "it is starting again" ||
                           replica.failure == "it has dropped its tables for a snapshot");
  if (replica.failed && !by_engine && !makes_room && !run_.HasBadDisk(node)) {
    fail("the replica stopped itself: " + replica.failure);
  }
  const raft::RaftStatus& raft = replica.raft;
  if (raft.applied > raft.commit) fail("applies what is not committed");
  if (raft.applied > raft.durable && !replica.failed) {
    fail("applies what is not durable");
  }
  // The commit index determines the configuration, unless a newer one waits to be committed.
  if (raft.configuration_committed && !raft.commit.is_none()) {
    auto& [commit, configuration] = configurations_[replica.shard];
    if (commit < raft.commit) {
      commit = raft.commit;
      configuration = raft.configuration;
    } else if (commit == raft.commit && configuration != raft.configuration) {
      fail("goes by another configuration than others that have committed as much");
    }
  }
  if (raft.role != raft::Role::kLeader) return;
  const auto [leader, added] = leaders_.try_emplace({replica.shard, raft.term}, node);
  if (added) run_.record.Mark("cluster.leader_elected");
  if (leader->second != node) {
    fail("leads in term " + ToString(raft.term) + ", as does node " +
         std::to_string(leader->second));
  }
}

}  // namespace flotilla::simulation
