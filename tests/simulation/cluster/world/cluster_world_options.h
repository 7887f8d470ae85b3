// ClusterWorldOptions describes one cluster run, and Draw derives it from a seed. An interval is
// the mean time between two actions of a kind, and zero turns the action off.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_CLUSTER_WORLD_OPTIONS_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_CLUSTER_WORLD_OPTIONS_H_

#include <chrono>
#include <cstdint>
#include <set>

#include "base/random.h"
#include "node/node.h"
#include "tests/simulation/cluster/clients/sim_client.h"
#include "tests/simulation/cluster/cluster_host.h"
#include "tests/simulation/cluster/crash_at_line.h"
#include "tests/simulation/cluster/cut_at_snapshot.h"
#include "tests/simulation/cluster/fault_atlas.h"
#include "tests/simulation/faults/fault_chain.h"
#include "tests/simulation/faults/nemesis.h"
#include "tests/simulation/machine/sim_network.h"
#include "tests/support/map_engine.h"

namespace flotilla::simulation {

struct ClusterWorldOptions {
  uint32_t nodes = 3;   // These found the cluster.
  uint32_t spares = 0;  // These may become members later.
  uint32_t clients = 4;
  // The last client calls so seldom that splits outdate its shard map.
  bool has_idle_client = false;
  LinkOptions links;
  SimMachineOptions machine;
  NemesisOptions nemesis;
  // The run skips the faults with these numbers.
  std::set<uint64_t> skipped_faults;
  node::NodeOptions node;
  storage::MapEngineOptions engine;
  bool real_leveldb = false;  // in place of the map that `engine` describes
  server::CoreOptions server;
  SimClientOptions client;
  LinkOptions client_links;
  // The clocks of clients run fast or slow by up to this much.
  uint64_t client_clock_error_ppm = 0;
  // A client is cut off, reconnected or killed at this interval, for client_fault_mean on average.
  Duration client_fault_interval{};
  Duration client_fault_mean = std::chrono::seconds(1);
  Duration transfer_interval{};
  Duration membership_interval{};
  // These two pace the stale reads at random replicas and the requests that name no shard.
  Duration any_replica_interval{};
  Duration any_node_interval{};
  // This paces the scans for which a node must find the shards.
  Duration node_scan_interval{};
  // This paces the callers that ask a node for much and read slowly.
  Duration slow_reader_interval{};
  // This many programs keep sessions of their own.
  uint32_t repeating_callers = 0;
  Duration split_interval{};
  // This paces the changes of which node is to be emptied.
  Duration duty_interval{};
  // These two pace the attempts to cancel an operation and to begin one.
  Duration cancel_interval{};
  Duration ask_interval{};
  // This paces the changes of the cluster's settings.
  Duration settings_interval{};
  // The liveness phase reads at exactly this interval. Moves and splits by load must end under that
  // steady load.
  Duration steady_interval{};
  FaultAtlasOptions atlas;
  CrashAtLineOptions crash_at_line;
  CutAtSnapshotOptions cut_at_snapshot;
  FaultChainOptions chain;
  // This paces the attempts to lose a machine for good in the safety phase.
  Duration loss_interval{};
  // A transport refuses sends at this interval, for refused_sends_mean on average.
  Duration refused_sends_interval{};
  Duration refused_sends_mean = std::chrono::seconds(1);
  Duration slow_log_read_interval{};
  Duration stop_amid_write_interval{};
  Duration safety_time = std::chrono::seconds(20);
  Duration liveness_limit = std::chrono::seconds(120);

  // Returns whether disks fail in this run, so that a node may stop itself.
  bool HasDiskFaults() const;
  NodeIndex machines() const { return nodes + spares; }
  bool HasMembershipChanges() const {
    return membership_interval != Duration::zero() || node.balance;
  }
  // Returns whether engines fail in this run, so that replicas stop and restart.
  bool HasEngineFaults() const { return engine.fail_one_in_flushes > 0; }
  static ClusterWorldOptions Draw(Random& random);
  // Has the replicas compared often, in small pages.
  void DrawScrubbing(Random& random);
  void DrawSettings(Random& random);
  // Lowers some of the sizes and times that Draw leaves alone, by a stream of its own.
  void DrawSmallBudgets(uint64_t seed);
  // Has links drop large messages in some runs, by a stream of its own.
  void DrawSizeLimits(uint64_t seed);
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_CLUSTER_WORLD_OPTIONS_H_
