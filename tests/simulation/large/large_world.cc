#include "tests/simulation/large/large_world.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <numeric>
#include <utility>

#include "absl/strings/str_format.h"
#include "tests/simulation/large/large_cluster.h"

namespace flotilla::simulation {

namespace {

constexpr double kIdleGrowthMax = 3;
constexpr double kZoneRecoveryMaxSeconds = 2;
constexpr double kMovedOverIdealMax = 1.1;

// Connections and logs come to rest before the measurement, which spans whole periods of all that
// an idle node repeats.
constexpr Duration kComingToRest = std::chrono::seconds(1);
constexpr Duration kIdleWindow = std::chrono::seconds(3);
// Long enough for the next metadata leader to find the nodes down, and to plan without them.
constexpr Duration kZoneOutage = std::chrono::seconds(7);
constexpr Duration kFullOutage = std::chrono::seconds(1);

double SecondsOf(Duration time) { return std::chrono::duration<double>(time).count(); }

Cost SumOfFirst(NodeIndex machines, const std::vector<Cost>& costs) {
  return std::accumulate(costs.begin(), costs.begin() + machines, Cost());
}

// The data that new nodes need for an even share of their zone's copy, in slots.
double LeastToGrow(NodeIndex from, NodeIndex to) {
  double slots = 0;
  for (NodeIndex node = from; node < to; ++node) {
    const NodeIndex in_zone = (to - node % kZones + kZones - 1) / kZones;
    slots += static_cast<double>(sharding::kSlotCount) / in_zone;
  }
  return slots;
}

// One cluster from its bootstrap on. The phases add their figures to the result.
class LargeRun {
 public:
  LargeRun(const LargeWorldOptions& options, NodeIndex initial_nodes, LargeWorldResult& result)
      : shards_per_node_(options.shards_per_node),
        result_(result),
        cluster_({.seed = options.seed,
                  .initial_nodes = initial_nodes,
                  .machines = options.sizes.back(),
                  .shards = initial_nodes * options.shards_per_node,
                  .progress = options.progress}) {
    cluster_.Say(absl::StrFormat("form: %d nodes, %d shards", initial_nodes,
                                 initial_nodes * shards_per_node_));
    cluster_.StartNodes(initial_nodes);
    std::vector<sharding::Slot> all(sharding::kSlotCount);
    for (size_t slot = 0; slot < all.size(); ++slot) all[slot].value = static_cast<uint16_t>(slot);
    cluster_.WriteTo(all);
    cluster_.Say("  every slot has taken a write");
  }

  void Settle() {
    cluster_.writers().Resume();
    cluster_.AwaitBalance();
    TakeMoved();
  }

  void Grow(NodeIndex nodes) {
    const NodeIndex before = cluster_.nodes();
    cluster_.Say(absl::StrFormat("grow: from %d to %d nodes", before, nodes));
    cluster_.StartNodes(nodes);
    cluster_.AwaitBalance();
    NoteMoved(LeastToGrow(before, nodes));
    cluster_.Say(absl::StrFormat("split: into %d shards", nodes * shards_per_node_));
    cluster_.SplitInto(nodes * shards_per_node_);
    cluster_.AwaitBalance();
    // Uneven splits need moves, but no formula gives the least.
    TakeMoved();
  }

  void MeasureCosts() {
    cluster_.Say("measure: an idle cluster, a shard map and a scan");
    cluster_.PauseWriters();
    cluster_.world().RunFor(kComingToRest);
    const NodeIndex nodes = cluster_.nodes();
    CostsAtSize& costs = result_.costs.emplace_back();
    costs.nodes = nodes;
    const auto idle = cluster_.meter().Measure([this] { cluster_.world().RunFor(kIdleWindow); });
    costs.idle_node = SumOfFirst(nodes, idle) / nodes / SecondsOf(kIdleWindow);
    costs.idle_metadata_leader = idle[cluster_.MetadataLeader()] / SecondsOf(kIdleWindow);

    SimMachine& visitor = cluster_.visitor().machine();
    cluster_.visitor().Start();
    costs.first_read = CostOfCall(client::Get{"absent"})[visitor.node()];
    client::Scan scan;
    scan.page_size = 100;
    CostOfCall(scan);  // opens the connections
    const std::vector<Cost> scanned = CostOfCall(scan);
    costs.scan_at_client = scanned[visitor.node()];
    costs.scan_at_nodes = SumOfFirst(nodes, scanned);
    visitor.Kill();
    cluster_.writers().Resume();
  }

  void LoseZone() {
    const std::vector<sharding::Slot> shards = cluster_.FirstSlots();
    const NodeIndex zone = cluster_.MetadataLeader() % kZones;
    cluster_.Say(absl::StrFormat("lose zone %d, with the metadata leader", zone));
    const Duration lost_at = cluster_.world().now();
    for (NodeIndex node = zone; node < cluster_.nodes(); node += kZones) cluster_.PowerOff(node);
    cluster_.WriteTo(shards);
    result_.zone_loss_recovery_s = SecondsOf(cluster_.world().now() - lost_at);
    cluster_.Say(absl::StrFormat("  every shard has taken a write after %.2f s",
                                 result_.zone_loss_recovery_s));
    cluster_.MetadataLeader();
    cluster_.Await("the end of the outage",
                   [&] { return cluster_.world().now() >= lost_at + kZoneOutage; });
    cluster_.Say("  the zone comes back");
    cluster_.StartNodes(cluster_.nodes());
  }

  // The first nodes include those that the clients were given, and the metadata shard's initial
  // nodes. Replicas that the zone's loss has moved count here, and none of them had to move.
  void DrainATenth() {
    const NodeIndex count = (cluster_.nodes() + 9) / 10;
    cluster_.Say(absl::StrFormat("drain: %d nodes", count));
    uint64_t held = 0;
    for (NodeIndex node = 0; node < count; ++node) held += cluster_.SlotsOn(node);
    for (NodeIndex node = 0; node < count; ++node) cluster_.Drain(node);
    cluster_.AwaitBalance();
    NoteMoved(static_cast<double>(held));
  }

  void RestartAll() {
    cluster_.Say("restart: all nodes lose power");
    const std::vector<sharding::Slot> shards = cluster_.FirstSlots();
    for (NodeIndex node = 0; node < cluster_.nodes(); ++node) cluster_.PowerOff(node);
    cluster_.world().RunFor(kFullOutage);
    const Duration started_at = cluster_.world().now();
    cluster_.StartNodes(cluster_.nodes());
    cluster_.WriteTo(shards);
    cluster_.Say(absl::StrFormat("  every shard has taken a write after %.2f s",
                                 SecondsOf(cluster_.world().now() - started_at)));
  }

  void CheckCounters() {
    cluster_.PauseWriters();
    cluster_.writers().CheckAll();
    cluster_.Await("the scan", [this] { return cluster_.writers().done(); });
    cluster_.Say(absl::StrFormat("check: read all counters back after %d writes",
                                 cluster_.writers().acknowledged()));
  }

  // Returns whether all has gone well so far.
  bool Report() {
    result_.nodes = cluster_.nodes();
    result_.shards = cluster_.FirstSlots().size();
    result_.writes = cluster_.writers().acknowledged();
    result_.failure = cluster_.record().failure();
    if (result_.failure.empty()) return true;
    result_.failed = std::max<uint64_t>(1, cluster_.writers().failures());
    return false;
  }

 private:
  std::vector<Cost> CostOfCall(const client::Operation& operation) {
    return cluster_.meter().Measure([&] {
      const auto answered = std::make_shared<bool>(false);
      CallThrough(cluster_.visitor(), operation,
                  [this, answered](const StatusOr<client::Result>& answer) {
                    *answered = true;
                    if (answer.ok()) return;
                    cluster_.record().Fail("a read failed: " + answer.status().ToString());
                  });
      cluster_.Await("a read", [&] { return *answered; });
    });
  }

  double TakeMoved() {
    const LargeCluster::Copied copied = cluster_.TakeCopied();
    cluster_.Say(absl::StrFormat(
        "  %d slots moved, %d caught up by snapshot; the metadata leader's longest task: %.0f ms",
        copied.moved, copied.caught_up, cluster_.meter().TakeLongestEventMs()));
    return static_cast<double>(copied.moved);
  }

  void NoteMoved(double least) {
    const double ratio = TakeMoved() / least;
    result_.moved_over_ideal = std::max(result_.moved_over_ideal, ratio);
    cluster_.Say(absl::StrFormat("  that is %.3f times the least", ratio));
  }

  const uint32_t shards_per_node_;
  LargeWorldResult& result_;
  LargeCluster cluster_;
};

}  // namespace

LargeWorldResult RunLargeWorld(const LargeWorldOptions& options) {
  LargeWorldResult result;
  if (!LargeRun(options, options.sizes.back(), result).Report()) return result;

  LargeRun run(options, options.sizes.front(), result);
  run.Settle();
  for (const NodeIndex nodes : options.sizes) {
    if (nodes != options.sizes.front()) run.Grow(nodes);
    if (!run.Report()) return result;
    run.MeasureCosts();
  }
  result.idle_bytes_per_node_growth =
      result.costs.back().idle_node.bytes / result.costs.front().idle_node.bytes;
  for (const auto phase : {&LargeRun::LoseZone, &LargeRun::DrainATenth, &LargeRun::RestartAll,
                           &LargeRun::CheckCounters}) {
    if (run.Report()) (run.*phase)();
  }
  run.Report();
  return result;
}

std::vector<std::string> ComplaintsAbout(const LargeWorldResult& result) {
  std::vector<std::string> complaints;
  if (result.failed > 0) complaints.push_back(result.failure);
  const auto check = [&](const char* name, double value, double bound) {
    if (value <= bound) return;
    complaints.push_back(absl::StrFormat("%s is %.3f, and may be at most %g", name, value, bound));
  };
  check("idle_bytes_per_node_growth", result.idle_bytes_per_node_growth, kIdleGrowthMax);
  check("zone_loss_recovery_s", result.zone_loss_recovery_s, kZoneRecoveryMaxSeconds);
  check("moved_over_ideal", result.moved_over_ideal, kMovedOverIdealMax);
  return complaints;
}

std::string CostTable(const LargeWorldResult& result) {
  std::string table = "| cost | nodes | messages | kB | CPU, ms |\n|---|---|---|---|---|\n";
  const std::pair<const char*, Cost CostsAtSize::*> rows[] = {
      {"an idle node, per second", &CostsAtSize::idle_node},
      {"the idle metadata leader, per second", &CostsAtSize::idle_metadata_leader},
      {"a new client's shard map and first read", &CostsAtSize::first_read},
      {"a page of a scan, at the client", &CostsAtSize::scan_at_client},
      {"a page of a scan, at all nodes together", &CostsAtSize::scan_at_nodes}};
  for (auto [name, field] : rows) {
    for (const CostsAtSize& costs : result.costs) {
      const Cost& cost = costs.*field;
      absl::StrAppendFormat(&table, "| %s | %d | %.0f | %.0f | %.1f |\n", std::exchange(name, ""),
                            costs.nodes, cost.messages, cost.bytes / 1000, cost.cpu_ms);
    }
  }
  return table;
}

std::string JsonLine(const LargeWorldResult& result) {
  return absl::StrFormat(R"({"nodes":%d,"shards":%d,"failed":%d,"idle_bytes_per_node_growth":%.2f,)"
                         R"("zone_loss_recovery_s":%.2f,"moved_over_ideal":%.3f})",
                         result.nodes, result.shards, result.failed,
                         result.idle_bytes_per_node_growth, result.zone_loss_recovery_s,
                         result.moved_over_ideal);
}

}  // namespace flotilla::simulation
