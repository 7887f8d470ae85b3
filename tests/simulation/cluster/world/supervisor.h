// The Supervisor knows which machines of a cluster run should be in service, and restarts their
// processes. The core is the set of machines that are healthy in the liveness phase.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_SUPERVISOR_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_SUPERVISOR_H_

#include <set>
#include <utility>
#include <vector>

#include "tests/simulation/cluster/world/cluster_run.h"

namespace flotilla::simulation {

// The transport waits for ten seconds, and the node for one more.
inline constexpr Duration kStallNoticedAfter = std::chrono::seconds(13);

class Supervisor {
 public:
  // ClusterWorld owns this object and its arguments, which outlive it.
  explicit Supervisor(ClusterRun& run) : run_(run) {}

  const std::vector<NodeIndex>& core() const { return core_; }
  void SetCore(std::vector<NodeIndex> core) { core_ = std::move(core); }
  void RemoveFromCore(const std::set<NodeIndex>& lost);
  bool IsInCore(NodeIndex node) const;

  const std::set<NodeIndex>& retired() const { return retired_; }
  void NoteRetired(NodeIndex node) { retired_.insert(node); }
  const std::set<NodeIndex>& lost() const { return lost_; }
  void NoteLost(NodeIndex node) { lost_.insert(node); }
  // Returns whether the machine is down and the damage to its disk allows it to stay down.
  bool IsDownForGood(NodeIndex node) const;

  // Starts a process now, unless the machine is retired or lost.
  void Restart(NodeIndex node);
  // Starts a process in an event of its own, unless one runs by then.
  void StartSoon(NodeIndex node);
  // In the liveness phase, restarts a machine of the core shortly after its process ended.
  void StartAgainInCore(NodeIndex node);
  // Separates the machine from the core for good. If it runs, the core may still hear it, or even
  // exchange all small messages with it.
  void CutOff(NodeIndex node);
  // The machine stays connected, but its disk answers no more.
  void HangDisk(NodeIndex node);
  // The time by which the core should have noticed all that these two have done.
  Duration noticed_at() const { return noticed_at_; }

 private:
  ClusterRun& run_;
  // The core is empty until the liveness phase begins. It shrinks when machines are lost later.
  std::vector<NodeIndex> core_;
  // These machines left the cluster and stay off until the liveness phase starts them again.
  std::set<NodeIndex> retired_;
  // These machines were lost in the safety phase and stay off for the rest of the run.
  std::set<NodeIndex> lost_;
  Duration noticed_at_{};
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_SUPERVISOR_H_
