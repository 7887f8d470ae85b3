// A NodePort carries single requests from callers to any node. Callers live in the world, so they
// survive the death of a node, and then get an error with an unknown outcome. An answer takes no
// time, which leaves the checkers the narrowest interval for each call.
#ifndef FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_NODE_PORT_H_
#define FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_NODE_PORT_H_

#include <cstdint>
#include <functional>
#include <map>

#include "base/random.h"
#include "kv/command.h"
#include "node/api/request.h"
#include "tests/simulation/cluster/world/cluster_run.h"

namespace flotilla::simulation {

class NodePort {
 public:
  // The run outlives the port.
  explicit NodePort(ClusterRun& run) : run_(run), random_(run.world.Stream("node port")) {}

  // Takes the event of the ClusterHost.
  void OnEnding(NodeIndex node);

  // Internal commands and reads go in the name of the node, as a gateway's do.
  void Write(const kv::Command& command, const std::function<void(const node::WriteReply&)>& done);
  void Read(const kv::ReadOperation& read, const std::function<void(const node::ReadReply&)>& done);

  bool is_idle() const { return unanswered_.empty(); }
  uint64_t calls() const { return calls_; }
  uint64_t acknowledged() const { return acknowledged_; }

 private:
  struct Unanswered {
    NodeIndex node = 0;
    bool has_arrived = false;
    std::function<void(const node::Error&)> fail;
  };

  template <typename Request, typename Reply>
  void Send(Request request, Duration timeout, const std::function<void(const Reply&)>& done);
  void Break(uint64_t number, node::Outcome outcome);

  ClusterRun& run_;
  Random random_;
  std::map<uint64_t, Unanswered> unanswered_;  // by the number of the call
  uint64_t calls_ = 0;
  uint64_t acknowledged_ = 0;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_NODE_PORT_H_
