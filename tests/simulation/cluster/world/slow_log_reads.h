// SlowLogReads holds up a node's next read of its log, and with it the reads that queue behind it.
// Rewrites then last long enough to meet appends, truncations, compactions, snapshots, removals
// and crashes. So do the reads for lagging followers and for replicas that reopen.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_SLOW_LOG_READS_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_SLOW_LOG_READS_H_

#include <map>
#include <string>

#include "base/random.h"
#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/cluster/world/known_shards.h"

namespace flotilla::simulation {

class SlowLogReads {
 public:
  // ClusterWorld owns this object and its arguments, which outlive it.
  SlowLogReads(ClusterRun& run, KnownShards& shards) : run_(run), shards_(shards) {}

  // Adds the fault to the schedule, which is about to start. No read is held beyond `end`.
  void Start(Duration end);

 private:
  struct Hold {
    Duration time{};
    // The others elect new leaders meanwhile, which overwrite the end of this node's log.
    bool mutes = false;
    bool fails = false;
  };

  void Arm(Random& random);
  Duration OnRead(NodeIndex node, const std::string& path);

  ClusterRun& run_;
  KnownShards& shards_;
  Duration end_{};
  std::map<NodeIndex, Hold> armed_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_SLOW_LOG_READS_H_
