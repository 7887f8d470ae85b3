// Runs the steps of all watches of a node, a few at a time. One change may wake thousands of
// watches. Writes go on between their steps, and the later watches send several changes at once.
#ifndef FLOTILLA_SERVER_CORE_WATCH_STEP_QUEUE_H_
#define FLOTILLA_SERVER_CORE_WATCH_STEP_QUEUE_H_

#include <deque>
#include <utility>

#include "base/executor.h"
#include "base/lifetime.h"
#include "base/limit.h"

namespace flotilla::server {

// Lives on the node's executor.
class StepQueue {
 public:
  explicit StepQueue(Executor& executor) : executor_(executor) {}

  // `step` runs later, in the order of the calls.
  void Post(Task step) {
    waiting_.push_back(std::move(step));
    Schedule();
  }

 private:
  // A step that sends a response takes about 10 microseconds.
  FLOTILLA_LIMIT(int, kStepsPerTask, 16, 1);

  void Schedule() {
    if (waiting_.empty() || std::exchange(is_scheduled_, true)) return;
    executor_.Post(lifetime_.Guard([this] { RunSome(); }));
  }

  void RunSome() {
    for (int steps = 0; steps < kStepsPerTask && !waiting_.empty(); ++steps) {
      Task step = std::move(waiting_.front());
      waiting_.pop_front();
      step();
    }
    is_scheduled_ = false;
    Schedule();
  }

  Executor& executor_;
  std::deque<Task> waiting_;
  bool is_scheduled_ = false;
  Lifetime lifetime_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_WATCH_STEP_QUEUE_H_
