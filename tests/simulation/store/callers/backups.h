// Backups adds restore points while the callers work, as `backup create --follow` does. Each point
// must then restore every key as it was at some moment while the point was taken, and each commit
// whole. The backup world covers faults of the CLI and its disk.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_BACKUPS_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_BACKUPS_H_

#include <vector>

#include "tests/simulation/backup/blocking_cluster.h"
#include "tests/simulation/machine/sim_disk.h"
#include "tests/simulation/store/callers/request.h"

namespace flotilla::simulation::store {

class Backups {
 public:
  // The arguments outlive this object.
  Backups(CallerContext& context, InspectingRunner& runner)
      : context_(context), cluster_(&context.run, &runner) {}

  // Runs the world for at least this long, and makes at least one attempt. Returns whether the last
  // one has succeeded.
  bool Follow(Duration time);
  // Precondition: all transactions have finished.
  void Check();

 private:
  struct Point {
    WallTime time;
    Moment begun;
    Moment ended;
  };

  CallerContext& context_;
  BlockingCluster cluster_;
  SimDisk disk_{0};
  std::vector<Point> points_;
};

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_BACKUPS_H_
