#include "tests/simulation/cluster/world/convergence_check.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <sstream>
#include <utility>
#include <vector>

#include "node/node.h"
#include "sharding/shard_descriptor.h"
#include "tests/simulation/cluster/world/replica_facts.h"

namespace flotilla::simulation {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

}  // namespace

bool ConvergenceCheck::AwaitConvergence() {
  const Duration end = run_.world.now() + run_.options.liveness_limit;
  goals_.clear();
  while (!run_.record.failed()) {
    NoteGoals();
    std::string missing = WhatMembersLack();
    if (missing.empty()) missing = WhatMapsLack();
    if (missing.empty()) break;
    if (run_.world.now() >= end) {
      run_.record.Fail("liveness: nodes do not catch up although a majority is healthy: " +
                       missing);
      break;
    }
    runner_.RunUntil(run_.world.now() + milliseconds(100));
  }
  return !run_.record.failed();
}

bool ConvergenceCheck::AwaitReadsAtEveryReplica() {
  const Duration end = run_.world.now() + run_.options.liveness_limit;
  // The loop walks a copy, because a split may add a shard meanwhile.
  const std::vector<sharding::ShardDescriptor> shards = shards_.all();
  for (const NodeIndex node : supervisor_.core()) {
    for (const sharding::ShardDescriptor& shard : shards) {
      while (!run_.record.failed()) {
        const std::string why = WhyReadFails(node, shard.shard);
        if (why.empty()) break;
        if (run_.world.now() >= end) {
          run_.record.Fail("liveness: node " + ToString(NodeOf(node)) +
                           " serves no read of shard " + ToString(shard.shard) + ": " + why);
        }
        runner_.RunUntil(run_.world.now() + milliseconds(100));
      }
    }
  }
  return !run_.record.failed();
}

std::string ConvergenceCheck::WhyReadFails(NodeIndex node, ShardId shard) {
  const auto replica = run_.host->ReplicaOf(node, shard);
  if (!replica.has_value() || replica->failed) return "";
  node::ReadRequest request;
  request.target.shard = shard;
  request.context.deadline = run_.host->machine(node).clock().Now() + seconds(1);
  request.read.operation = kv::ScanPage{};
  // A node that stops itself never answers.
  const auto error = std::make_shared<std::optional<node::Error>>();
  run_.host->node(node)->Read(std::move(request),
                              [error](const node::ReadReply& reply) { *error = reply.error; });
  const Duration end = run_.world.now() + seconds(2);
  while (!error->has_value() && !run_.record.failed() && run_.world.now() < end) {
    runner_.RunUntil(run_.world.now() + milliseconds(2));
  }
  if (!error->has_value()) return "it does not answer";
  if (!(*error)->ok()) return std::string(ToString((*error)->reason)) + ", " + (*error)->message;
  run_.record.Mark("check.read_at_replica");
  return "";
}

bool ConvergenceCheck::AwaitShortLogs() {
  const Duration end = run_.world.now() + run_.options.liveness_limit;
  std::string excess = WhatLogHoldsTooMuch();
  while (!run_.record.failed() && !excess.empty()) {
    run_.record.Mark("cluster.log_over_budget");
    if (run_.world.now() >= end) run_.record.Fail("liveness: " + excess);
    runner_.RunUntil(run_.world.now() + milliseconds(100));
    excess = WhatLogHoldsTooMuch();
  }
  return !run_.record.failed();
}

// Stale scans show what each replica holds. Scans at the same applied index must be equal.
void ConvergenceCheck::CompareStates() {
  struct Seen {
    NodeIndex node = 0;
    kv::ReadResult page;
  };
  std::map<ShardId, Seen> first;
  // The loop walks a copy, because a split may add a shard meanwhile.
  const std::vector<sharding::ShardDescriptor> shards = shards_.all();
  for (const NodeIndex node : supervisor_.core()) {
    for (const sharding::ShardDescriptor& shard : shards) {
      const auto replica = run_.host->ReplicaOf(node, shard.shard);
      // A replica that was just added is still empty.
      if (!replica.has_value() || replica->raft.applied.is_none()) continue;
      node::ReadRequest request;
      request.target.shard = shard.shard;
      request.level = node::ReadLevel::kStale;
      request.context.deadline = run_.host->machine(node).clock().Now() + seconds(5);
      request.read.operation = kv::ScanPage{};
      bool answered = false;
      run_.host->node(node)->Read(
          std::move(request),
          [this, &first, &answered, node, id = shard.shard](const node::ReadReply& reply) {
            answered = true;
            if (!reply.error.ok()) {
              // The engine may have failed since the nodes converged, or the replica may have moved
              // away.
              if (IsEngineFault(reply.error.message) || !run_.host->ReplicaOf(node, id)) return;
              return run_.record.Fail("a stale scan fails: " + reply.error.message);
            }
            const auto [seen, added] = first.try_emplace(id, Seen{node, reply.result});
            if (added || seen->second.page.applied != reply.result.applied) return;
            run_.record.Mark("cluster.states_compared");
            if (seen->second.page == reply.result) return;
            run_.record.Fail("shard " + ToString(id) + ": the states of nodes " +
                             std::to_string(seen->second.node) + " and " + std::to_string(node) +
                             " differ");
          });
      // The scans run one at a time, because a node may accept only a few requests at once.
      while (!answered && !run_.record.failed()) {
        runner_.RunUntil(run_.world.now() + milliseconds(5));
      }
    }
  }
}

// Each member must hold what its leader holds, only members may have a replica, and every
// membership change must be complete.
std::string ConvergenceCheck::WhatMembersLack() const {
  std::ostringstream lack;
  for (const ShardId group : shards_.Groups()) {
    std::optional<node::ReplicaStatus> leader;
    for (const NodeIndex node : supervisor_.core()) {
      const auto replica = run_.host->ReplicaOf(node, group);
      if (replica.has_value() && replica->raft.role == raft::Role::kLeader) leader = replica;
    }
    lack << "shard " << group;
    if (!leader.has_value()) return lack.str() + " has no leader";
    const raft::Configuration& configuration = leader->raft.configuration;
    lack << ", " << configuration;
    const auto known = goals_.find(group);
    const LogIndex goal = known == goals_.end() ? leader->raft.last_index
                                                : std::min(known->second, leader->raft.last_index);
    // A replica that asked to be replaced, perhaps long ago, may be on a machine that stays cut
    // off.
    const bool awaits_nobody = std::all_of(configuration.returning.begin(),
                                           configuration.returning.end(), [this](NodeId node) {
                                             return !supervisor_.IsInCore(MachineOf(node)) ||
                                                    supervisor_.IsDownForGood(MachineOf(node));
                                           });
    if (configuration.IsJoint() || !awaits_nobody) {
      return lack.str() + " is in the middle of a change";
    }
    // The balancer must deal with every learner, including one that a person added or a leader
    // forgot.
    if (run_.options.node.balance && !configuration.learners.empty()) {
      return lack.str() + " has a learner";
    }
    for (const NodeIndex node : supervisor_.core()) {
      if (supervisor_.IsDownForGood(node)) continue;
      const auto replica = run_.host->ReplicaOf(node, group);
      const bool member = HasMemberOn(configuration.voters, NodeOf(node)) ||
                          HasMemberOn(configuration.learners, NodeOf(node));
      lack << "; node " << NodeOf(node);
      if (replica.has_value() != member) {
        return lack.str() + (member ? " has no replica" : " has a replica and is no member");
      }
      if (!member) continue;
      if (replica->failed) return lack.str() + " has failed: " + replica->failure;
      lack << " at " << replica->raft.applied << " of " << goal;
      if (replica->raft.applied < goal) {
        const raft::RaftStatus& raft = replica->raft;
        lack << " (log " << raft.first_index << " to " << raft.last_index << ", durable "
             << raft.durable << ", commit " << raft.commit << ", term " << raft.term << ", leader "
             << raft.leader << ")";
        for (const raft::PeerProgress& peer : leader->raft.peers) {
          lack << "; leader knows " << peer.member << " at " << peer.match
               << (peer.recently_active ? "" : ", silent")
               << (peer.snapshot_pending ? ", in a snapshot" : "");
        }
        return lack.str();
      }
    }
    lack.str("");
  }
  return "";
}

void ConvergenceCheck::NoteGoals() {
  for (const ShardId group : shards_.Groups()) {
    const auto leader = run_.host->LeaderOf(group);
    if (!leader.has_value()) continue;
    goals_.try_emplace(group, run_.host->ReplicaOf(*leader, group)->raft.last_index);
  }
}

// Every node must know the current version and the leader of each shard, and all other nodes.
std::string ConvergenceCheck::WhatMapsLack() const {
  std::map<ShardId, sharding::ShardDescriptor> all;
  for (const sharding::ShardDescriptor& shard : shards_.all()) all[shard.shard] = shard;
  for (const NodeIndex node : supervisor_.core()) {
    if (supervisor_.IsDownForGood(node)) continue;
    const std::string who = "node " + ToString(NodeOf(node));
    if (run_.host->node(node) == nullptr) return who + " is down";
    std::map<ShardId, sharding::ShardDescriptor> known;
    for (const auto& [descriptor, route] : run_.host->node(node)->ShardMap()) {
      known[descriptor.shard] = descriptor;
      if (route.leader.is_none()) {
        return who + " does not know who leads shard " + ToString(descriptor.shard);
      }
    }
    for (const auto& [shard, descriptor] : all) {
      const auto found = known.find(shard);
      if (found == known.end()) return who + " does not know shard " + ToString(shard);
      if (found->second == descriptor) continue;
      return who + " knows version " + std::to_string(found->second.version) + " of shard " +
             ToString(shard) + ", and there is version " + std::to_string(descriptor.version);
    }
    if (known.size() > all.size()) return who + " knows a shard that nobody has";
    const std::vector<sharding::NodeRecord> nodes = run_.host->node(node)->Status().metadata.nodes;
    for (const NodeIndex other : supervisor_.core()) {
      const bool listed = std::any_of(nodes.begin(), nodes.end(), [&](const auto& record) {
        return record.node == NodeOf(other);
      });
      if (!listed && !supervisor_.IsDownForGood(other)) {
        return who + " does not know of node " + ToString(NodeOf(other));
      }
    }
  }
  return "";
}

// Every log must shrink to its budget once the core is healthy and idle.
std::string ConvergenceCheck::WhatLogHoldsTooMuch() const {
  const storage::LogOptions& log = run_.options.node.log;
  for (const NodeIndex node : supervisor_.core()) {
    if (run_.host->node(node) == nullptr) continue;
    const uint64_t bytes = run_.host->node(node)->Status().log.bytes;
    if (bytes <= log.budget_bytes + log.segment_bytes) continue;
    return "the log of node " + ToString(NodeOf(node)) + " holds " + std::to_string(bytes) +
           " bytes, its budget is " + std::to_string(log.budget_bytes);
  }
  return "";
}

}  // namespace flotilla::simulation
