// Asynchronous results. A Promise is filled once, and its Future is read once: by waiting, by a
// continuation, or (from C++20 on) by co_await.
//
// The two may be used from different threads, each from one thread at a time. Dropping a Future
// discards the result, but the request still runs.
//
// An exception of a continuation goes to the future that `then` has returned, and get() or co_await
// throws it. If that future is dropped, the exception ends the process (std::terminate).
//
// If a process forks while a client is open, the futures that are pending then fail in the child
// with reason::kForked. One whose type cannot hold a Status aborts when its result is taken.
#ifndef FLOTILLA_CLIENT_INCLUDE_FLOTILLA_FUTURE_H_
#define FLOTILLA_CLIENT_INCLUDE_FLOTILLA_FUTURE_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#if defined(__cpp_impl_coroutine)
#include <coroutine>
#endif

#include "flotilla/export.h"
#include "flotilla/status.h"

namespace flotilla {
inline namespace client_v1 {

template <typename T>
class Future;
template <typename T>
class Promise;

namespace internal {

struct Unit {};
template <typename T>
using ValueOf = std::conditional_t<std::is_void_v<T>, Unit, T>;

class Continuation {
 public:
  virtual ~Continuation() = default;
  virtual void Run() = 0;
};

class Thrown;

// The state that a promise and its future share: a reference count and a word to wait on.
// std::promise needs a mutex, a condition variable and two allocations, which cost more than a put.
class FLOTILLA_EXPORT FutureStateBase {
 public:
  FutureStateBase();
  FutureStateBase(const FutureStateBase&) = delete;
  FutureStateBase& operator=(const FutureStateBase&) = delete;
  virtual ~FutureStateBase();

  void Retain() { references_.fetch_add(1, std::memory_order_relaxed); }
  void Release() {
    if (references_.fetch_sub(1, std::memory_order_acq_rel) == 1) delete this;
  }

  bool ready() const { return (phase_.load(std::memory_order_acquire) & kReady) != 0; }
  // Whether only the parent process could make it ready.
  bool IsOrphaned() const;
  // Whether a coroutine can go on without suspending. On a client's thread it always suspends,
  // because a loop of calls that are refused at once would never let that thread work.
  bool MayResumeAtOnce() const;
  // Aborts if called on a thread that completes futures, because that would deadlock.
  void Wait();
  // Returns whether it became ready in time.
  bool WaitFor(std::chrono::nanoseconds limit);
  // Runs `continuation` once the state is ready, inline if it already is. Call at most once.
  void Continue(std::unique_ptr<Continuation> continuation);
  // The promise was destroyed unfilled. Aborts, unless an exception is the cause.
  void Abandon();

 protected:
  // Precondition: Abandon was called.
  [[noreturn]] void Rethrow();
  // Publishes the value: wakes waiters and runs the continuation.
  void MarkReady();

 private:
  static constexpr uint32_t kReady = 1;
  static constexpr uint32_t kSleeper = 2;
  static constexpr uint32_t kContinued = 4;

  std::atomic<uint32_t> references_{1};
  std::atomic<uint32_t> phase_{0};
  const uint32_t fork_depth_;  // of the process that has created it
  std::unique_ptr<Continuation> continuation_;
  std::shared_ptr<Thrown> thrown_;  // in place of a value
};

template <typename T>
class FutureState final : public FutureStateBase {
 public:
  void Set(T value) {
    value_.emplace(std::move(value));
    MarkReady();
  }
  // Precondition: ready(), and not taken before.
  T Take() {
    if (!value_.has_value()) Rethrow();
    return *std::move(value_);
  }

 private:
  std::optional<T> value_;
};

// A counted pointer to a state.
template <typename T>
class StateRef {
 public:
  StateRef() = default;
  explicit StateRef(FutureState<T>* adopted) : state_(adopted) {}
  StateRef(const StateRef& other) : state_(other.state_) {
    if (state_ != nullptr) state_->Retain();
  }
  StateRef(StateRef&& other) noexcept : state_(std::exchange(other.state_, nullptr)) {}
  StateRef& operator=(StateRef other) noexcept {
    std::swap(state_, other.state_);
    return *this;
  }
  ~StateRef() {
    if (state_ != nullptr) state_->Release();
  }
  FutureState<T>* operator->() const { return state_; }
  explicit operator bool() const { return state_ != nullptr; }

 private:
  FutureState<T>* state_ = nullptr;
};

// Reports a misuse of a promise or future, and aborts.
[[noreturn]] FLOTILLA_EXPORT void AbortOnMisuse(const char* what);
// The result of an orphaned future.
FLOTILLA_EXPORT Status OrphanedStatus();

template <typename T>
struct Unwrapped {
  using type = T;
  static constexpr bool kIsFuture = false;
};
template <typename T>
struct Unwrapped<Future<T>> {
  using type = T;
  static constexpr bool kIsFuture = true;
};

}  // namespace internal

template <typename T>
class [[nodiscard]] Future {
  using Value = internal::ValueOf<T>;

 public:
  // Creates an invalid future, which supports only assignment.
  Future() = default;
  Future(Future&&) noexcept = default;
  Future& operator=(Future&&) noexcept = default;

  // Whether it still has a result to give: false after get, then or co_await.
  bool valid() const { return static_cast<bool>(state_); }
  // Whether get() would return at once.
  bool ready() const { return state_->ready() || state_->IsOrphaned(); }
  // Returns whether the result came within `limit`, or within a year if the limit is longer.
  bool wait_for(std::chrono::nanoseconds limit) const {
    return wait_for<std::chrono::nanoseconds::rep, std::nano>(limit);
  }
  template <typename Rep, typename Period>
  bool wait_for(std::chrono::duration<Rep, Period> limit) const {
    constexpr std::chrono::hours kYear{24 * 365};
    if (std::chrono::duration<double>(limit) > kYear) return state_->WaitFor(kYear);
    return state_->WaitFor(std::chrono::duration_cast<std::chrono::nanoseconds>(limit));
  }

  // Waits for the result and takes it. Call at most once. A continuation must not call it, because
  // the thread would wait for itself.
  T get() {
    auto state = TakeState();
    state->Wait();
    return static_cast<T>(state->Take());
  }

  // Calls `then(result)` at once if the result is ready, otherwise on the thread that delivers it.
  // That thread serves all calls of the client, so `then` must not block. Returns a future of what
  // `then` returns, and unwraps a returned future. Continuations may start each other without
  // limit: one that would be nested deeply runs after the others have returned.
  template <typename F>
  auto then(F continuation);

#if defined(__cpp_impl_coroutine)
  // co_await: resumes where a continuation would run. With g++ 12, the operand must not initialize
  // a struct with braces (await_check.h).
  bool await_ready() const { return state_->MayResumeAtOnce(); }
  void await_suspend(std::coroutine_handle<> waiting) {
    struct Resume final : internal::Continuation {
      explicit Resume(std::coroutine_handle<> h) : handle(h) {}
      void Run() override { handle.resume(); }
      std::coroutine_handle<> handle;
    };
    // Holds a reference, because the resumed coroutine may destroy this future.
    const internal::StateRef<Value> state = state_;
    state->Continue(std::make_unique<Resume>(waiting));
  }
  T await_resume() { return static_cast<T>(TakeState()->Take()); }
#endif

 private:
  friend class Promise<T>;
  explicit Future(internal::StateRef<Value> state) : state_(std::move(state)) {}

  internal::StateRef<Value> TakeState() {
    if (!state_) internal::AbortOnMisuse("a Future gives its result once");
    auto state = std::exchange(state_, {});
    if (state->ready() || !state->IsOrphaned()) return state;
    // A thread of the parent may have been halfway through filling the old state.
    if constexpr (std::is_convertible_v<Status, Value>) {
      internal::StateRef<Value> failed(new internal::FutureState<Value>);
      failed->Set(internal::OrphanedStatus());
      return failed;
    } else {
      internal::AbortOnMisuse(internal::OrphanedStatus().message().c_str());
    }
  }

  internal::StateRef<Value> state_;
};

// Destroying an unfilled Promise aborts, because a waiting thread would never wake. If an exception
// destroys it, its future throws.
template <typename T>
class Promise {
  using Value = internal::ValueOf<T>;

 public:
  Promise() : state_(new internal::FutureState<Value>) {}
  Promise(Promise&& other) noexcept = default;
  Promise& operator=(Promise&&) = delete;
  ~Promise() {
    if (state_ && !state_->ready()) state_->Abandon();
  }

  // Call at most once.
  Future<T> future() { return Future<T>(state_); }

  // Fills the promise and runs the future's continuation, if it has one. Call once.
  template <typename... Args>
  void set(Args&&... args) {
    // Holds a reference, because the woken thread may destroy this promise.
    const internal::StateRef<Value> state = state_;
    state->Set(Value(std::forward<Args>(args)...));
  }

 private:
  internal::StateRef<Value> state_;
};

template <typename T>
Future<std::decay_t<T>> MakeReadyFuture(T&& value) {
  Promise<std::decay_t<T>> promise;
  promise.set(std::forward<T>(value));
  return promise.future();
}

namespace internal {

// Runs `f` on the state's result and fills `promise` with what it returns.
template <typename T, typename F, typename R>
class Link final : public Continuation {
 public:
  Link(StateRef<ValueOf<T>> state, F f) : state_(std::move(state)), f_(std::move(f)) {}
  Future<typename Unwrapped<R>::type> future() { return promise_.future(); }

  void Run() override {
    if constexpr (Unwrapped<R>::kIsFuture) {
      (void)Call().then([promise = std::move(promise_)](auto... result) mutable {
        promise.set(std::move(result)...);
      });
    } else if constexpr (std::is_void_v<R>) {
      Call();
      promise_.set();
    } else {
      promise_.set(Call());
    }
  }

 private:
  R Call() {
    if constexpr (std::is_void_v<T>) {
      state_->Take();
      return f_();
    } else {
      return f_(state_->Take());
    }
  }

  // The state also owns this object. MarkReady breaks the cycle when it takes the continuation.
  StateRef<ValueOf<T>> state_;
  F f_;
  Promise<typename Unwrapped<R>::type> promise_;
};

template <typename T, typename F>
struct ResultOf : std::invoke_result<F, T> {};
template <typename F>
struct ResultOf<void, F> : std::invoke_result<F> {};

}  // namespace internal

template <typename T>
template <typename F>
auto Future<T>::then(F continuation) {
  using R = typename internal::ResultOf<T, F>::type;
  auto state = TakeState();
  auto link = std::make_unique<internal::Link<T, F, R>>(state, std::move(continuation));
  auto result = link->future();
  state->Continue(std::move(link));
  return result;
}

}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_INCLUDE_FLOTILLA_FUTURE_H_
