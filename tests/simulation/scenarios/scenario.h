// A Scenario is a simulated cluster of whole nodes in which the test decides what happens:
//
//   Scenario scenario(seed, {.nodes = 5});
//   scenario.Start();
//   ScenarioClient& client = scenario.NewClient();
//   client.Put("k", "1");
//   const NodeIndex leader = scenario.AwaitLeader();
//   scenario.Isolate(leader);
//   client.Put("k", "2");
//   scenario.Heal();
//   scenario.AwaitAgreement();
//
// Nodes are numbered from 0. The seed draws latencies, and what the test draws from random().
// The cluster's oracle and the ScenarioInspector check the nodes throughout. When the scenario
// ends, the judge must prove that what the clients saw is linearizable. The test owns the scenario
// and calls it and its parts on one thread.
#ifndef FLOTILLA_TESTS_SIMULATION_SCENARIOS_SCENARIO_H_
#define FLOTILLA_TESTS_SIMULATION_SCENARIOS_SCENARIO_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/random.h"
#include "node/node.h"
#include "tests/simulation/cluster/cluster_host.h"
#include "tests/simulation/machine/sim_network.h"
#include "tests/simulation/machine/sim_world.h"
#include "tests/simulation/run_record.h"
#include "tests/simulation/scenarios/scenario_client.h"
#include "tests/simulation/scenarios/scenario_clients.h"
#include "tests/simulation/scenarios/scenario_inspector.h"
#include "tests/simulation/scenarios/scenario_links.h"
#include "tests/simulation/scenarios/scenario_members.h"
#include "tests/simulation/scenarios/traffic.h"

namespace flotilla::simulation {

// A plain scenario has only this shard.
inline constexpr ShardId kShard{1};
// A follower campaigns after one to two of these without its leader.
inline constexpr Duration kElectionTimeout = std::chrono::milliseconds(500);
// Any election that can succeed does so within this time.
inline constexpr Duration kElectionLimit = kElectionTimeout * 20;

// With ScenarioOptions::small_log, a log may take this many bytes.
inline constexpr uint64_t kSmallLogBudget = 256 << 10;

struct ScenarioOptions {
  NodeIndex nodes = 3;   // These found the cluster.
  NodeIndex spares = 0;  // These run beside it and may become members.
  NodeIndex others = 0;  // Clients with machines take these places in the network.
  // The log is so small that a node which misses a few writes needs a snapshot.
  bool small_log = false;
  // The network loses, delays and duplicates messages.
  bool unreliable = false;
  // If set, these override the defaults and what the seed draws.
  std::optional<LinkOptions> links{};
  std::optional<SimDiskOptions> disk{};
  std::function<void(node::NodeOptions&)> adjust{};
};

class Scenario {
 public:
  explicit Scenario(uint64_t seed, const ScenarioOptions& options = {});
  virtual ~Scenario();

  // Starts all nodes and waits until they serve.
  void Start();

  // --- The parts.
  ScenarioLinks& links() { return links_; }
  ScenarioMembers& members() { return members_; }
  ScenarioClients& clients() { return clients_; }
  ScenarioInspector& inspector() { return inspector_; }
  Traffic& traffic() { return traffic_; }
  SimWorld& world() { return world_; }
  Random& random() { return random_; }

  // --- Shorthands for what most tests ask of the parts.
  ScenarioClient& NewClient() { return clients_.NewClient(); }
  void Isolate(NodeIndex node) { links_.Isolate(node); }
  void Rejoin(NodeIndex node) { links_.Rejoin(node); }
  void Heal() { links_.Heal(); }

  // --- Time. RunUntil tests the condition after every event, and Await every few milliseconds.
  // Both return false if `limit` passes first.
  Duration now() const { return world_.now(); }
  void RunFor(Duration time);
  bool RunUntil(const std::function<bool()>& condition, Duration limit);
  bool Await(const std::function<bool()>& condition, Duration limit = kElectionLimit);

  // --- Leaders. A leader counts when it is among `nodes`, its term is the newest there, and a
  // majority of its voters follows it there. A wait that times out fails the test.
  NodeIndex AwaitLeader();
  NodeIndex AwaitLeaderAmong(const std::vector<NodeIndex>& nodes, Duration limit = kElectionLimit);
  std::optional<NodeIndex> LeaderAmong(const std::vector<NodeIndex>& nodes) const;
  // Returns all nodes of the cluster except these.
  std::vector<NodeIndex> AllBut(const std::vector<NodeIndex>& nodes) const;
  std::vector<NodeIndex> All() const { return AllBut({}); }
  // Draws one of the other nodes.
  NodeIndex AnyBut(const std::vector<NodeIndex>& nodes);

  // --- Processes and disks.
  void Kill(NodeIndex node) { host_.machine(node).Kill(); }
  void PowerOff(NodeIndex node, const CrashModel& model = CrashModel());
  void PowerOffAll();
  void Restart(NodeIndex node);
  void RestartAll();
  // Powers the machine off and erases its data.
  void Wipe(NodeIndex node);
  // Acts like SIGSTOP now and SIGCONT after `time`.
  void Pause(NodeIndex node, Duration time);
  bool running(NodeIndex node) const { return host_.machine(node).running(); }
  SimMachine& machine(NodeIndex node) { return host_.machine(node); }

  // --- The state of the nodes.
  node::Node* node(NodeIndex node) const { return host_.node(node); }
  // A node refuses keys until it has read the access policy.
  bool ServesKeys(NodeIndex node) const {
    return host_.node(node) != nullptr && host_.server(node)->core().guard().IsCertain();
  }
  std::optional<node::ReplicaStatus> Replica(NodeIndex node) const {
    return host_.ReplicaOf(node, kShard);
  }
  std::optional<node::ReplicaStatus> ReplicaOf(NodeIndex node, ShardId shard) const {
    return host_.ReplicaOf(node, shard);
  }
  // Returns the node that considers itself the leader in the latest term.
  std::optional<NodeIndex> LeaderOf(ShardId shard) const { return host_.LeaderOf(shard); }
  // Returns an empty status if the node has no replica.
  raft::RaftStatus Raft(NodeIndex node) const;
  Term TermOf(NodeIndex node) const { return Raft(node).term; }
  Term NewestTerm() const;
  uint64_t LogBytes(NodeIndex node) const;
  // Returns how many entries the log of the replica holds.
  uint64_t LogEntries(NodeIndex node) const;
  // Returns how often nodes have logged the event.
  uint64_t Seen(const std::string& event) const;

  // --- The end. The running members agree once they have applied the whole log of their leader.
  bool Agree() const;
  // Waits until the members agree, and then compares their states.
  void AwaitAgreement(Duration limit = std::chrono::seconds(60));
  // Replicas at the same applied index must hold the same rows. If the shard has several replicas,
  // at least two must be at the same index.
  void CompareStates(ShardId shard);

 protected:
  SimNetwork& network() { return network_; }
  RunRecord& record() { return record_; }

 private:
  bool Step();

  const uint64_t seed_;
  const ScenarioOptions options_;
  SimWorld world_;
  RunRecord record_;
  Random random_;
  // This stream must outlive the host, whose nodes may answer clients while they are destroyed.
  Random client_random_;
  SimNetwork network_;
  Traffic traffic_;
  ClusterHost host_;
  ScenarioInspector inspector_{world_, host_};
  ScenarioLinks links_{*this, network_, host_, random_};
  ScenarioMembers members_{*this, host_};
  ScenarioClients clients_{*this, world_, host_, client_random_};
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_SCENARIOS_SCENARIO_H_
