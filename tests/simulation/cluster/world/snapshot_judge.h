// A node with a sound disk must receive each snapshot whole and as it was sent. It may refuse one
// for lack of space only if its disk was full at some time during that transfer.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_SNAPSHOT_JUDGE_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_SNAPSHOT_JUDGE_H_

#include <cstdint>
#include <initializer_list>
#include <map>
#include <string_view>
#include <utility>

#include "base/logger.h"
#include "tests/simulation/cluster/world/cluster_run.h"

namespace flotilla::simulation {

class SnapshotJudge {
 public:
  // ClusterWorld owns this object and its argument, which outlives it.
  explicit SnapshotJudge(ClusterRun& run) : run_(run) {}

  void OnLogged(NodeIndex node, std::string_view event, std::initializer_list<LogField> fields);

 private:
  bool WasFullSince(NodeIndex node, Duration time) const;

  ClusterRun& run_;
  // When the latest transfer began, by node and shard.
  std::map<std::pair<NodeIndex, uint64_t>, Duration> started_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_SNAPSHOT_JUDGE_H_
