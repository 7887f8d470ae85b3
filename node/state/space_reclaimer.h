// Gives back the space of what was deleted. After a split half the rows in the tables of each half
// are the other's; sweeps delete them (shard_splitter.h), but an engine drops them from its tables
// only where something else is written. Until then the shard takes twice its space, is sent to
// others as large as that, and scans pass over all of it.
//
// One part at a time for all replicas of a node, with pauses, for clients come first.
//
// On the node's executor.
#ifndef FLOTILLA_NODE_STATE_SPACE_RECLAIMER_H_
#define FLOTILLA_NODE_STATE_SPACE_RECLAIMER_H_

#include <deque>
#include <functional>
#include <memory>
#include <string>

#include "base/clock.h"
#include "base/executor.h"
#include "storage/engine.h"

namespace flotilla::node {

class SpaceReclaimer {
 public:
  // All three outlive this.
  SpaceReclaimer(Clock& clock, SequenceSource& sequences, Executor& home);
  ~SpaceReclaimer();

  // Returns null once the state is out of use. Called only on the executor, which also decides when
  // states are closed.
  using State = std::function<std::shared_ptr<storage::Engine>()>;

  // Queues a rewrite of the whole state. The rewrite stops if the state goes out of use.
  void Add(State state);

 private:
  struct Work {
    State state;
    std::string from;  // where its next part begins
  };

  void BeginPart();
  void Pause(Duration time);

  Clock& clock_;
  Executor& home_;
  std::deque<Work> queue_;
  bool busy_ = false;  // a part is being rewritten, or it is a pause
  TimerId pause_ = 0;
  // Declared last, so that it is destroyed first.
  const std::unique_ptr<Sequence> bulk_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_STATE_SPACE_RECLAIMER_H_
