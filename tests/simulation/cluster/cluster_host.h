// Machines with nodes on them: starts their processes, tells when one ends, and finds out who leads
// what. Every simulation of whole nodes is built on it, so an oracle watches all of them.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_CLUSTER_HOST_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_CLUSTER_HOST_H_

#include <functional>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "base/background_pool.h"
#include "base/logger.h"
#include "base/metrics.h"
#include "node/node.h"
#include "sharding/shard_descriptor.h"
#include "tests/simulation/cluster/clients/sim_front_door.h"
#include "tests/simulation/cluster/oracle/cluster_oracle.h"
#include "tests/simulation/cluster/oracle/watched_engine.h"
#include "tests/simulation/cluster/oracle/watched_node.h"
#include "tests/simulation/cluster/sim_server.h"
#include "tests/simulation/machine/sim_leveldb.h"
#include "tests/simulation/machine/sim_machine.h"
#include "tests/simulation/machine/sim_network.h"
#include "tests/simulation/machine/sim_transport.h"
#include "tests/simulation/machine/sim_world.h"
#include "tests/simulation/run_record.h"
#include "tests/support/fixed_names.h"
#include "tests/support/map_engine.h"

namespace flotilla::simulation {

struct ClusterHostOptions {
  NodeIndex initial_nodes = 3;
  NodeIndex spares = 0;  // may become members later
  SimMachineOptions machine;
  // Of every node; who it is and whom it joins is filled in.
  node::NodeOptions node;
  storage::MapEngineOptions engine;
  bool real_leveldb = false;  // in place of the map that `engine` describes
  const storage::LevelDBOptions* scaled_leveldb = nullptr;  // see NewSimLevelDB
  // Whether a node keeps a reserve on its disk, as flotillad does.
  bool has_reserve = false;
  server::CoreOptions server;
  // Whether the oracle reads every message between nodes. It compares applied states either way.
  bool checks_messages = true;
  // A disk goes back in time, so replicas may commit different entries, and say so.
  bool logs_may_fork = false;
  // Whether the answers to operators' calls must agree with what the groups have committed.
  bool judges_operators = false;

  NodeIndex machines() const { return initial_nodes + spares; }
};

// Where a node serves clients, and which machine that is; none when nobody ever serves there.
std::string ClientEndpoint(NodeIndex node);
std::optional<NodeIndex> MachineAt(const std::string& address);

class ClusterHost {
 public:
  struct Events {
    // A process ended, whatever of, and its node is gone.
    std::function<void(NodeIndex)> died;
    // A node stopped itself or could not start; its process is still there and does nothing.
    std::function<void(NodeIndex, const absl::Status& why)> stopped;
    // A node has logged an event of this name.
    std::function<void(NodeIndex, std::string_view event)> logged = [](NodeIndex,
                                                                       std::string_view) {};
    // The same, for a check that needs the event's fields.
    std::function<void(NodeIndex, std::string_view event, std::initializer_list<LogField>)>
        logged_fields = [](auto...) {};
    ClusterOracle::OnNewest newest = [](ShardId, const storage::WriteBatch&,
                                        const storage::StateReader&) {};
    // Decorates the engines of a process, so that replicas may differ. Without it, a node that
    // finds a difference fails the run.
    std::function<std::unique_ptr<storage::EngineSource>(NodeIndex, storage::EngineSource&)>
        damage_rows{};
    // A process is about to start its node. This may change the options.
    std::function<void(NodeIndex, node::NodeOptions&)> starting = [](NodeIndex, auto&) {};
    std::function<void(NodeIndex)> started = [](NodeIndex) {};
    // A process has ended, and its server is about to be destroyed.
    std::function<void(NodeIndex)> ending = [](NodeIndex) {};
    // A node has handed an envelope to the network.
    std::function<void(NodeIndex, std::string_view envelope)> sent = [](NodeIndex,
                                                                        std::string_view) {};
  };

  // World, network and record outlive the host.
  ClusterHost(SimWorld& world, SimNetwork& network, RunRecord& record, ClusterHostOptions options,
              Events events);
  ~ClusterHost();

  // Starts a process with a node. Precondition: none runs there.
  void Start(NodeIndex node);
  // Ends the process as flotillad does when it is told to: the node hands over, answers what waits
  // and closes, for `limit` at most, and its streams may end by themselves. Does nothing while no
  // node runs there, or when it is about to end already.
  void StopInOrder(NodeIndex node, Duration limit);
  bool IsStopping(NodeIndex node) const { return processes_[node].stopping; }

  NodeIndex size() const { return options_.machines(); }
  SimMachine& machine(NodeIndex node) const { return *machines_[node]; }
  const SimMachines& machines() const { return machines_; }
  // Null while no process runs there, or one whose node could not start.
  WatchedNode* node(NodeIndex node) const { return processes_[node].node; }
  // The same of where its clients come in.
  SimServer* server(NodeIndex node) const { return processes_[node].server.get(); }
  // Of the process that runs there.
  const WatchedEngineSource& engines(NodeIndex node) const { return *processes_[node].engines; }

  // No engine fails by itself any more.
  void HealEngines() { engines_healed_ = true; }

  // Everything on a machine's disk goes: what its replicas have promised nobody can keep.
  void OnDiskLost(NodeIndex node) { oracle_.OnDiskLost(NodeOf(node)); }

  std::optional<node::ReplicaStatus> ReplicaOf(NodeIndex node, ShardId shard) const;
  // Whoever takes itself for the leader; of several, the one of the latest term.
  std::optional<NodeIndex> LeaderOf(ShardId shard) const;
  // As some node knows them; none before a cluster was bootstrapped.
  std::vector<sharding::ShardDescriptor> Shards() const;

 private:
  class MarkingLogger;
  // All that dies with a process.
  struct Process {
    std::unique_ptr<Logger> logger;
    std::unique_ptr<SimTransport> transport;
    std::unique_ptr<node::PeerTransport> watched_transport;
    std::unique_ptr<WatchedEngineSource> engines;
    std::unique_ptr<storage::EngineSource> damaged_engines;
    std::unique_ptr<MetricsRegistry> metrics;
    std::unique_ptr<SimServer> server;
    std::unique_ptr<server::ServerCore> core;
    std::unique_ptr<BackgroundPool> pool;
    std::unique_ptr<SimFrontDoor> front_door;
    std::unique_ptr<Disk> reserved_disk;
    WatchedNode* node = nullptr;  // the core owns it
    bool stopping = false;
  };

  node::NodeOptions OptionsOf(NodeIndex node) const;
  Disk& DiskOf(NodeIndex node) const;
  absl::Status StartCore(NodeIndex node, const node::NodeOptions& options);
  void OnDeath(NodeIndex node);
  void OpenFrontDoor(NodeIndex node);
  void End(NodeIndex node);
  void JudgeOrder(NodeIndex sender, const node::ShardOrder& order);

  const ClusterHostOptions options_;
  const Events events_;
  SimWorld& world_;
  SimNetwork& network_;
  RunRecord& record_;
  ClusterOracle oracle_;
  OperatorJudge operator_judge_{record_};
  NullLogger audit_;
  FixedNames names_;
  bool engines_healed_ = false;
  SimMachines machines_;
  std::vector<Process> processes_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_CLUSTER_HOST_H_
