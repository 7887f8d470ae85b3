// ScenarioClients owns the clients of a scenario, carries their requests to the nodes, and keeps
// the history of what they saw. The test fails unless that history is linearizable.
#ifndef FLOTILLA_TESTS_SIMULATION_SCENARIOS_SCENARIO_CLIENTS_H_
#define FLOTILLA_TESTS_SIMULATION_SCENARIOS_SCENARIO_CLIENTS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/random.h"
#include "tests/simulation/cluster/cluster_host.h"
#include "tests/simulation/history/history.h"
#include "tests/simulation/machine/sim_world.h"
#include "tests/simulation/scenarios/scenario_client.h"

namespace flotilla::simulation {

class Scenario;

// A OneWrite is sent to one node and never repeated.
struct OneWrite {
  Operation operation;
  bool answered = false;
  // The reply is valid once `answered` is true.
  node::WriteReply reply{};

  bool succeeded() const { return answered && reply.error.ok(); }
};
using OneWrites = std::vector<std::shared_ptr<OneWrite>>;

class ScenarioClients : public ClientPort {
 public:
  // The Scenario owns this object. The arguments outlive it.
  ScenarioClients(Scenario& scenario, SimWorld& world, const ClusterHost& host,
                  Random& client_random)
      : scenario_(scenario), world_(world), host_(host), client_random_(client_random) {}

  // The client asks all nodes, and lives as long as the scenario.
  ScenarioClient& NewClient();
  // The client asks only these nodes.
  ScenarioClient& NewClientOf(const std::vector<NodeIndex>& nodes);
  std::vector<ScenarioClient*> NewWorkers(size_t count, const Work& work);
  // Waits for the current operations of the workers. The test fails if one gets no answer.
  void StopWorkers();
  // Returns how many operations of all clients have succeeded.
  uint64_t Succeeded() const;

  // Asks one node once. Returns nullopt if the read fails or times out.
  std::optional<node::ReadReply> ReadAt(NodeIndex node, const std::string& key,
                                        node::ReadLevel level, Duration limit);
  // Writes a unique value to `key` without a session.
  std::shared_ptr<OneWrite> WriteOnce(NodeIndex at, const std::string& key);
  // Writes to the keys `prefix`0 and so on. Each write becomes its own entry in the node's log.
  OneWrites WriteManyOnce(NodeIndex at, int count, const std::string& prefix);

  // Tests may also call these two directly. Such requests stay out of the history.
  void Write(NodeIndex at, node::WriteRequest request, Duration timeout,
             std::function<void(const node::WriteReply&)> done) override;
  void Read(NodeIndex at, node::ReadRequest request, Duration timeout,
            std::function<void(const node::ReadReply&)> done) override;

  // The Scenario calls these two at its end, to record the open operations and judge the history.
  void GiveUp();
  void Judge() const;

 private:
  SimWorld& world() override { return world_; }
  bool RunUntil(const std::function<bool()>& condition, Duration limit) override;
  void Record(Operation operation) override;
  uint32_t NewProcess() override { return next_process_++; }
  template <typename Reply, typename Request, typename Serve>
  void Send(NodeIndex at, Request request, Duration timeout, std::function<void(const Reply&)> done,
            Serve serve);

  Scenario& scenario_;
  SimWorld& world_;
  const ClusterHost& host_;
  Random& client_random_;
  // An operation is listed under its key once it has ended or was given up.
  std::map<std::string, std::vector<Operation>> history_;
  // The next logical client in the history gets this number.
  uint32_t next_process_ = 0;
  // Clients and single writes stay here until the scenario ends.
  std::vector<std::unique_ptr<ScenarioClient>> clients_;
  OneWrites one_writes_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_SCENARIOS_SCENARIO_CLIENTS_H_
