// Nodes in three zones with the balancer on, two clients, and what an operator does to them. Node i
// is in zone i mod 3. Methods that wait run the world. They fail the record if their condition does
// not come, and return at once when it has failed.
#ifndef FLOTILLA_TESTS_SIMULATION_LARGE_LARGE_CLUSTER_H_
#define FLOTILLA_TESTS_SIMULATION_LARGE_LARGE_CLUSTER_H_

#include <cstdint>
#include <cstdio>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "node/api/status.h"
#include "sharding/slot.h"
#include "tests/simulation/cluster/clients/sim_client.h"
#include "tests/simulation/cluster/cluster_host.h"
#include "tests/simulation/history/history.h"
#include "tests/simulation/large/cost_meter.h"
#include "tests/simulation/large/counter_writers.h"

namespace flotilla::simulation {

inline constexpr NodeIndex kZones = 3;

class LargeCluster {
 public:
  struct Options {
    uint64_t seed = 1;
    NodeIndex initial_nodes = 0;
    NodeIndex machines = 0;
    uint32_t shards = 0;            // at the bootstrap
    std::FILE* progress = nullptr;  // may be null
  };
  // The data in installed snapshots, in slots.
  struct Copied {
    uint64_t moved = 0;      // to new replicas
    uint64_t caught_up = 0;  // to voters that had fallen behind their leader's log
  };

  explicit LargeCluster(const Options& options);

  // Starts those of the first `nodes` machines that are off, and waits until they are members.
  void StartNodes(NodeIndex nodes);
  // Cuts the power, so that no peer is told.
  void PowerOff(NodeIndex node);
  // Splits the shards, as evenly as possible, until there are this many.
  void SplitInto(uint32_t shards);
  void Drain(NodeIndex node);

  void Await(std::string_view what, absl::FunctionRef<bool()> condition,
             Duration every = std::chrono::milliseconds(1));
  // Waits until every shard has one voter in each zone, drained nodes are empty, and the others
  // differ by at most one leader, and by at most one replica within a zone.
  void AwaitBalance();
  // Waits until a write to each of these slots has been acknowledged.
  void WriteTo(const std::vector<sharding::Slot>& slots);
  void PauseWriters();
  // Prints a line of progress, with the simulated time and the CPU time so far.
  void Say(std::string_view line) const;

  // Waits for one if there is none.
  NodeIndex MetadataLeader();
  // The first slot of every shard that has a leader, ascending.
  std::vector<sharding::Slot> FirstSlots() const;
  // Every slot holds the same amount of data, so data is counted in slots.
  uint64_t SlotsOn(NodeIndex node) const;
  Copied TakeCopied() { return std::exchange(copied_, {}); }

  NodeIndex nodes() const { return nodes_; }
  SimWorld& world() { return world_; }
  RunRecord& record() { return record_; }
  CostMeter& meter() { return meter_; }
  CounterWriters& writers() { return writers_; }
  // A client whose process the caller starts and ends.
  SimClient& visitor() { return visitor_; }

 private:
  ClusterHost::Events HostEvents();
  void OnSnapshotInstalled(NodeIndex node, ShardId shard);
  // Empty while the node is down.
  std::vector<node::ReplicaStatus> ReplicasOn(NodeIndex node) const;
  std::optional<NodeIndex> FindMetadataLeader();
  void AskForSplits(const std::set<sharding::Slot>& cuts);
  bool IsBalanced() const;

  const Options options_;
  const double cpu_at_start_ms_ = ThreadCpuMs();
  SimWorld world_;
  RunRecord record_{world_};
  SimNetwork network_;
  CostMeter meter_{world_, network_};
  ClusterHost host_;
  History history_;  // stays empty: the writers check their own results
  uint32_t next_process_ = 0;
  const SimClientOptions client_options_;
  const SimClient::Surroundings surroundings_;
  SimClient visitor_;
  SimClient client_;
  CounterWriters writers_;

  NodeIndex nodes_ = 0;
  uint32_t shards_;
  std::set<NodeIndex> drained_;
  NodeIndex metadata_leader_ = 0;  // as last seen
  Copied copied_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_LARGE_LARGE_CLUSTER_H_
