// A RedisPort carries the commands of Redis clients to any node, through the server's own
// connections. As with a NodePort, the clients survive the death of a node.
#ifndef FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_REDIS_PORT_H_
#define FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_REDIS_PORT_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "base/random.h"
#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/expiry/key_port.h"

namespace flotilla::simulation {

class RedisPort {
 public:
  struct Connection {
    NodeIndex node = 0;
    uint64_t life = 0;  // of the node's machine
    uint64_t number = 0;
  };
  using OnReply = std::function<void(const std::string&)>;

  // The run outlives the port.
  explicit RedisPort(ClusterRun& run) : run_(run), random_(run.world.Stream("redis port")) {}

  // Takes the event of the ClusterHost.
  void OnDeath(NodeIndex node);

  Connection Connect(NodeIndex node) { return {node, run_.host->machine(node).life(), ++opened_}; }
  Connection Connect() { return Connect(static_cast<NodeIndex>(random_.Below(run_.host->size()))); }
  // `done` gets the reply to the last command. If the connection was already broken, that is a
  // CLUSTERDOWN error. If it breaks meanwhile, it is an UNKNOWN error.
  void Send(const Connection& connection, std::vector<KeyWords> commands, OnReply done);

  bool is_idle() const { return unanswered_.empty(); }

 private:
  struct Unanswered {
    KeyCall call;
    OnReply done;
  };

  void Answer(uint64_t connection, const std::string& reply);

  ClusterRun& run_;
  Random random_;
  std::map<uint64_t, Unanswered> unanswered_;  // by the number of the connection
  std::map<NodeIndex, KeyPort> ports_;
  uint64_t opened_ = 0;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_REDIS_PORT_H_
