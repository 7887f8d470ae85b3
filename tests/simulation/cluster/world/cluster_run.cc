#include "tests/simulation/cluster/world/cluster_run.h"

#include <utility>

namespace flotilla::simulation {

ClusterRun::ClusterRun(uint64_t seed, const ClusterWorldOptions& run_options, std::FILE* trace)
    : options(run_options),
      world(seed),
      record(world, trace),
      network(world, options.machines() + options.clients),
      random(world.Stream("cluster world")),
      faults(world, record, options.skipped_faults),
      sends({.world = world,
             .network = network,
             .machines = options.machines(),
             .faults = faults,
             .record = record,
             .now = [this](NodeIndex node) { return host->machine(node).clock().Now(); }}) {}

void ClusterRun::MakeNemesis(const NemesisOptions& nemesis_options,
                             std::function<void(NodeIndex)> restart,
                             std::function<std::vector<NodeIndex>()> leaders) {
  nemesis = std::make_unique<Nemesis>(
      Nemesis::World{
          .world = world,
          .network = network,
          .machines = host->machines(),
          .faults = faults,
          .record = record,
          .restart = std::move(restart),
          .leaders = std::move(leaders),
          .stop = [this](NodeIndex node, Duration limit) { host->StopInOrder(node, limit); }},
      nemesis_options);
  atlas = std::make_unique<FaultAtlas>(
      FaultAtlas::World{world, host->machines(), *nemesis, faults, record}, FaultAtlasOptions());
}

RunResult ClusterRun::Result(uint64_t calls, uint64_t acknowledged) const {
  RunResult result = ResultOf(world, record, faults.count());
  result.ops = calls;
  result.acked = acknowledged;
  return result;
}

void ClusterRun::After(Duration delay, std::function<void()> task) {
  world.After(delay, EventKind::kWorld, kWorldNode, std::move(task));
}

bool ClusterRun::HasBadDisk(NodeIndex node) const {
  const SimDisk& disk = host->machine(node).disk();
  const DiskCounts& counts = disk.counts();
  const uint64_t errors =
      counts.read_errors + counts.write_errors + counts.sync_errors + counts.no_space;
  return errors > 0 || disk.dead() || atlas->damaged(node);
}

}  // namespace flotilla::simulation
