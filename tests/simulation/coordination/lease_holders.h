// LeaseHolders take one lease after the other, and have the client library's LeaseKeeper renew it.
// They attach keys, wait for locks and make fenced writes. In the end a holder revokes its lease,
// abandons it, is cut off, or is paused beyond the TTL. It then goes on using the lease for a
// while.
#ifndef FLOTILLA_TESTS_SIMULATION_COORDINATION_LEASE_HOLDERS_H_
#define FLOTILLA_TESTS_SIMULATION_COORDINATION_LEASE_HOLDERS_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>

#include "base/random.h"
#include "client/coordination/lease_keeper.h"
#include "tests/simulation/coordination/coordination_oracle.h"
#include "tests/simulation/coordination/coordination_ports.h"
#include "tests/simulation/machine/sim_executor.h"

namespace flotilla::simulation {

class LeaseHolders {
 public:
  // All three outlive the holders.
  LeaseHolders(ClusterRun& run, CoordinationPorts& ports, CoordinationOracle& oracle);

  void Start();
  // The holders take no further leases, and abandon those that they have.
  void Stop();

 private:
  struct Tenure {
    SimExecutor* executor = nullptr;  // of the holder's process
    std::string tag;
    std::string id;
    std::string name;  // for the checker
    bool wants_lock = false;
    bool is_waiting = false;
    uint64_t token = 0;  // 0: it has not had the lock
    bool is_cut_off = false;
    bool is_over = false;
    std::unique_ptr<client::LeaseKeeper> keeper;
  };

  void Grant(SimExecutor& executor);
  void Begin(Tenure& tenure, const client::GrantedLease& lease);
  void Renew(Tenure& tenure, client::Call call);
  void ActLater(Tenure& tenure);
  void Act(Tenure& tenure);
  void AwaitLock(Tenure& tenure);
  void End(Tenure& tenure);
  // Checks the answer. `done` runs in the holder's process.
  void Call(Tenure& tenure, const v1::PipelineOperation& operation,
            CoordinationPorts::OnResult done);
  void OnLeaseEnd(const std::string& name);

  ClusterRun& run_;
  CoordinationPorts& ports_;
  CoordinationOracle& oracle_;
  Random random_;
  SimClock clock_{run_.world};
  std::deque<SimExecutor> executors_;
  std::map<std::string, Tenure> tenures_;  // by name
  bool is_stopped_ = false;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_COORDINATION_LEASE_HOLDERS_H_
