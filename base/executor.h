// An executor is an event loop: it runs tasks one at a time, in order. It is a thread in the server
// and the event queue in the simulator. An object that is used on only one executor needs no lock.
#ifndef FLOTILLA_BASE_EXECUTOR_H_
#define FLOTILLA_BASE_EXECUTOR_H_

#include <cstdint>
#include <memory>

#include "absl/functional/any_invocable.h"
#include "base/clock.h"

namespace flotilla {

using Task = absl::AnyInvocable<void()>;

// Identifies a pending timer. 0 means no timer.
using TimerId = uint64_t;

class Executor {
 public:
  virtual ~Executor() = default;

  // Runs `task` later on this executor, after every task posted before it. Thread-safe.
  virtual void Post(Task task) = 0;

  // Runs `task` on this executor at `when` or as soon as possible after it. Must be called on this
  // executor.
  virtual TimerId PostAt(MonoTime when, Task task) = 0;

  // Cancels a timer, unless it has already fired or is unknown. Must be called on this executor.
  virtual void Cancel(TimerId timer) = 0;
};

// A serial queue for blocking work (disk, LevelDB), which would otherwise stall an executor.
//
// The jobs of one Sequence run one at a time, in order. `work` runs in the background. Then `done`
// runs on the home executor, which is the one passed to NewSequence. Both run exactly once, unless
// the process (or simulated node) dies first.
//
// The destructor waits for the running job and drops the queued ones; no `done` runs afterwards.
// Destroy a sequence on its home executor, or after that executor has stopped.
class Sequence {
 public:
  virtual ~Sequence() = default;
  // Must be called on the home executor.
  virtual void Run(Task work, Task done) = 0;
};

// Creates sequences. Different sequences may run in parallel.
class SequenceSource {
 public:
  virtual ~SequenceSource() = default;
  // The kind of work. The server runs each kind on separate threads.
  enum class Use { kLog, kApply, kRead, kBulk, kScript };
  virtual std::unique_ptr<Sequence> NewSequence(Use use, Executor& home) = 0;
};

}  // namespace flotilla

#endif  // FLOTILLA_BASE_EXECUTOR_H_
