// Renews one lease, and decides when its holder must consider it lost.
//
// The store counts the TTL from applying a renewal, which is after the client has sent it. So the
// keeper counts from sending, and stops a tenth early to allow for clocks that run at different
// rates. Counting from the answer would be wrong by however long that answer was delayed.
#ifndef FLOTILLA_CLIENT_COORDINATION_LEASE_KEEPER_H_
#define FLOTILLA_CLIENT_COORDINATION_LEASE_KEEPER_H_

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "base/clock.h"
#include "base/executor.h"
#include "client/coordination/call_runner.h"
#include "flotilla/status.h"
#include "flotilla/types.h"

namespace flotilla::client {

// A lease that is known to last for its TTL from `granted_at`.
struct GrantedLease {
  std::string lease_id;
  std::chrono::milliseconds ttl{0};
  MonoTime granted_at{};  // no later than the sending of the grant or of a successful renewal

  MonoTime renew_at() const { return granted_at + Duration(ttl) / 3; }
  MonoTime valid_until() const { return granted_at + Duration(ttl) / 10 * 9; }
};

// reason::kLeaseLost. `last_error` is that of the latest renewal, or OK.
Status NotRenewedInTime(const Status& last_error);
// reason::kLockLost.
Status FenceFailed();

// Runs on `executor`. Destroying the keeper stops the renewals and revokes nothing. Its callbacks
// may destroy it, and never run inside its constructor.
class LeaseKeeper {
 public:
  // The references outlive the keeper. `on_lost` runs at most once, and then renewals stop.
  LeaseKeeper(const Clock& clock, Executor& executor, CallRunner run, GrantedLease lease,
              absl::AnyInvocable<void(const Status& why)> on_lost);
  LeaseKeeper(const LeaseKeeper&) = delete;
  LeaseKeeper& operator=(const LeaseKeeper&) = delete;
  ~LeaseKeeper();

  // Later renewals carry this condition, and the lease counts as lost when it fails.
  void SetFence(Condition fence) { fence_ = std::move(fence); }
  void OnRenewed(std::function<void(MonoTime valid_until)> callback) {
    on_renewed_ = std::move(callback);
  }

  // Reads the clock, so it does not depend on timers. Once true, it stays true.
  bool Lost() const { return lost_ || clock_.Now() >= valid_until_; }
  MonoTime valid_until() const { return valid_until_; }
  const GrantedLease& lease() const { return lease_; }

 private:
  void WakeAt(MonoTime when);
  void OnTimer();
  void Renew();
  void OnAnswer(MonoTime sent_at, const StatusOr<RenewResult>& answer);
  void Lose(const Status& why);

  const Clock& clock_;
  Executor& executor_;
  const CallRunner run_;
  GrantedLease lease_;
  absl::AnyInvocable<void(const Status&)> on_lost_;
  std::function<void(MonoTime)> on_renewed_;
  std::optional<Condition> fence_;

  MonoTime valid_until_;
  bool lost_ = false;
  Status last_error_;  // since the last successful renewal
  // For the next renewal, or for the loss while a renewal is pending.
  TimerId timer_ = 0;
  // A pending renewal watches this, because it may outlive the keeper.
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>();
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_COORDINATION_LEASE_KEEPER_H_
