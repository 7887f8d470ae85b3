// Acquires one lock: takes a new lease, renews it while waiting, and asks for the lock under it.
//
// Whenever the acquisition gives up a lease, it revokes it. A request that is still on its way then
// fails, or the lock that it has taken is freed.
#ifndef FLOTILLA_CLIENT_COORDINATION_LOCK_ACQUISITION_H_
#define FLOTILLA_CLIENT_COORDINATION_LOCK_ACQUISITION_H_

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/functional/any_invocable.h"
#include "base/clock.h"
#include "base/executor.h"
#include "client/coordination/call_runner.h"
#include "client/coordination/lease_keeper.h"

namespace flotilla::client {

// The new holder must give the lease to a LeaseKeeper, with the token as its fence.
struct AcquiredLock {
  GrantedLease lease;
  uint64_t token = 0;
};

// Runs on `executor`. Destroying a pending acquisition leaves its lease to run out.
class LockAcquisition {
 public:
  struct Options {
    std::string key;
    std::string value{};
    std::chrono::milliseconds ttl{0};
    MonoTime wait_until = MonoTime::max();
    Duration timeout = std::chrono::seconds(5);  // of each call, besides its wait
    std::string traceparent{};
  };
  using Done = absl::AnyInvocable<void(StatusOr<AcquiredLock>)>;

  // The references outlive the acquisition. `done` runs once, and may destroy the acquisition.
  LockAcquisition(const Clock& clock, Executor& executor, CallRunner run, Options options,
                  Done done);
  LockAcquisition(const LockAcquisition&) = delete;
  LockAcquisition& operator=(const LockAcquisition&) = delete;
  ~LockAcquisition();

  // Call once. `done` may run before this returns.
  void Start() { Grant(); }
  // Fails with `why`. Precondition: `done` has not run.
  void Cancel(const Status& why) { Fail(why); }

 private:
  void Grant();
  void OnGranted(StatusOr<GrantedLease> lease);
  void Ask();
  void OnAnswer(const StatusOr<LockResult>& answer);
  void OnLeaseLost(const Status& why);
  // Takes `step` after a pause if the wait goes on, and fails with `error` otherwise.
  void RetryOrFail(const Status& error, void (LockAcquisition::*step)());
  void GiveUpLease();
  void Fail(const Status& why);
  bool IsWaitOver() const { return clock_.Now() >= options_.wait_until; }

  const Clock& clock_;
  Executor& executor_;
  const CallRunner run_;
  const Options options_;
  Done done_;

  std::optional<LeaseKeeper> keeper_;
  // An unreachable cluster fails the first grant. Later outages are part of the wait.
  bool has_reached_cluster_ = false;
  TimerId retry_timer_ = 0;
  // The pending call watches this. Replacing it discards that call's answer.
  std::shared_ptr<bool> step_ = std::make_shared<bool>();
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_COORDINATION_LOCK_ACQUISITION_H_
