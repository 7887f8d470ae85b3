// Where clients come in at a simulated node: takes their connections and does with their bytes what
// the server does, by the server's own code behind gRPC.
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
#include "base/logger.h"
#include "base/metrics.h"
#include "kv/commands/limits.h"
#include "node/node.h"
#include "server/codec/request_codec.h"
#include "server/gateway/gateway.h"
#include "server/gateway/request_metrics.h"
#include "tests/simulation/cluster/clients/sim_stream.h"
#include "tests/simulation/cluster/clients/streamed_scan.h"
#include "tests/simulation/machine/sim_network.h"
#include "tests/simulation/run_record.h"

namespace flotilla::v1 {
class PipelineRequest;
class PipelineResult;
}  // namespace flotilla::v1

namespace flotilla::simulation {

// Of one node process. Everything happens on its executor.
class SimFrontDoor {
 public:
  struct Environment {
    SimNetwork& network;
    NodeIndex self;
    Clock& clock;
    Executor& executor;
    Logger& logger;
    RunRecord& record;
  };

  // Everything outlives the door; and the door, what the node does for its clients.
  SimFrontDoor(const Environment& environment, node::Node& node, const kv::Limits& limits,
               const server::Gateway::Options& gateway);
  ~SimFrontDoor();

  void OnFrame(NodeIndex from, std::string_view bytes);
  void OnPeerLost(NodeIndex client);

  // One operation as by a call of its own, without a connection. Nobody is told when the node dies.
  void Answer(const v1::PipelineRequest& message, std::function<void(v1::PipelineResult&)> done);
  // For one caller of Scan. Not to be used when the node has died.
  std::shared_ptr<StreamedScan> StartScan();
  // As much of the memory for answers is taken by somebody who does not read his.
  void Occupy(size_t bytes);
  server::Gateway& gateway() { return gateway_; }

 private:
  class Connection;
  // The client's machine and the number that it gave.
  using Name = std::pair<NodeIndex, uint64_t>;

  void OnConnect(NodeIndex from, uint64_t caller);
  void Transmit(NodeIndex to, std::string frame);

  const Environment environment_;
  node::Node& node_;
  MetricsRegistry registry_;
  server::RequestMetrics metrics_;
  server::Gateway gateway_;
  server::AnswerAccount slow_reader_;
  const server::RequestCodec codec_;
  std::map<Name, std::shared_ptr<Connection>> connections_;
  // From the clock's time on: later lives of the machine have greater ones.
  uint64_t next_number_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_CLIENTS_SIM_FRONT_DOOR_H_
