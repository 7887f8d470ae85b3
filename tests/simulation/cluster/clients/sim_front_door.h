// Carries messages between the client machines' connections and the gRPC calls of a SimServer.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_CLIENTS_SIM_FRONT_DOOR_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_CLIENTS_SIM_FRONT_DOOR_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/clock.h"
#include "base/executor.h"
#include "tests/simulation/cluster/clients/sim_stream.h"
#include "tests/simulation/cluster/sim_server.h"
#include "tests/simulation/machine/sim_network.h"

namespace flotilla::v1 {
class PipelineRequest;
class PipelineResult;
}  // namespace flotilla::v1

namespace flotilla::simulation {

// Sends one operation on a Pipeline call of its own. Nobody is told if the call fails.
void AskOnce(SimServer& server, const v1::PipelineRequest& message,
             std::function<void(v1::PipelineResult&)> done);

// Of one node process.
class SimFrontDoor {
 public:
  struct Environment {
    SimNetwork& network;
    NodeIndex self;
    Clock& clock;
    Executor& executor;
    SimServer& server;
  };

  // Everything outlives the door.
  explicit SimFrontDoor(const Environment& environment);
  ~SimFrontDoor();

  void OnFrame(NodeIndex from, std::string_view bytes);
  void OnPeerLost(NodeIndex client);

 private:
  class Connection;
  // The client's machine and the number that it gave.
  using Name = std::pair<NodeIndex, uint64_t>;

  void OnConnect(NodeIndex from, uint64_t caller);
  void Transmit(NodeIndex to, std::string frame);

  const Environment environment_;
  std::map<Name, std::unique_ptr<Connection>> connections_;
  // From the clock's time on: later lives of the machine have greater ones.
  uint64_t next_number_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_CLIENTS_SIM_FRONT_DOOR_H_
