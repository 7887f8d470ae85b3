#include "tests/simulation/cluster/world/operation_requester.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "kv/metadata/metadata.h"
#include "node/node.h"
#include "node/placement/balancer.h"
#include "node/placement/requested_step.h"

namespace flotilla::simulation {

namespace {

using std::chrono::milliseconds;

// The metadata shard gives up a split after two minutes if no majority has prepared it.
constexpr Duration kOperationsLimit = std::chrono::minutes(5);

// Returns whether the balancer sent a replica to the target of a cancelled operation too soon.
bool DoesAgain(const kv::OperationRecord& later, const kv::OperationRecord& cancelled) {
  if (later.cause == node::kAskedFor) return false;
  const NodeId to = node::TargetOf(cancelled.step);
  const Duration after = later.begun - cancelled.ended;
  return !to.is_none() && to == node::TargetOf(later.step) &&
         ShardOf(later.step) == ShardOf(cancelled.step) && after < node::kCancelledFor &&
         after > -node::kCancelledFor;
}

}  // namespace

// A removal is requested only for a shard with a replica to spare, because the disk of another
// replica may be damaged.
void OperationRequester::AskForSomeOperation() {
  node::Node* const leader = shards_.MetadataLeader();
  if (leader == nullptr) return;
  const ShardId shard = run_.random.Pick(shards_.Groups());
  const auto home = run_.host->LeaderOf(shard);
  const auto replica = home.has_value() ? run_.host->ReplicaOf(*home, shard) : std::nullopt;
  if (!replica.has_value()) return;
  const std::vector<raft::Member>& voters = replica->raft.configuration.voters;
  if (voters.empty()) return;
  const NodeId to = NodeOf(static_cast<NodeIndex>(run_.random.Below(run_.options.machines())));
  // A lost voter goes first, because the group needs the others.
  const auto lost = std::find_if(voters.begin(), voters.end(), [this](const raft::Member& voter) {
    return supervisor_.lost().contains(MachineOf(voter.node));
  });
  const NodeId from = lost != voters.end() ? lost->node : run_.random.Pick(voters).node;
  sharding::Step step = sharding::MoveReplica{shard, from, to};
  if (voters.size() > 3) {
    step = sharding::RemoveReplica{shard, from};
  } else if (splitter_.may_split() && run_.random.Chance(1, 6)) {
    splitter_.CountSplit();
    step = sharding::SplitShard{
        shard, sharding::SlotOf(run_.random.Pick(run_.options.client.workload.AllKeys()))};
  } else if (run_.random.Chance(1, 4)) {
    step = sharding::AddReplica{shard, to};
  }
  leader->BeginOperation(step, [this](const absl::StatusOr<kv::OperationId>& begun) {
    if (begun.ok()) run_.record.Mark("cluster.operation_asked_for");
  });
}

void OperationRequester::CancelSomeOperation() {
  node::Node* const leader = shards_.MetadataLeader();
  if (leader == nullptr) return;
  const auto operations = leader->Operations();
  if (!operations.ok()) return;
  std::vector<kv::OperationId> running;
  for (const node::OperationStatus& operation : *operations) {
    if (!operation.record.has_ended()) running.push_back(operation.record.id);
  }
  if (running.empty()) return;
  leader->CancelOperation(run_.random.Pick(running), [this](const absl::Status& status) {
    if (status.ok()) run_.record.Mark("cluster.operation_cancelling");
  });
}

// The checkers know the limits of keys and values, and the faults the number of replicas, so these
// stay. tests/node/placement/settings_test.cc changes them.
void OperationRequester::ChangeSomeSetting() {
  node::Node* const leader = shards_.MetadataLeader();
  if (leader == nullptr) return;
  const auto millis = static_cast<uint64_t>(run_.world.now() / milliseconds(1));
  leader->ChangeSettings(
      {.max_command_bytes = run_.options.node.limits.max_command_bytes + millis / 1000,
       .min_shards_per_node = run_.random.Below(3)},
      [this](const auto& settings) {
        if (settings.ok()) run_.record.Mark("cluster.settings_changed");
      });
}

bool OperationRequester::CarryOutOperations() {
  // A running balancer could move the same replicas first.
  if (run_.record.failed() || run_.options.node.balance) return !run_.record.failed();
  for (uint64_t left = run_.random.Below(3); left > 0; --left) {
    const std::optional<sharding::Step> step = DrawFeasibleStep();
    const auto id = step.has_value() ? BeginOperation(*step) : std::nullopt;
    if (!id.has_value()) continue;
    run_.record.Trace("asks to " + ToString(*step));
    if (!AwaitOperations()) return false;
    const auto operations = shards_.MetadataLeader()->Operations();
    for (const node::OperationStatus& operation : *operations) {
      if (operation.record.id != *id) continue;
      run_.record.Mark("cluster.operation_carried_out");
      if (operation.record.state == kv::OperationState::kSucceeded) continue;
      run_.record.Fail("liveness: to " + ToString(*step) + " " +
                       std::string(ToString(operation.record.state)) + ": " +
                       operation.record.reason);
    }
    if (!convergence_.AwaitConvergence()) return false;
  }
  return !run_.record.failed();
}

bool OperationRequester::AwaitOperations() {
  const Duration end = run_.world.now() + kOperationsLimit;
  std::string running = WhatRunsStill();
  while (!run_.record.failed() && !running.empty()) {
    if (run_.world.now() >= end) run_.record.Fail("liveness: " + running);
    runner_.RunUntil(run_.world.now() + milliseconds(100));
    running = WhatRunsStill();
  }
  if (!run_.record.failed()) NoteEndedOperations();
  return !run_.record.failed();
}

// Draws a step that the core can complete. Replicas on lost machines are moved or removed first.
std::optional<sharding::Step> OperationRequester::DrawFeasibleStep() {
  const ShardId shard = run_.random.Pick(shards_.Groups());
  const auto home = run_.host->LeaderOf(shard);
  if (!home.has_value()) return std::nullopt;
  const raft::Configuration configuration = run_.host->ReplicaOf(*home, shard)->raft.configuration;
  const std::vector<raft::Member> members = configuration.AllMembers();
  std::vector<NodeId> lost;
  std::vector<NodeId> idle;
  for (NodeIndex machine = 0; machine < run_.options.machines(); ++machine) {
    const NodeId node = NodeOf(machine);
    const auto place = std::find_if(members.begin(), members.end(),
                                    [node](const auto& member) { return member.node == node; });
    if (place == members.end()) {
      if (supervisor_.IsInCore(machine) && !supervisor_.IsDownForGood(machine)) {
        idle.push_back(node);
      }
    } else if (!supervisor_.IsInCore(machine)) {
      // A learner has no vote that could be moved.
      if (!configuration.IsVoter(place->replica)) return sharding::RemoveReplica{shard, node};
      lost.push_back(node);
    }
  }
  const bool splits = shard != kv::kMetadataShard && splitter_.may_split();
  if (splits && run_.random.Chance(1, 2)) {
    splitter_.CountSplit();
    const std::string key = run_.random.Pick(run_.options.client.workload.AllKeys());
    return sharding::SplitShard{shards_.ShardOf(key), sharding::SlotOf(key)};
  }
  if (!lost.empty() && configuration.voters.size() > 3)
    return sharding::RemoveReplica{shard, lost[0]};
  if (idle.empty()) return std::nullopt;
  const NodeId to = run_.random.Pick(idle);
  if (lost.empty() && run_.random.Chance(1, 2)) return sharding::AddReplica{shard, to};
  return sharding::MoveReplica{shard, lost.empty() ? configuration.voters[0].node : lost[0], to};
}

std::optional<kv::OperationId> OperationRequester::BeginOperation(const sharding::Step& step) {
  const Duration end = run_.world.now() + run_.options.liveness_limit;
  auto begun = std::make_shared<std::optional<absl::StatusOr<kv::OperationId>>>();
  bool maybe_begun = false;
  while (!run_.record.failed()) {
    if (node::Node* const leader = shards_.MetadataLeader()) {
      begun->reset();
      leader->BeginOperation(step, [begun](auto operation) { *begun = std::move(operation); });
    }
    runner_.RunUntil(run_.world.now() + milliseconds(500));
    if (begun->has_value() && (*begun)->ok()) return ***begun;
    const bool may_pass = !begun->has_value() || absl::IsUnavailable((*begun)->status()) ||
                          absl::IsFailedPrecondition((*begun)->status()) ||
                          absl::IsNotFound((*begun)->status());
    // An attempt whose answer was lost may have begun the operation, which may already be over.
    if (!may_pass ||
        (maybe_begun && begun->has_value() && absl::IsFailedPrecondition((*begun)->status()))) {
      return std::nullopt;
    }
    maybe_begun = maybe_begun || !begun->has_value() || absl::IsUnavailable((*begun)->status());
    if (run_.world.now() < end) continue;
    run_.record.Fail("liveness: the cluster does not begin to " + ToString(step) + ": " +
                     (begun->has_value() ? (*begun)->status().ToString() : "no answer"));
  }
  return std::nullopt;
}

std::string OperationRequester::WhatRunsStill() const {
  node::Node* const leader = shards_.MetadataLeader();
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

void OperationRequester::NoteEndedOperations() {
  const auto operations = shards_.MetadataLeader()->Operations();
  for (auto operation = operations->begin(); operation != operations->end(); ++operation) {
    run_.record.Mark("cluster.operation_" + std::string(ToString(operation->record.state)));
    shards_.CheckLoadSplit(operation->record);
    if (operation->record.state != kv::OperationState::kCancelled) continue;
    // An order for the cancelled split may have arrived at any time since.
    const bool has_child =
        std::any_of(shards_.all().begin(), shards_.all().end(),
                    [&](const auto& shard) { return shard.shard == operation->record.child; });
    if (has_child) {
      run_.record.Fail("shard " + ToString(operation->record.child) +
                       " was split off by operation " + ToString(operation->record.id) +
                       ", which counts as cancelled");
    }
    // A shard has one operation at a time, so a later one began after this one ended. The times
    // come from the clock of the metadata leader.
    for (auto later = std::next(operation); later != operations->end(); ++later) {
      if (!DoesAgain(later->record, operation->record)) continue;
      run_.record.Fail(
          "operation " + ToString(later->record.id) + ", " + ToString(later->record.step) +
          ", does again what was cancelled as operation " + ToString(operation->record.id));
    }
  }
}

}  // namespace flotilla::simulation
