#include "tests/simulation/faults/fault_chain.h"

#include <iterator>
#include <string>
#include <utility>

namespace flotilla::simulation {

namespace {

using std::chrono::milliseconds;

// What a node logs in the middle of something, or right after it.
constexpr std::string_view kChainedLines[] = {
    "cluster_joined",           "log_recovered",      "node_stopping", "replica_removed",
    "replica_started",          "role_changed",       "role_changed",  "snapshot_installed",
    "snapshot_receive_started", "snapshot_installed", "shard_split",   "peer_connected",
};

}  // namespace

FaultChain::FaultChain(World world, const FaultChainOptions& options)
    : world_(std::move(world)), options_(options) {
  world_.faults.Add("chain", options.interval, [this](Random& random) { Begin(random); });
}

std::string_view FaultChain::Name(Deed deed) {
  switch (deed) {
    case Deed::kKill:
      return "kill";
    case Deed::kPowerOff:
      return "power off";
    case Deed::kStop:
      return "stop in order";
    case Deed::kDieAtDiskCall:
      return "die at a disk call";
    case Deed::kFailSync:
      return "fail a sync";
    case Deed::kFailWrite:
      return "fail a write";
    case Deed::kCutOff:
      return "cut off";
    case Deed::kLeaveAlone:
      return "silence between the others";
  }
  return "";
}

FaultChain::Step FaultChain::DrawStep(Random& random) const {
  constexpr Deed kAnywhere[] = {Deed::kKill, Deed::kPowerOff, Deed::kCutOff, Deed::kLeaveAlone};
  constexpr Deed kOfNodes[] = {Deed::kStop, Deed::kDieAtDiskCall};
  constexpr Deed kOfDisks[] = {Deed::kFailSync, Deed::kFailSync, Deed::kFailWrite};
  Step step;
  step.deed = kAnywhere[random.Below(std::size(kAnywhere))];
  if (options_.whole_nodes && random.Chance(1, 4)) {
    step.deed = kOfNodes[random.Below(std::size(kOfNodes))];
  }
  if (options_.disk_errors && random.Chance(1, 4)) {
    step.deed = kOfDisks[random.Below(std::size(kOfDisks))];
  }
  if (options_.whole_nodes && random.Chance(1, 2))
    step.line = kChainedLines[random.Below(std::size(kChainedLines))];
  step.delay = random.Exponential(options_.pause_mean);
  step.time = random.Exponential(milliseconds(500));
  step.calls = random.Between(1, 40);
  return step;
}

void FaultChain::Begin(Random& random) {
  const auto node = static_cast<NodeIndex>(random.Below(world_.machines.size()));
  Chain chain{.number = ++count_};
  std::string what = "chain on " + std::to_string(node);
  for (uint64_t left = random.Between(2, 5); left > 0; --left) {
    chain.left.push_back(DrawStep(random));
    const Step& step = chain.left.back();
    what += chain.left.size() == 1 ? ": " : ", ";
    what += Name(step.deed);
    if (!step.line.empty()) what += " at " + std::string(step.line);
  }
  if (!world_.faults.Begin(what)) return;
  chains_[node] = std::move(chain);
  Next(node);
}

void FaultChain::Later(NodeIndex node, Duration delay, std::function<void()> task) {
  const uint64_t number = chains_[node].number;
  world_.world.After(delay, EventKind::kWorld, kWorldNode,
                     [this, node, number, task = std::move(task)] {
                       if (!world_.faults.stopped() && chains_[node].number == number) task();
                     });
}

void FaultChain::Next(NodeIndex node) {
  Chain& chain = chains_[node];
  if (chain.left.empty()) return;
  chain.awaits_line = !chain.left.front().line.empty();
  if (chain.awaits_line) return;
  const Step step = chain.left.front();
  chain.left.pop_front();
  Later(node, step.delay, [this, node, step] { CarryOut(node, step); });
}

void FaultChain::OnLine(NodeIndex node, std::string_view event) {
  const auto found = chains_.find(node);
  if (found == chains_.end() || !found->second.awaits_line) return;
  Chain& chain = found->second;
  if (chain.left.front().line != event) return;
  chain.awaits_line = false;
  const Step step = chain.left.front();
  chain.left.pop_front();
  Later(node, step.delay, [this, node, step] { CarryOut(node, step); });
}

// Soon there is a process again, with what the last one left.
void FaultChain::OnDeath(NodeIndex node) {
  const auto found = chains_.find(node);
  if (found == chains_.end() || !std::exchange(found->second.awaits_start, false)) return;
  if (found->second.left.empty()) return;
  const uint64_t life = world_.machines[node]->life();
  const Duration pause =
      world_.world.Stream("chain", uint64_t{node} << 32 | life).Exponential(options_.pause_mean);
  Later(node, pause, [this, node] {
    if (!world_.machines[node]->running()) world_.restart(node);
    world_.record.Mark("nemesis.chained");
    Next(node);
  });
}

void FaultChain::CarryOut(NodeIndex node, const Step& step) {
  SimMachine& machine = *world_.machines[node];
  if (!machine.running()) {
    // Something else was faster. The chain goes on with the next process.
    chains_[node].awaits_start = true;
    return;
  }
  if (world_.record.tracing()) {
    world_.record.Trace("chain on " + std::to_string(node) + ": " + std::string(Name(step.deed)));
  }
  // What ends it may do so at once.
  chains_[node].awaits_start = EndsProcess(step.deed);
  switch (step.deed) {
    case Deed::kKill:
    case Deed::kPowerOff:
      return world_.nemesis.Crash(node, step.deed == Deed::kPowerOff);
    case Deed::kStop:
      return world_.nemesis.StopInOrder(node, step.time);
    case Deed::kDieAtDiskCall:
      return world_.nemesis.DieAtDiskCall(node, step.calls);
    case Deed::kFailSync:
      return machine.disk().FailNextSync();
    case Deed::kFailWrite:
      machine.disk().FailNextWrite();
      break;
    case Deed::kCutOff:
    case Deed::kLeaveAlone:
      Clog(node, step.deed == Deed::kLeaveAlone, step.time);
      break;
  }
  Next(node);
}

// Clogged, not blocked: that ends by itself, whatever partitions come and go meanwhile.
void FaultChain::Clog(NodeIndex node, bool others, Duration time) {
  const Duration until = world_.world.now() + time;
  const auto machines = static_cast<NodeIndex>(world_.machines.size());
  for (NodeIndex from = 0; from < machines; ++from) {
    for (NodeIndex to = 0; to < machines; ++to) {
      const bool touches = from == node || to == node;
      if (from != to && touches != others) world_.network.Clog(from, to, until);
    }
  }
}

}  // namespace flotilla::simulation
