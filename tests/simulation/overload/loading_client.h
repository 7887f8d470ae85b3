// A program with the client library's core, which writes whether or not it gets answers.
#ifndef FLOTILLA_TESTS_SIMULATION_OVERLOAD_LOADING_CLIENT_H_
#define FLOTILLA_TESTS_SIMULATION_OVERLOAD_LOADING_CLIENT_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "client/client_core.h"
#include "client/coordination/lease_keeper.h"
#include "tests/simulation/cluster/clients/sim_kv_channel.h"
#include "tests/simulation/machine/sim_machine.h"
#include "tests/simulation/run_record.h"

namespace flotilla::simulation {

class LoadingClient {
 public:
  static constexpr size_t kValueBytes = 2048;

  struct Counts {
    uint64_t sent = 0;
    uint64_t succeeded = 0;
    uint64_t not_applied = 0;
    uint64_t open = 0;  // the writes that the program still wants
  };

  // The client runs on machine `self`, and the cluster on the first `nodes`.
  LoadingClient(SimWorld& world, SimNetwork& network, RunRecord& record, NodeIndex self,
                NodeIndex nodes, size_t max_unanswered);

  // Each of these takes its time in the world, and returns the successes per second.
  double RunCallers(uint64_t callers, Duration time);
  double Offer(double per_second, Duration time);
  // Makes one write, and returns how long it took to succeed.
  Duration TimeOneWrite();
  void SetTimeout(Duration timeout) { timeout_ = timeout; }
  // From now on the program repeats each write that fails.
  void RepeatFailures() { repeats_ = true; }

  // Takes a lease and keeps it. Its loss fails the run.
  void HoldLease(std::chrono::milliseconds ttl);
  // Returns how many writes of all clients have taken effect.
  std::optional<uint64_t> ReadTotal();
  void Kill() { machine_.Kill(); }

  const Counts& counts() const { return counts_; }

 private:
  void Write();
  void Execute(client::Call call);
  double RateDuring(const std::function<void()>& run);

  SimWorld& world_;
  RunRecord& record_;
  SimMachine machine_;
  std::unique_ptr<SimKvChannel> channel_;
  // The library repeats slow renewals on a second core. Here they go there at once.
  std::unique_ptr<client::ClientCore> core_;
  std::unique_ptr<client::ClientCore> lease_core_;
  std::optional<client::LeaseKeeper> lease_;
  Duration timeout_ = std::chrono::seconds(5);
  bool repeats_ = false;
  bool has_waiting_callers_ = false;
  Counts counts_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_OVERLOAD_LOADING_CLIENT_H_
