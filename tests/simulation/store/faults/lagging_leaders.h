// A fault that cuts a node off until it needs a Raft snapshot, and then has it lead at once. The
// new leader's first entry tells how much time it has counted. That is at stake only if no entry
// has followed the snapshot, so the callers rest meanwhile.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_FAULTS_LAGGING_LEADERS_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_FAULTS_LAGGING_LEADERS_H_

#include <string_view>

#include "tests/simulation/store/callers/callers.h"

namespace flotilla::simulation::store {

class LaggingLeaders {
 public:
  // The arguments outlive this object. The fault ends with the run's safety phase.
  LaggingLeaders(ClusterRun& run, Callers& callers);

  void OnLogged(NodeIndex node, std::string_view event);

 private:
  void SetCut(NodeIndex node, bool is_cut);
  void HandOverTo(NodeIndex node);

  ClusterRun& run_;
  Callers& callers_;
  bool has_cut_ = false;
};

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_FAULTS_LAGGING_LEADERS_H_
