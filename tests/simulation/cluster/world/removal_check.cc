#include "tests/simulation/cluster/world/removal_check.h"

#include <string>
#include <string_view>

#include "tests/simulation/cluster/world/durable_log.h"

namespace flotilla::simulation {

namespace {

constexpr std::string_view kShards = "/data/shards/";

// The directories of shards and generations are named by numbers, unlike those of checkpoints.
bool HoldsStates(const SimDisk& disk, const std::string& dir) {
  return dir.starts_with(kShards) &&
         dir.find_first_not_of("0123456789/", kShards.size()) == std::string::npos &&
         !disk.FilesBelow(dir).empty();
}

void CheckRemoval(ClusterRun& run, NodeIndex node, const std::string& dir) {
  if (run.host == nullptr) return;  // the run is being destroyed
  const SimDisk& disk = run.host->machine(node).disk();
  if (!HoldsStates(disk, dir)) return;
  // The log of a bad disk may have lost the record that allowed the deletion.
  if (run.HasBadDisk(node)) return;
  const auto log = ReadDurableLog(disk);
  if (!log.ok()) return run.record.Fail("persistence: " + log.status().ToString());
  run.record.Mark("check.state_removal");
  for (const storage::RecoveredGroup& group : log->recovery.groups) {
    const std::string named =
        std::string(kShards) + ToString(group.group) + "/" + ToString(group.generation) + "/";
    if (named.starts_with(dir + "/")) {
      run.record.Fail("persistence: node " + std::to_string(node) + " deletes " + dir +
                      ", which its durable log still names");
    }
  }
}

}  // namespace

void CheckStateRemovals(ClusterRun& run) {
  for (NodeIndex node = 0; node < run.options.machines(); ++node) {
    run.host->machine(node).disk().WatchTreeRemovals(
        [&run, node](const std::string& dir) { CheckRemoval(run, node, dir); });
  }
}

}  // namespace flotilla::simulation
