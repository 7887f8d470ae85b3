// The thread on which a node runs scripts. Users take turns, so one user's slow scripts delay
// another's by one script at a time. Waking a thread costs more than a short script, so all work
// that is waiting goes to the thread together, and comes back together.
#ifndef FLOTILLA_SERVER_CORE_SCRIPTS_SCRIPT_THREAD_H_
#define FLOTILLA_SERVER_CORE_SCRIPTS_SCRIPT_THREAD_H_

#include <deque>
#include <list>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/executor.h"
#include "base/lifetime.h"
#include "base/limit.h"

namespace flotilla::server::scripts {

// Lives on the node's executor. The destructor waits for the thread, and no `done` runs afterwards.
class ScriptThread {
 public:
  // The thread starts no further work after this long, and reports what it has finished.
  FLOTILLA_LIMIT(Duration, kTimeSlice, 5ms, 1us);

  // Without `sequences`, the work runs on the executor, which suits tests.
  ScriptThread(SequenceSource* sequences, Executor& executor, const Clock& clock);

  // Like Sequence::Run, but only the work of one user keeps its order.
  void Run(std::string user, Task work, Task done);

 private:
  struct Item {
    Task work;
    Task done;
  };
  struct UserQueue {
    std::string user;
    std::deque<Item> items{};
    bool is_slow = false;  // a time slice has ended in its work
  };

  void StartSlice();
  void RunSlice();
  void OnSliceDone();

  Executor& executor_;
  const Clock& clock_;
  std::vector<std::pair<std::string, Item>> arrived_;  // since the last slice began
  bool is_busy_ = false;                               // a slice runs, or is about to
  // The thread uses these three during a slice.
  std::list<UserQueue> queues_;  // in the order of their turns
  std::vector<Task> finished_;
  bool has_timed_out_ = false;  // the last slice has ended in the work of the first queue
  Lifetime lifetime_;
  const std::unique_ptr<Sequence> sequence_;  // may be null
};

}  // namespace flotilla::server::scripts

#endif  // FLOTILLA_SERVER_CORE_SCRIPTS_SCRIPT_THREAD_H_
