#include "server/core/scripts/fiber.h"

#include <sys/mman.h>

#include <utility>

#include "absl/base/config.h"
#include "base/check.h"

#ifdef ABSL_HAVE_ADDRESS_SANITIZER
#include <sanitizer/asan_interface.h>
#endif
#ifdef ABSL_HAVE_THREAD_SANITIZER
#include <sanitizer/tsan_interface.h>
#endif

namespace flotilla::server::scripts {

namespace {

// A script is aborted beyond 1 MiB (lua/budget.cc). Only the pages that it touches take memory.
constexpr size_t kFiberStackBytes = 4 << 20;
constexpr size_t kFiberGuardBytes = 256 << 10;

// makecontext cannot pass a pointer portably.
thread_local Fiber* resumed_fiber = nullptr;

}  // namespace

Fiber::Fiber()
    : mapping_(static_cast<char*>(mmap(nullptr, kFiberGuardBytes + kFiberStackBytes, PROT_NONE,
                                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1,
                                       0))) {
  FLOTILLA_CHECK_MSG(mapping_ != MAP_FAILED, "out of memory");
  char* const stack = mapping_ + kFiberGuardBytes;
  FLOTILLA_CHECK(mprotect(stack, kFiberStackBytes, PROT_READ | PROT_WRITE) == 0);
  madvise(stack, kFiberStackBytes, MADV_NOHUGEPAGE);
  own_.stack = stack;
  own_.stack_bytes = kFiberStackBytes;
  getcontext(&own_.registers);
  own_.registers.uc_stack.ss_sp = mapping_ + kFiberGuardBytes;
  own_.registers.uc_stack.ss_size = kFiberStackBytes;
  makecontext(&own_.registers, Main, 0);
#ifdef ABSL_HAVE_THREAD_SANITIZER
  own_.thread = __tsan_create_fiber(0);
#endif
}

Fiber::~Fiber() {
  FLOTILLA_CHECK(!has_task());
  Resume();
#ifdef ABSL_HAVE_ADDRESS_SANITIZER
  __asan_unpoison_memory_region(own_.stack, own_.stack_bytes);
#endif
#ifdef ABSL_HAVE_THREAD_SANITIZER
  __tsan_destroy_fiber(own_.thread);
#endif
  munmap(mapping_, kFiberGuardBytes + kFiberStackBytes);
}

void Fiber::Start(Task task) {
  FLOTILLA_CHECK(!has_task());
  task_ = std::move(task);
  Resume();
}

void Fiber::Resume() {
  resumed_fiber = this;
  Switch(caller_, own_);
  resumed_fiber = nullptr;
}

void Fiber::Main() {
  Fiber& self = *resumed_fiber;
#ifdef ABSL_HAVE_ADDRESS_SANITIZER
  __sanitizer_finish_switch_fiber(nullptr, &self.caller_.stack, &self.caller_.stack_bytes);
#endif
  while (self.has_task()) {
    self.task_();
    self.task_ = nullptr;
    self.Pause();
  }
  Switch(self.own_, self.caller_, /*is_final=*/true);
}

// A longjmp would save a system call, but _FORTIFY_SOURCE and TSan reject one to another stack.
[[gnu::no_sanitize_address]] void Fiber::Switch(Context& from, Context& to,
                                                [[maybe_unused]] bool is_final) {
#ifdef ABSL_HAVE_ADDRESS_SANITIZER
  // ASan's own swapcontext prints a warning, and forgets what it knows about the stack.
  void* fake_stack = nullptr;
  volatile bool is_back = false;
  __sanitizer_start_switch_fiber(is_final ? nullptr : &fake_stack, to.stack, to.stack_bytes);
  getcontext(&from.registers);
  if (!is_back) {
    is_back = true;
    setcontext(&to.registers);
  }
  __sanitizer_finish_switch_fiber(fake_stack, &to.stack, &to.stack_bytes);
#else
#ifdef ABSL_HAVE_THREAD_SANITIZER
  from.thread = __tsan_get_current_fiber();
  __tsan_switch_to_fiber(to.thread, 0);
#endif
  swapcontext(&from.registers, &to.registers);
#endif
}

}  // namespace flotilla::server::scripts
