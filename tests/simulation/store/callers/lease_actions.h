// The actions on leases and locks. Any caller uses any recent lease, also one that has ended, so
// only the store can stop a former holder. The client library's LeaseKeeper renews most leases for
// a while, and is then abandoned, cut off or paused beyond the TTL.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_LEASE_ACTIONS_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_LEASE_ACTIONS_H_

#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "client/coordination/lease_keeper.h"
#include "tests/simulation/machine/sim_clock.h"
#include "tests/simulation/machine/sim_executor.h"
#include "tests/simulation/store/callers/caller.h"

namespace flotilla::simulation::store {

class LeaseActions {
 public:
  // The context outlives this object, which outlives its actions.
  explicit LeaseActions(CallerContext& context);

  std::vector<Action> Actions();
  // The callers use only the leases that are granted from now on.
  void Forget() { first_used_ = leases_.size(); }
  // No lease is renewed any more.
  void Stop();
  // Lines up waiters for one lock, and says how they were not served in order. A change of leader
  // can explain that, so only a failure of every attempt counts.
  std::string AwaitLockInTurn(const std::function<void(Duration)>& run_for);
  // Has transactions across shards read a leased key while its lease expires or is revoked.
  void EndLeaseAmongTransactions(const std::function<void(Duration)>& run_for);

 private:
  struct Lease {
    std::string id;
    std::string name;
    std::vector<std::string> keys;  // of its slot
    Login login;
    bool is_cut_off = false;
    std::unique_ptr<SimExecutor> executor{};  // of its holder's process
    std::unique_ptr<client::LeaseKeeper> keeper{};
  };

  struct LockQueue {
    std::string key;
    Duration all_wait_at;
    std::vector<size_t> holders{};  // their places, in the order in which they got the lock
  };

  void Grant(Caller& caller);
  void Keep(Lease& lease, const client::GrantedLease& granted);
  void Renew(Lease& lease, client::Call call);
  void Use(Caller& caller);
  void AwaitLock(Caller& caller);
  void GrantToFirstUser(const std::vector<std::string>& keys, std::chrono::milliseconds ttl,
                        const std::function<void(const Lease&)>& then);
  void LockAndRevoke(const Lease& lease, size_t place, const std::shared_ptr<LockQueue>& queue);
  void List(Caller& caller, const RequestPtr& request, const std::string& token,
            std::map<std::string, std::vector<std::string>> listed);
  void Administer(Caller& caller);
  // Sends the operation as the lease's user.
  void CallAsHolder(const Lease& lease, const v1::PipelineOperation& operation,
                    const std::function<void(bool, const v1::PipelineResult&)>& done);
  Lease& RecentLease();

  CallerContext& context_;
  Random& random_ = context_.random;
  SimClock clock_{context_.run.world};
  std::deque<Lease> leases_;
  size_t first_used_ = 0;
};

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_LEASE_ACTIONS_H_
