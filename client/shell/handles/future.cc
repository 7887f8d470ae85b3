// The shared state of a promise and its future. Waiting for it takes only a futex.
#include "flotilla/future.h"

#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <utility>

#include "client/shell/handles/blocking.h"
#include "client/shell/handles/continuations.h"
#include "client/shell/handles/forks.h"
#include "flotilla/kv_client.h"

namespace flotilla {

namespace client {

namespace {
thread_local bool waiting_is_forbidden = false;
thread_local const KvClient* awaited_client = nullptr;
}  // namespace

void AbortIfWaitingIsForbidden() {
  if (!waiting_is_forbidden) return;
  internal::AbortOnMisuse("a callback waits for something that only its own thread can deliver");
}

bool TakeBlockingCall(const KvClient* client) {
  return std::exchange(awaited_client, nullptr) == client && !waiting_is_forbidden;
}

}  // namespace client

inline namespace client_v1 {
namespace internal {

namespace {

using SteadyClock = std::chrono::steady_clock;

uint32_t* WordOf(std::atomic<uint32_t>& phase) {
  static_assert(sizeof(phase) == sizeof(uint32_t));
  return reinterpret_cast<uint32_t*>(&phase);
}

// Returns after a wake-up, a signal, a change of the word, or `limit` (null: none).
void FutexWait(std::atomic<uint32_t>& phase, uint32_t expected, const timespec* limit) {
  syscall(SYS_futex, WordOf(phase), FUTEX_WAIT_PRIVATE, expected, limit, nullptr, 0);
}

void FutexWakeAll(std::atomic<uint32_t>& phase) {
  syscall(SYS_futex, WordOf(phase), FUTEX_WAKE_PRIVATE, INT32_MAX, nullptr, nullptr, 0);
}

}  // namespace

ScopedNoWaiting::ScopedNoWaiting()
    : was_forbidden_(std::exchange(client::waiting_is_forbidden, true)) {}

ScopedNoWaiting::~ScopedNoWaiting() { client::waiting_is_forbidden = was_forbidden_; }

BlockingCall::BlockingCall(const KvClient* client) { client::awaited_client = client; }

BlockingCall::~BlockingCall() { client::awaited_client = nullptr; }

FutureStateBase::FutureStateBase()
    : fork_depth_(client::fork_depth.load(std::memory_order_relaxed)) {}

FutureStateBase::~FutureStateBase() = default;

bool FutureStateBase::IsOrphaned() const {
  return fork_depth_ != client::fork_depth.load(std::memory_order_relaxed) && !ready();
}

bool FutureStateBase::MayResumeAtOnce() const {
  return client::ScopedEventLoop::current() == nullptr ? ready() || IsOrphaned() : IsOrphaned();
}

Status OrphanedStatus() {
  const Status& forked = client::ForkedStatus();
  // The call goes on in the parent.
  return Status({forked.code(), forked.message(), forked.reason(), Outcome::kUnknown});
}

void FutureStateBase::Wait() {
  while (!ready() && client::RunPostponedContinuation()) {
  }
  uint32_t phase = phase_.load(std::memory_order_acquire);
  if ((phase & kReady) != 0) return;
  if (client::waiting_is_forbidden) {
    AbortOnMisuse(
        "a continuation waits for a future that only its own thread can make ready; after then or "
        "co_await, use the asynchronous calls, such as GetAsync and TransactAsync");
  }
  phase = phase_.fetch_or(kSleeper, std::memory_order_acq_rel) | kSleeper;
  while ((phase & kReady) == 0) {
    FutexWait(phase_, phase, nullptr);
    phase = phase_.load(std::memory_order_acquire);
  }
}

bool FutureStateBase::WaitFor(std::chrono::nanoseconds limit) {
  if (IsOrphaned()) return true;
  const auto deadline = SteadyClock::now() + limit;
  while (!ready() && client::RunPostponedContinuation() && SteadyClock::now() < deadline) {
  }
  uint32_t phase = phase_.fetch_or(kSleeper, std::memory_order_acq_rel) | kSleeper;
  while ((phase & kReady) == 0) {
    const auto left = deadline - SteadyClock::now();
    if (left <= std::chrono::nanoseconds::zero()) return false;
    const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(left);
    const timespec spec{seconds.count(), (left - seconds).count()};
    FutexWait(phase_, phase, &spec);
    phase = phase_.load(std::memory_order_acquire);
  }
  return true;
}

void FutureStateBase::Continue(std::unique_ptr<Continuation> continuation) {
  continuation_ = std::move(continuation);
  const uint32_t phase = phase_.fetch_or(kContinued, std::memory_order_acq_rel);
  if ((phase & kReady) != 0) client::RunContinuation(std::move(continuation_));
}

void FutureStateBase::Abandon() {
  thrown_ = client::CauseOfUnfilledPromise();
  if (thrown_ == nullptr) AbortOnMisuse("a Promise was dropped unfilled");
  MarkReady();
}

void FutureStateBase::Rethrow() { client::Rethrow(*thrown_); }

void FutureStateBase::MarkReady() {
  const uint32_t phase = phase_.fetch_or(kReady, std::memory_order_acq_rel);
  if ((phase & kReady) != 0) AbortOnMisuse("a Promise was filled twice");
  if ((phase & kSleeper) != 0) FutexWakeAll(phase_);
  if ((phase & kContinued) != 0) {
    const client::ForkMark before;
    client::RunContinuation(std::move(continuation_));
    if (client::waiting_is_forbidden) before.AbortIfInherited();
  }
}

void AbortOnMisuse(const char* what) {
  std::fprintf(stderr, "flotilla: %s\n", what);
  std::abort();
}

}  // namespace internal
}  // namespace client_v1
}  // namespace flotilla
