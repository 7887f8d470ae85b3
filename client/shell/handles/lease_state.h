// What a Lease shares with its keeper on the executor.
#ifndef FLOTILLA_CLIENT_SHELL_HANDLES_LEASE_STATE_H_
#define FLOTILLA_CLIENT_SHELL_HANDLES_LEASE_STATE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "base/mutex.h"
#include "client/coordination/lease_keeper.h"
#include "client/shell/handles/coordinator.h"
#include "client/shell/handles/waiting.h"
#include "flotilla/lease.h"

namespace flotilla {
inline namespace client_v1 {
namespace internal {

// Thread-safe, except for Keep and Stop, which run on the executor.
class LeaseState final : public Activity, public std::enable_shared_from_this<LeaseState> {
 public:
  using LossCallback = std::function<void(const Status&)>;

  // Starts renewing. Fails if the client is closing.
  static StatusOr<Lease> Keep(std::shared_ptr<Coordinator> coordinator, client::GrantedLease lease,
                              std::optional<Condition> fence);
  LeaseState(std::shared_ptr<Coordinator> coordinator, client::GrantedLease lease);

  const client::GrantedLease& lease() const { return lease_; }
  Coordinator& coordinator() { return *coordinator_; }

  Status status();
  Duration TimeLeft();
  // Returns status() once that is an error, or at the deadline.
  Status AwaitLoss(const client::RealDeadline& deadline);
  void OnLost(LossCallback callback);
  // Reports a loss that a call on the lease has shown.
  void NoteLoss(const Status& why);

  Future<Status> Revoke(LeaseCallOptions options);
  void Detach();
  // Revokes the lease, unless Revoke or Detach was called.
  void Drop();

  void Stop(const Status& why) override;

 private:
  void Extend(MonoTime valid_until);
  // Records the first reason for the loss, and returns that one.
  Status MarkLost(const Status& why);
  void CheckTime() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // The holder ends the lease: no callback follows.
  void LetGo(const char* how);

  const std::shared_ptr<Coordinator> coordinator_;
  const client::GrantedLease lease_;

  // On the executor.
  uint64_t id_ = 0;
  std::optional<client::LeaseKeeper> keeper_;

  // Held while a callback runs, which may destroy the handle.
  std::recursive_mutex callback_mu_;
  std::vector<LossCallback> callbacks_;

  // The lock makes a loss final: a renewal cannot extend a time that a reader has seen pass.
  Mutex mu_;
  CondVar lost_;
  MonoTime valid_until_ ABSL_GUARDED_BY(mu_);
  Status status_ ABSL_GUARDED_BY(mu_);
  bool let_go_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace internal
}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_SHELL_HANDLES_LEASE_STATE_H_
