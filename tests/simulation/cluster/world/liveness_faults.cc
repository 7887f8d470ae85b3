#include "tests/simulation/cluster/world/liveness_faults.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

namespace flotilla::simulation {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr Duration kStopLimit = seconds(10);

}  // namespace

bool LivenessFaults::LoseMinority() {
  if (run_.record.failed()) return false;
  // A replica may discover a disk error only when it restarts.
  const bool disks_fail = run_.options.HasDiskFaults() || run_.atlas->any_damaged();
  if (disks_fail || supervisor_.core().size() < run_.options.machines() ||
      run_.random.Chance(1, 2)) {
    return true;
  }
  runner_.RunUntil(run_.world.now() + run_.random.Exponential(milliseconds(300)));
  const bool lost = LoseForGood([this](const auto& machines) { return loss_.CanLose(machines); });
  if (lost) run_.record.Mark("cluster.lost_minority");
  return !run_.record.failed();
}

bool LivenessFaults::RestartInTurn() {
  if (run_.record.failed() || supervisor_.core().size() < run_.options.machines() ||
      run_.random.Chance(1, 2))
    return true;
  runner_.RunUntil(std::max(run_.world.now(),
                            promptness_judge_.DisksHealed() + promptness_judge_.SettlingTime()));
  std::vector<NodeIndex> order = supervisor_.core();
  run_.random.Shuffle(order);
  for (const NodeIndex node : order) {
    if (run_.atlas->damaged(node) || !loss_.CanSpare({node})) continue;
    if (!RestartInOrder(node) || !convergence_.AwaitConvergence()) return false;
  }
  return true;
}

bool LivenessFaults::OutliveMore() {
  if (run_.record.failed()) return false;
  // Machines that were cut off earlier count as lost, even if they run.
  if (supervisor_.core().size() < run_.options.machines() || run_.random.Chance(1, 2)) return true;
  const bool lost = LoseForGood([this](const auto& machines) { return loss_.CanSpare(machines); });
  if (!lost) return true;
  run_.record.Mark("cluster.outlived_more");
  return clients_.AwaitFinalCalls() && convergence_.AwaitConvergence();
}

bool LivenessFaults::LoseForGood(const std::function<bool(const std::set<NodeIndex>&)>& can_go) {
  std::vector<NodeIndex> order = supervisor_.core();
  run_.random.Shuffle(order);
  // Damaged machines go first: unread damage is already a loss, which the node discovers later.
  const auto is_damaged = [this](NodeIndex node) { return run_.atlas->damaged(node); };
  std::stable_partition(order.begin(), order.end(), is_damaged);
  std::set<NodeIndex> lost;
  for (const NodeIndex node : order) {
    lost.insert(node);
    if (!can_go(lost)) {
      if (is_damaged(node)) return false;
      lost.erase(node);
    }
    // The balancer plans for one failed machine at a time.
    if (run_.options.node.balance && !lost.empty()) break;
  }
  supervisor_.RemoveFromCore(lost);
  for (const NodeIndex node : lost) {
    run_.record.Trace("for good without node " + std::to_string(node));
    promptness_judge_.NoteChange("a machine was lost");
    supervisor_.CutOff(node);
  }
  return !lost.empty();
}

// The node hands over its shards, so requests are served without waiting for an election or the
// restart.
bool LivenessFaults::RestartInOrder(NodeIndex node) {
  // With very small limits a leader is often refused its hand-over.
  const bool hands_over =
      run_.options.node.raft.max_transfer_lag >= raft::RaftOptions().max_transfer_lag;
  std::map<ShardId, Term> led;
  if (hands_over && !run_.HasBadDisk(node)) led = AwaitHeartbeats(node);
  promptness_judge_.NoteChange("a server was stopped");
  run_.record.Mark("cluster.restarted_in_turn");
  run_.record.Trace("stops in order: node " + std::to_string(node));
  const Duration begin = run_.world.now();
  const uint64_t life = run_.host->machine(node).life();
  run_.host->StopInOrder(node, kStopLimit);
  while (run_.host->machine(node).life() == life || run_.host->node(node) == nullptr) {
    if (run_.world.now() >= begin + 2 * kStopLimit) {
      run_.record.Fail("liveness: node " + std::to_string(node) + " does not stop in order");
    }
    if (run_.record.failed()) return false;
    runner_.RunUntil(run_.world.now() + milliseconds(20));
    CheckHandOvers(node, led);
  }
  promptness_judge_.NoteChange("a server began again");
  if (hands_over) promptness_judge_.JudgeOrderlyStop(node, begin);
  return !run_.record.failed();
}

std::map<ShardId, Term> LivenessFaults::ReadyForHandOver(NodeIndex node) const {
  std::map<ShardId, Term> ready;
  if (run_.host->node(node) == nullptr) return ready;
  const auto is_connected = [this](NodeIndex from, NodeIndex to) {
    const node::Node* const sender = run_.host->node(from);
    return sender != nullptr && std::ranges::count(sender->Status().connected, NodeOf(to)) > 0;
  };
  node::NodeStatus status = run_.host->node(node)->Status();
  if (status.metadata.replica.has_value()) status.replicas.push_back(*status.metadata.replica);
  for (const node::ReplicaStatus& replica : status.replicas) {
    const raft::RaftStatus& leader = replica.raft;
    const auto keeps_up = [&](const raft::PeerProgress& peer) {
      const NodeIndex other = MachineOf(peer.member.node);
      return !peer.is_voter ||
             (peer.recently_active && !peer.snapshot_pending && peer.match >= leader.commit &&
              !run_.HasBadDisk(other) && is_connected(node, other) && is_connected(other, node));
    };
    if (!replica.failed && leader.role == raft::Role::kLeader && leader.configuration_committed &&
        !leader.configuration.IsJoint() && leader.configuration.voters.size() > 1 &&
        std::ranges::all_of(leader.peers, keeps_up)) {
      ready[replica.shard] = leader.term;
    }
  }
  return ready;
}

// A leader hands over only to a voter that has answered on its present connection.
std::map<ShardId, Term> LivenessFaults::AwaitHeartbeats(NodeIndex node) {
  const std::map<ShardId, Term> before = ReadyForHandOver(node);
  if (before.empty()) return {};
  const node::NodeOptions& options = run_.options.node;
  runner_.RunUntil(run_.world.now() + milliseconds(100) +
                   2 * options.tick * options.raft.heartbeat_ticks);
  std::map<ShardId, Term> ready;
  std::ranges::set_intersection(before, ReadyForHandOver(node), std::inserter(ready, ready.end()));
  return ready;
}

// The peers elect a leader soon after the process has gone, so the probe's waits seldom show this.
void LivenessFaults::CheckHandOvers(NodeIndex node, std::map<ShardId, Term>& led) {
  std::erase_if(led, [&](const std::pair<const ShardId, Term>& group) {
    if (run_.host->ReplicaOf(node, group.first).has_value()) return false;
    run_.record.Mark("check.hand_over");
    const bool succeeded = std::ranges::any_of(supervisor_.core(), [&](NodeIndex other) {
      const auto replica = run_.host->ReplicaOf(other, group.first);
      return replica.has_value() && replica->raft.term > group.second;
    });
    if (!succeeded) {
      run_.record.Fail("promptness: node " + std::to_string(node) +
                       " stops in order without handing over shard " + ToString(group.first));
    }
    return true;
  });
}

}  // namespace flotilla::simulation
