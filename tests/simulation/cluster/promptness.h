// How long a program waits that needs a shard now: it asks any healthy node, and when that cannot
// serve, another one. Asks again and again, so that the longest wait after a fault has ended says
// how long the cluster took to serve again.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_PROMPTNESS_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_PROMPTNESS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "base/random.h"
#include "node/api/request.h"
#include "tests/simulation/cluster/cluster_host.h"
#include "tests/simulation/machine/sim_world.h"

namespace flotilla::simulation {

class Promptness {
 public:
  // Whom the program may ask; at least one whenever it runs.
  using Healthy = std::function<std::vector<NodeIndex>()>;

  // World and host outlive it. Of `keys` one is asked for after the other.
  Promptness(SimWorld& world, const ClusterHost& host, std::vector<std::string> keys,
             Healthy healthy)
      : world_(world),
        host_(host),
        keys_(std::move(keys)),
        healthy_(std::move(healthy)),
        random_(world.Stream("promptness")) {}

  // From now on a request begins every `interval`: a write if the last one is `between_writes` ago,
  // and otherwise a read.
  void Start(Duration interval, Duration between_writes = {});
  // None begins any more.
  void Stop() { interval_ = {}; }
  bool resting() const { return interval_ == Duration::zero() && waiting_.empty(); }
  // Whoever waits for a process that has ended notices, and asks elsewhere.
  void OnDeath(NodeIndex machine);

  struct Wait {
    Duration time{0};
    Duration begun{0};
    std::string what;  // was asked for
  };
  // Of all that began before `to`, how long one waited after `from` at most; those included that
  // still wait.
  Wait Longest(Duration from, Duration to) const;

 private:
  struct Request {
    std::string key;
    bool writes = false;
    Duration begun{0};
    uint64_t attempt = 0;
    NodeIndex asked = 0;
  };

  void Begin();
  void Ask(uint64_t id);
  void AskLater(uint64_t id, uint64_t attempt, Duration delay);
  // Until now.
  Wait WaitOf(const Request& request) const;
  void OnAnswer(uint64_t id, uint64_t attempt, const node::Error& error);

  SimWorld& world_;
  const ClusterHost& host_;
  const std::vector<std::string> keys_;
  const Healthy healthy_;
  Random random_;
  Duration interval_{};
  Duration between_writes_{};
  Duration last_write_{};
  uint64_t next_id_ = 0;
  std::map<uint64_t, Request> waiting_;
  std::vector<Wait> over_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_PROMPTNESS_H_
