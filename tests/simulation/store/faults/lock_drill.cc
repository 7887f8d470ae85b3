#include "tests/simulation/store/faults/lock_drill.h"

#include <chrono>

namespace flotilla::simulation::store {

using std::chrono::milliseconds;

void LockDrill::SplitUnderLocks(Feature locking) const {
  const Duration end = cluster.run().world.now() + milliseconds(600);
  step_faults.ProlongLocks(end, random);
  if (locking == Feature::kTransactions) callers.WriteEverySlot();
  callers.UseOnly(locking, end);
  if (locking == Feature::kTransactions && random.Chance(2, 3))
    step_faults.HideSplits(end + milliseconds(2'000));
  for (const milliseconds left : {milliseconds(500), milliseconds(300)}) {
    cluster.runner().RunUntil(end - left);
    cluster.splitter().SplitEveryShard();
  }
  cluster.runner().RunUntil(end);
}

void LockDrill::WatchStuckTransaction() const {
  // A shard records intents only if it keeps a history, and only after about two seconds.
  const Duration end = cluster.run().world.now() + milliseconds(2'800);
  watchers.WatchAllKeys();
  step_faults.ProlongLocks(end, random);
  callers.WriteEverySlot();
  cluster.runner().RunUntil(end - milliseconds(300));
  watchers.WatchAllKeys();
  cluster.runner().RunUntil(end);
}

}  // namespace flotilla::simulation::store
