// Operations are asked for, and cancelled, whatever state they are in; and all of them end.
#include <algorithm>

#include "kv/directory.h"
#include "node/placement/balancer.h"
#include "node/placement/requested_step.h"
#include "tests/simulation/cluster/cluster_world.h"

namespace flotilla::simulation {

namespace {

using std::chrono::milliseconds;

// A split for which no majority prepares itself is given up after two.
constexpr Duration kOperationsLimit = std::chrono::minutes(5);

// Whether a replica comes to where it was not to come, too early and without being asked for.
bool DoesAgain(const kv::OperationRecord& later, const kv::OperationRecord& cancelled) {
  if (later.cause == node::kAskedFor) return false;
  const NodeId to = node::TargetOf(cancelled.step);
  const Duration after = later.begun - cancelled.ended;
  return !to.is_none() && to == node::TargetOf(later.step) &&
         ShardOf(later.step) == ShardOf(cancelled.step) && after < node::kCancelledFor &&
         after > -node::kCancelledFor;
}

}  // namespace

node::Node* ClusterWorld::DirectoryLeader() const {
  const auto leader = host_->LeaderOf(kv::kDirectoryShard);
  return leader.has_value() ? host_->node(*leader) : nullptr;
}

void ClusterWorld::CancelSomeOperation() {
  node::Node* const leader = DirectoryLeader();
  if (leader == nullptr) return;
  const auto operations = leader->Operations();
  if (!operations.ok()) return;
  std::vector<kv::OperationId> running;
  for (const node::OperationStatus& operation : *operations) {
    if (!operation.record.has_ended()) running.push_back(operation.record.id);
  }
  if (running.empty()) return;
  leader->CancelOperation(random_.Pick(running), [this](const absl::Status& status) {
    if (status.ok()) record_.Mark("cluster.operation_cancelling");
  });
}

// Of a shard without a replica to spare none is asked away: another one's disk may be damaged.
void ClusterWorld::AskForSomeOperation() {
  node::Node* const leader = DirectoryLeader();
  if (leader == nullptr) return;
  const ShardId shard = random_.Pick(Groups());
  const auto home = host_->LeaderOf(shard);
  const auto replica = home.has_value() ? host_->ReplicaOf(*home, shard) : std::nullopt;
  if (!replica.has_value()) return;
  const std::vector<raft::Member>& voters = replica->raft.configuration.voters;
  if (voters.empty()) return;
  const NodeId to = NodeOf(static_cast<NodeIndex>(random_.Below(options_.machines())));
  // Nobody takes one away that is needed in place of a lost one.
  const auto lost = std::find_if(voters.begin(), voters.end(), [this](const raft::Member& voter) {
    return lost_.contains(MachineOf(voter.node));
  });
  const NodeId from = lost != voters.end() ? lost->node : random_.Pick(voters).node;
  sharding::Step step = sharding::MoveReplica{shard, from, to};
  if (voters.size() > 3) {
    step = sharding::RemoveReplica{shard, from};
  } else if (children_ < kChildrenMax && random_.Chance(1, 6)) {
    ++children_;
    step = sharding::SplitShard{shard,
                                sharding::SlotOf(random_.Pick(options_.client.workload.AllKeys()))};
  } else if (random_.Chance(1, 4)) {
    step = sharding::AddReplica{shard, to};
  }
  leader->BeginOperation(step, [this](const absl::StatusOr<kv::OperationId>& begun) {
    if (begun.ok()) record_.Mark("cluster.operation_asked_for");
  });
}

// One that all it needs are there for. What is lost is first to be moved away from, or removed.
std::optional<sharding::Step> ClusterWorld::DrawFeasibleStep() {
  const ShardId shard = random_.Pick(Groups());
  const auto home = host_->LeaderOf(shard);
  if (!home.has_value()) return std::nullopt;
  const raft::Configuration configuration = host_->ReplicaOf(*home, shard)->raft.configuration;
  const std::vector<raft::Member> members = configuration.AllMembers();
  std::vector<NodeId> lost;
  std::vector<NodeId> idle;
  for (NodeIndex machine = 0; machine < options_.machines(); ++machine) {
    const NodeId node = NodeOf(machine);
    const auto place = std::find_if(members.begin(), members.end(),
                                    [node](const auto& member) { return member.node == node; });
    if (place == members.end()) {
      if (IsInCore(machine) && !IsDownForGood(machine)) idle.push_back(node);
    } else if (!IsInCore(machine)) {
      // A learner has no vote that could be moved.
      if (!configuration.IsVoter(place->replica)) return sharding::RemoveReplica{shard, node};
      lost.push_back(node);
    }
  }
  const bool splits = shard != kv::kDirectoryShard && children_ < kChildrenMax;
  if (splits && random_.Chance(1, 2)) {
    ++children_;
    const std::string key = random_.Pick(options_.client.workload.AllKeys());
    return sharding::SplitShard{ShardOf(key), sharding::SlotOf(key)};
  }
  if (!lost.empty() && configuration.voters.size() > 3)
    return sharding::RemoveReplica{shard, lost[0]};
  if (idle.empty()) return std::nullopt;
  const NodeId to = random_.Pick(idle);
  if (lost.empty() && random_.Chance(1, 2)) return sharding::AddReplica{shard, to};
  return sharding::MoveReplica{shard, lost.empty() ? configuration.voters[0].node : lost[0], to};
}

std::optional<kv::OperationId> ClusterWorld::BeginOperation(const sharding::Step& step) {
  const Duration end = world_.now() + options_.liveness_limit;
  auto begun = std::make_shared<std::optional<absl::StatusOr<kv::OperationId>>>();
  bool maybe_begun = false;
  while (!record_.failed()) {
    if (node::Node* const leader = DirectoryLeader()) {
      begun->reset();
      leader->BeginOperation(step, [begun](auto operation) { *begun = std::move(operation); });
    }
    RunUntil(world_.now() + milliseconds(500));
    if (begun->has_value() && (*begun)->ok()) return ***begun;
    const bool may_pass = !begun->has_value() || absl::IsUnavailable((*begun)->status()) ||
                          absl::IsFailedPrecondition((*begun)->status()) ||
                          absl::IsNotFound((*begun)->status());
    // An attempt whose answer was lost may have begun it, and it may be over.
    if (!may_pass ||
        (maybe_begun && begun->has_value() && absl::IsFailedPrecondition((*begun)->status()))) {
      return std::nullopt;
    }
    maybe_begun = maybe_begun || !begun->has_value() || absl::IsUnavailable((*begun)->status());
    if (world_.now() < end) continue;
    record_.Fail("liveness: the cluster does not begin to " + ToString(step) + ": " +
                 (begun->has_value() ? (*begun)->status().ToString() : "no answer"));
  }
  return std::nullopt;
}

bool ClusterWorld::CarryOutOperations() {
  // Where the balancer moves replicas as well, it may have come first.
  if (record_.failed() || options_.node.balance) return !record_.failed();
  for (uint64_t left = random_.Below(3); left > 0; --left) {
    const std::optional<sharding::Step> step = DrawFeasibleStep();
    const auto id = step.has_value() ? BeginOperation(*step) : std::nullopt;
    if (!id.has_value()) continue;
    record_.Trace("asks to " + ToString(*step));
    if (!AwaitOperations()) return false;
    const auto operations = DirectoryLeader()->Operations();
    for (const node::OperationStatus& operation : *operations) {
      if (operation.record.id != *id) continue;
      record_.Mark("cluster.operation_carried_out");
      if (operation.record.state == kv::OperationState::kSucceeded) continue;
      record_.Fail("liveness: to " + ToString(*step) + " " +
                   std::string(ToString(operation.record.state)) + ": " + operation.record.reason);
    }
    if (!AwaitConvergence()) return false;
  }
  return !record_.failed();
}

std::string ClusterWorld::WhatRunsStill() const {
  node::Node* const leader = DirectoryLeader();
  if (leader == nullptr) return "the directory has no leader";
  const auto operations = leader->Operations();
  if (!operations.ok()) return operations.status().ToString();
  for (const node::OperationStatus& operation : *operations) {
    const kv::OperationRecord& record = operation.record;
    if (record.has_ended()) continue;
    return "operation " + ToString(record.id) + ", " + ToString(record.step) + ", is still " +
           std::string(ToString(record.state));
  }
  return "";
}

bool ClusterWorld::AwaitOperations() {
  const Duration end = world_.now() + kOperationsLimit;
  std::string running = WhatRunsStill();
  while (!record_.failed() && !running.empty()) {
    if (world_.now() >= end) record_.Fail("liveness: " + running);
    RunUntil(world_.now() + milliseconds(100));
    running = WhatRunsStill();
  }
  if (!record_.failed()) NoteEndedOperations();
  return !record_.failed();
}

void ClusterWorld::NoteEndedOperations() {
  const auto operations = DirectoryLeader()->Operations();
  for (auto operation = operations->begin(); operation != operations->end(); ++operation) {
    record_.Mark("cluster.operation_" + std::string(ToString(operation->record.state)));
    CheckLoadSplit(operation->record);
    if (operation->record.state != kv::OperationState::kCancelled) continue;
    // What was on its way for it may have come at any time since.
    const bool has_child = std::any_of(shards_.begin(), shards_.end(), [&](const auto& shard) {
      return shard.shard == operation->record.child;
    });
    if (has_child) {
      record_.Fail("shard " + ToString(operation->record.child) + " was split off by operation " +
                   ToString(operation->record.id) + ", which counts as cancelled");
    }
    // Of a shard one runs at a time, so a later one has begun when this one had ended. The times
    // are those that its leader went by.
    for (auto later = std::next(operation); later != operations->end(); ++later) {
      if (!DoesAgain(later->record, operation->record)) continue;
      record_.Fail("operation " + ToString(later->record.id) + ", " + ToString(later->record.step) +
                   ", does again what was cancelled as operation " +
                   ToString(operation->record.id));
    }
  }
}

}  // namespace flotilla::simulation
