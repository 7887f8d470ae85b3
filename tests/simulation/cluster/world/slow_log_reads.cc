#include "tests/simulation/cluster/world/slow_log_reads.h"

#include <algorithm>
#include <chrono>
#include <vector>

namespace flotilla::simulation {

void SlowLogReads::Start(Duration end) {
  if (run_.options.slow_log_read_interval == Duration::zero()) return;
  end_ = end;
  for (NodeIndex node = 0; node < run_.options.machines(); ++node) {
    run_.host->machine(node).disk().DelayReads(
        [this, node](const std::string& path) { return OnRead(node, path); });
  }
  run_.faults.Add("slow log read", run_.options.slow_log_read_interval,
                  [this](Random& random) { Arm(random); });
}

void SlowLogReads::Arm(Random& random) {
  auto node = static_cast<NodeIndex>(random.Below(run_.options.machines()));
  Hold hold;
  hold.time = random.Exponential(std::chrono::milliseconds(700));
  hold.mutes = random.Chance(1, 3);
  hold.fails = random.Chance(1, 3) && run_.options.nemesis.disk_errors > Duration::zero();
  const std::vector<NodeIndex> leaders = shards_.Leaders();
  if (hold.mutes && !leaders.empty()) node = random.Pick(leaders);
  if (run_.faults.Begin("slow log read on " + std::to_string(node))) armed_[node] = hold;
}

Duration SlowLogReads::OnRead(NodeIndex node, const std::string& path) {
  if (run_.faults.stopped() || !path.starts_with("/data/log/")) return {};
  const auto armed = armed_.find(node);
  // A node that starts reads its log on its own thread.
  if (armed == armed_.end() || run_.host->node(node) == nullptr) return {};
  const Hold hold = armed->second;
  armed_.erase(armed);
  run_.record.Mark("disk.slow_log_read");
  if (hold.fails) run_.host->machine(node).disk().FailNextRead();
  Duration until = run_.world.now();
  if (hold.mutes) {
    until += 2 * run_.options.node.tick * run_.options.node.raft.election_timeout_ticks;
    for (NodeIndex peer = 0; peer < run_.options.machines(); ++peer) {
      if (peer != node) run_.network.Clog(node, peer, until);
    }
  }
  return std::max(Duration::zero(), std::min(until + hold.time, end_) - run_.world.now());
}

}  // namespace flotilla::simulation
