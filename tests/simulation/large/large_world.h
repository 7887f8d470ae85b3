// The large world (docs/simulation.md): a cluster grows, loses a zone, has nodes drained and
// restarts, under checked writes. It measures what the cluster costs at each size.
#ifndef FLOTILLA_TESTS_SIMULATION_LARGE_LARGE_WORLD_H_
#define FLOTILLA_TESTS_SIMULATION_LARGE_LARGE_WORLD_H_

#include <cstdint>
#include <cstdio>
#include <string>
#include <vector>

#include "tests/simulation/large/cost_meter.h"

namespace flotilla::simulation {

struct LargeWorldOptions {
  uint64_t seed = 1;
  // The numbers of nodes that the cluster grows through, ascending.
  std::vector<NodeIndex> sizes{10, 30, 100};
  uint32_t shards_per_node = 40;
  std::FILE* progress = nullptr;  // may be null
};

struct CostsAtSize {
  NodeIndex nodes = 0;
  // Per second, without requests.
  Cost idle_node;  // the mean of all nodes
  Cost idle_metadata_leader;
  // A new client connects, fetches the shard map and reads one key.
  Cost first_read;
  // A connected client reads one page of 100 keys.
  Cost scan_at_client;
  Cost scan_at_nodes;  // the sum of all nodes
};

struct LargeWorldResult {
  NodeIndex nodes = 0;
  uint64_t shards = 0;
  // Failed or wrong calls; at least one if the run broke off. `failure` describes the first.
  uint64_t failed = 0;
  std::string failure;
  uint64_t writes = 0;
  std::vector<CostsAtSize> costs;
  double idle_bytes_per_node_growth = 0;
  double zone_loss_recovery_s = 0;
  // The highest ratio of any phase.
  double moved_over_ideal = 0;
};

LargeWorldResult RunLargeWorld(const LargeWorldOptions& options);

// Describes each failure or missed bound. Empty: the run has passed.
std::vector<std::string> ComplaintsAbout(const LargeWorldResult& result);
// A Markdown table of the costs.
std::string CostTable(const LargeWorldResult& result);
std::string JsonLine(const LargeWorldResult& result);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_LARGE_LARGE_WORLD_H_
