// A native stack on which a task can pause. Lua 5.1 cannot yield inside pcall or a C function, and
// neither can a command in the middle of a tree. A fiber runs only during a call of Start or
// Resume, on the caller's thread, so it adds no concurrency and the simulator stays deterministic.
#ifndef FLOTILLA_SERVER_CORE_SCRIPTS_FIBER_H_
#define FLOTILLA_SERVER_CORE_SCRIPTS_FIBER_H_

#include <ucontext.h>

#include <cstddef>

#include "base/executor.h"

namespace flotilla::server::scripts {

// One thread at a time may use it.
class Fiber {
 public:
  Fiber();
  Fiber(const Fiber&) = delete;
  Fiber& operator=(const Fiber&) = delete;
  // Precondition: !has_task().
  ~Fiber();

  // Both return when the task has paused or ended.
  void Start(Task task);
  void Resume();
  // Only the task may call this.
  void Pause() { Switch(own_, caller_); }
  bool has_task() const { return task_ != nullptr; }

 private:
  struct Context {
    ucontext_t registers{};
    // For the sanitizers.
    const void* stack = nullptr;
    size_t stack_bytes = 0;
    void* thread = nullptr;
  };

  static void Main();
  static void Switch(Context& from, Context& to, bool is_final = false);

  char* const mapping_;
  Context own_;
  Context caller_;
  Task task_;
};

}  // namespace flotilla::server::scripts

#endif  // FLOTILLA_SERVER_CORE_SCRIPTS_FIBER_H_
