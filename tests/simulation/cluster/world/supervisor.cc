#include "tests/simulation/cluster/world/supervisor.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>

namespace flotilla::simulation {

namespace {

using std::chrono::milliseconds;

}  // namespace

void Supervisor::RemoveFromCore(const std::set<NodeIndex>& lost) {
  std::erase_if(core_, [&lost](NodeIndex node) { return lost.contains(node); });
}

bool Supervisor::IsInCore(NodeIndex node) const {
  return std::find(core_.begin(), core_.end(), node) != core_.end();
}

bool Supervisor::IsDownForGood(NodeIndex node) const {
  return run_.atlas->may_stay_down(node) && !run_.host->machine(node).running();
}

void Supervisor::Restart(NodeIndex node) {
  if (!retired_.contains(node) && !lost_.contains(node)) run_.host->Start(node);
}

// The start is an event of its own, because a node that stops itself at once is destroyed at the
// end of the event.
void Supervisor::StartSoon(NodeIndex node) {
  run_.After({}, [this, node] {
    if (!run_.host->machine(node).running()) run_.host->Start(node);
  });
}

// A stalled disk may report its error long after the healing, and that stops its node.
void Supervisor::StartAgainInCore(NodeIndex node) {
  if (run_.safety_phase || !IsInCore(node)) return;
  run_.After(milliseconds(100), [this, node] {
    if (!IsDownForGood(node) && !run_.host->machine(node).running()) run_.host->Start(node);
  });
}

void Supervisor::CutOff(NodeIndex node) {
  const uint64_t fate = run_.random.Below(3);
  // A machine alone in the core could not tell on which side the fault is.
  if (Random random = run_.world.Stream("cut off", node); core_.size() > 1 && random.Chance(1, 3)) {
    run_.record.Mark("cluster.size_limit_stays");
    run_.record.Trace("large messages are dropped around node " + std::to_string(node));
    run_.nemesis->LimitSizes(node, core_, /*are_busy=*/true, random);
    noticed_at_ = run_.world.now() + kStallNoticedAfter;
    return StartSoon(node);
  }
  if (fate == 0) run_.nemesis->Crash(node, true);
  for (const NodeIndex peer : core_) {
    run_.network.Block(peer, node, true);
    run_.network.Block(node, peer, fate == 1);
  }
  if (fate != 0) StartSoon(node);
}

void Supervisor::HangDisk(NodeIndex node) {
  run_.record.Mark("cluster.disk_stays_hung");
  run_.record.Trace("the disk of node " + std::to_string(node) + " hangs");
  run_.host->machine(node).disk().Hang();
  noticed_at_ = run_.world.now() + kStallNoticedAfter;
}

}  // namespace flotilla::simulation
