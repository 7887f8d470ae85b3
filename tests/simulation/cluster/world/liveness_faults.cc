#include "tests/simulation/cluster/world/liveness_faults.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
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
  }
  promptness_judge_.NoteChange("a server began again");
  // With very small limits a leader is often refused its hand-over.
  const raft::RaftOptions& raft = run_.options.node.raft;
  if (raft.max_transfer_lag < raft::RaftOptions().max_transfer_lag) return true;
  promptness_judge_.JudgeOrderlyStop(node, begin);
  return !run_.record.failed();
}

}  // namespace flotilla::simulation
