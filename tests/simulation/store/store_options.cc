#include "tests/simulation/store/store_options.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/strings/str_cat.h"
#include "tests/simulation/cluster/healing_cluster.h"
#include "tests/simulation/store/model/step_run.h"

namespace flotilla::simulation::store {

namespace {

using std::chrono::milliseconds;

std::set<Feature> DrawFeatures(Random& random, const std::set<Feature>& focus) {
  using enum Feature;
  constexpr std::pair<Feature, uint64_t> kPercents[] = {
      {kTtls, 70},         {kRedis, 60},         {kScripts, 45},  {kHttp, 30},
      {kTransactions, 70}, {kSnapshotReads, 50}, {kLeases, 50},   {kWatches, 60},
      {kUsers, 25},        {kBackups, 20},       {kSettings, 25}, {kManyKeys, 10},
      {kScrubbing, 20},    {kCollections, 55},   {kChannels, 35}, {kDatabases, 25}};
  std::set<Feature> features = focus;
  features.insert(kKeys);
  for (const auto& [feature, percent] : kPercents) {
    if (random.Chance(percent, focus.empty() ? 100 : 150)) features.insert(feature);
  }
  return features;
}

// Splits cut at these tags. Each run has other ones, and so other slots.
void DrawKeys(Random& random, StoreOptions& options) {
  std::vector<KeyGroup>& groups = (options.cluster.client.workload = {}).groups;
  for (uint64_t left = random.Between(options.Has(Feature::kTransactions) ? 2 : 1, 4); left > 0;
       --left) {
    groups.push_back({.tag = absl::StrCat(left, random.Below(10))});
    const std::string tag = groups.back().Key("");
    options.slots.push_back({"a/" + tag, "b/" + tag, "c/" + tag, "a/" + tag + "x"});
    for (const std::string& key : options.slots.back()) options.all_keys.push_back(key);
    if (!options.Has(Feature::kCollections)) continue;
    for (const size_t i : {1, 2})
      options.all_keys.push_back(QueueKeyBeside(options.slots.back()[i]));
  }
  const size_t tags = random.Chance(1, 2) ? 1 : groups.size();
  for (uint64_t left = options.Has(Feature::kManyKeys) ? random.Between(70, 140) : 0; left > 0;
       --left) {
    options.crowd.push_back("c/" + groups[left % tags].Key(std::to_string(left)));
    options.all_keys.push_back(options.crowd.back());
  }
  std::ranges::sort(options.all_keys);
}

void DrawClocks(Random& random, StoreOptions& options) {
  ClusterWorldOptions& cluster = options.cluster;
  cluster.nemesis.clock_error_ppm >>= random.Below(10);
  const uint64_t choice = random.Below(10);
  cluster.nemesis.clock = milliseconds(choice < 2 ? random.Between(300, 3'000) : 0);
  // With wall clocks that jump, a long outage would excuse any early expiry.
  if (choice == 1) cluster.node.expiry_outage_max = milliseconds(random.Chance(1, 2) ? 0 : 50);
  if (choice == 2) cluster.node.expiry_outage_max = std::chrono::hours(24 * 30);
  options.has_one_wrong_clock = choice >= 7;
}

void DrawPace(Random& random, ClusterWorldOptions& cluster) {
  cluster.safety_time = milliseconds(random.Between(3'000, 8'000));
  cluster.node.snapshot_bytes_per_second *= 16;
  cluster.server.requests.default_timeout = milliseconds(random.Between(1'000, 4'000));
  if (random.Chance(1, 2)) cluster.split_interval = milliseconds(random.Between(300, 3'000));
  // A commit takes many rounds, so slow machines would leave most runs with few of them.
  if (random.Chance(1, 4)) return;
  for (Duration* delay : {&cluster.links.delay_min, &cluster.links.delay_mean,
                          &cluster.node.round_spacing, &cluster.machine.disk.sync_latency_mean,
                          &cluster.machine.work_delay_mean, &cluster.machine.done_delay_mean})
    *delay /= 8;
  cluster.links.loss /= 8;
}

void DrawSizes(Random& random, StoreOptions& options) {
  node::NodeOptions& node = options.cluster.node;
  node.initial_shards =
      static_cast<uint32_t>(random.Between(options.Has(Feature::kTransactions) ? 2 : 1, 4));
  node.limits = {.max_value_bytes = kModelValueBytesMax};
  if (options.crowd.empty() && random.Chance(1, 2)) {
    node.limits.max_delete_range = random.Between(3, 6);
    node.limits.max_page_rows = random.Between(1, 12);
    node.limits.max_page_bytes = random.Between(1, 1'000);
  }
  // A snapshot scan needs a request for each shard at once, beside those of the watches.
  if (options.Has(Feature::kSnapshotReads)) node.max_pending_requests += 40;
  // Watches keep writing, and a replica keeps its log only within this budget while a backup or a
  // throttled snapshot needs it.
  const bool has_slow_reader = options.Has(Feature::kBackups) || node.snapshot_bytes_per_second > 0;
  if (has_slow_reader && options.Has(Feature::kWatches)) node.log.budget_bytes += 512 << 10;
  // Histories age by session time, of which one entry adds a tenth of this at most.
  if (options.Has(Feature::kWatches)) node.session_limits.idle_expiry = std::chrono::seconds(60);
  if (random.Chance(3, 4))
    node.history_retention =
        milliseconds(random.Between(1'000, kShortRetentionMax / milliseconds(1)));
  if (random.Chance(1, 4)) node.history_bytes = random.Between(200, 5'000);
  // A watch's pages shrink with the memory for answers.
  options.cluster.server.gateway = {};
  if (options.crowd.empty() && random.Chance(1, 3))
    options.cluster.server.gateway.max_unsent_bytes = random.Between(20'000, 60'000);
}

void DrawLockSituations(Random random, StoreOptions& options) {
  using enum Feature;
  if (!options.Has(kTransactions)) return;
  options.ends_lease_among_transactions = random.Chance(1, 2);
  if (options.Has(kScripts) && random.Chance(1, 2)) {
    options.splits_under_locks_of = kScripts;
  } else if (options.slots.size() > 2 && random.Chance(1, 2)) {
    options.splits_under_locks_of = kTransactions;
  } else if (options.Has(kSnapshotReads) && random.Chance(1, 3)) {
    options.splits_under_locks_of = kSnapshotReads;
  } else {
    options.watches_stuck_transaction = options.Has(kWatches) && random.Chance(1, 3);
  }
}

}  // namespace

uint32_t StoreOptions::DrawDatabase(Random& random) const {
  return Has(Feature::kDatabases) && random.Chance(1, 2) ? kSecondDatabase : 0;
}

StoreOptions StoreOptions::Draw(const RunRequest& request, const std::set<Feature>& focus) {
  Random random = SimWorld(request.seed).Stream("store options");
  StoreOptions options{DrawFeatures(random, focus), HealingCluster::DrawOptions(request)};
  ClusterWorldOptions& cluster = options.cluster;
  // The oracle needs two voters in every group (oracle/committed_log.h).
  cluster.nodes = std::max<uint32_t>(cluster.nodes, 3);
  cluster.clients = 1;  // the backup's machine, which partitions cut off too
  cluster.node.split_load = 0;
  if (cluster.membership_interval == Duration::zero() && !cluster.node.balance) cluster.spares = 0;
  DrawKeys(random, options);
  DrawClocks(random, options);
  DrawPace(random, cluster);
  DrawSizes(random, options);
  cluster.DrawSmallBudgets(request.seed);
  cluster.DrawSizeLimits(request.seed);
  cluster.real_leveldb = random.Chance(1, 6);
  // A sector of its MANIFEST must keep its old or its new contents (docs/formats.md).
  if (cluster.real_leveldb) cluster.nemesis.crash.zero = cluster.nemesis.crash.garbage = 0;
  if (options.Has(Feature::kScrubbing)) cluster.DrawScrubbing(random);
  // Watches and leases write while the callers rest.
  const bool can_rest = !options.Has(Feature::kWatches) && !options.Has(Feature::kLeases);
  options.has_lagging_leaders = random.Chance(can_rest ? 3 : 1, 6);
  if (options.has_lagging_leaders) {
    cluster.node.flush_log_entries = random.Between(1, 5);
    cluster.node.compact_log_entries = random.Between(1, 5);
  }
  options.has_cluster_wide_sessions = SimWorld(request.seed).Stream("sessions").Chance(1, 3);
  cluster.node.initial_settings.keep_subscribers =
      options.Has(Feature::kChannels) && SimWorld(request.seed).Stream("subscribers").Chance(1, 2);
  DrawLockSituations(SimWorld(request.seed).Stream("locks"), options);
  return options;
}

}  // namespace flotilla::simulation::store
