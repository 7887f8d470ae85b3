#include "tests/simulation/cluster/world/cluster_world_options.h"

#include <algorithm>
#include <type_traits>

#include "tests/simulation/faults/swarm.h"

namespace flotilla::simulation {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

void DrawSnapshotOptions(Random& random, node::NodeOptions& node) {
  node.snapshot_chunk_bytes = random.Between(64, 4096);
  node.snapshot_window_chunks = random.Between(1, 8);
  node.snapshot_bytes_per_second = 0;
  if (random.Chance(2, 3)) {
    // At these rates a snapshot often takes longer than an election.
    node.snapshot_bytes_per_second = uint64_t{2048} << random.Below(4);
    node.snapshot_chunk_bytes = random.Between(64, 512);
  }
  node.snapshot_max_sends = random.Between(1, 3);
  node.snapshot_max_receives = random.Between(1, 3);
  node.snapshot_keep = DrawDelay(random, seconds(30));
}

// Most runs have limits so low that clients meet each of them.
void DrawLimits(Random& random, kv::Limits& limits) {
  if (random.Chance(1, 4)) return;
  limits.max_key_bytes = random.Between(16, 64);
  limits.max_value_bytes = random.Between(60, 5'000);
  limits.max_operations = random.Between(10, 20);
  limits.max_delete_range = random.Between(1, 5);
  limits.max_page_rows = random.Between(1, 12);
  limits.max_page_bytes = random.Between(1, 3'000);
}

// Low limits make shards forget results and end sessions that are still in use.
void DrawSessionLimits(Random& random, kv::SessionLimits& limits) {
  if (random.Chance(1, 4)) limits.max_sessions = static_cast<uint32_t>(random.Between(2, 8));
  if (random.Chance(1, 4)) {
    limits.max_results_per_session = static_cast<uint32_t>(random.Between(1, 8));
  }
  if (random.Chance(1, 4)) limits.max_bytes_per_session = random.Between(50, 2'000);
  if (random.Chance(1, 6)) limits.max_bytes = random.Between(500, 20'000);
  if (random.Chance(1, 3)) limits.idle_expiry = milliseconds(random.Between(500, 20'000));
}

// Batches hold few records, and queues are sometimes full.
void DrawQueues(Random& random, node::NodeOptions& node) {
  node.log.max_batch_bytes = random.Between(200, 20'000);
  node.log.max_queued_bytes = random.Between(2'000, 100'000);
  node.log.round_spacing = DrawDelay(random, milliseconds(5));
  node.max_pending_requests = random.Between(10, 100);
  node.max_pending_bytes = random.Between(20'000, 200'000);
}

node::NodeOptions DrawNodeOptions(Random& random) {
  node::NodeOptions node;
  if (random.Chance(1, 2)) node.initial_shards = static_cast<uint32_t>(random.Between(2, 4));
  node.raft = DrawRaftOptions(random);
  node.tick = milliseconds(random.Between(20, 60));
  node.log.segment_bytes = random.Between(4, 64) * 4096;
  node.log.budget_bytes = node.log.segment_bytes * random.Between(4, 20);
  node.log.marker_delay = milliseconds(random.Between(1, 50));
  if (random.Chance(1, 2)) DrawQueues(random, node);
  node.max_entry_bytes = random.Between(100, 10'000);
  node.round_spacing = DrawDelay(random, milliseconds(10));
  node.in_place_bytes = random.Pick<size_t>({0, 200, node.in_place_bytes});
  if (random.Chance(1, 4)) node.memtable_budget_bytes = 8 << 10;
  node.gather_for = DrawDelay(random, node.gather_for);
  node.flush_log_bytes = random.Between(1'000, 100'000);
  node.flush_log_entries = random.Between(5, 200);
  node.compact_log_entries = random.Between(1, 100);
  node.rest_after = DrawDelay(random, seconds(10));
  node.rest_flush_bytes = random.Between(1, 10'000);
  node.reclaim_interval = 20 * node.tick;
  node.reclaim_slack_bytes = 500 + node.rest_flush_bytes / 4;
  DrawSnapshotOptions(random, node);
  DrawLimits(random, node.limits);
  DrawSessionLimits(random, node.session_limits);
  if (random.Chance(1, 3)) {
    node.child_draft_bytes = random.Chance(1, 2) ? 0 : random.Between(1, 1'000);
  }
  return node;
}

SimDiskOptions DrawDisk(Random& random) {
  SimDiskOptions disk;
  disk.read_latency_mean = DrawDelay(random, milliseconds(2));
  disk.write_latency_mean = DrawDelay(random, milliseconds(2));
  disk.sync_latency_mean = DrawDelay(random, milliseconds(20));
  if (random.Chance(1, 4)) {
    disk.stall = static_cast<uint32_t>(random.Below(2'000));
    disk.stall_mean = milliseconds(random.Between(100, 3'000));
  }
  return disk;
}

client::CoreOptions DrawCore(Random& random) {
  client::CoreOptions core;
  core.silence_limit = milliseconds(random.Between(100, 1'000));
  core.backoff.max = milliseconds(random.Between(20, 1'000));
  core.session_timeout = milliseconds(random.Between(500, 5'000));
  core.link.try_timeout = milliseconds(random.Between(500, 3'000));
  core.link.backoff = core.backoff;
  if (random.Chance(1, 2)) {
    core.link.max_batch_operations = random.Between(1, 4);
    core.link.max_unanswered = random.Between(1, 8);
    core.sessions.window = random.Between(1, 4);
    core.sessions.idle_limit = milliseconds(random.Between(100, 5'000));
  }
  return core;
}

SimClientOptions DrawClient(Random& random) {
  SimClientOptions client;
  client.workload = WorkloadOptions::Draw(random);
  client.workers = static_cast<uint32_t>(random.Between(1, 4));
  client.core = DrawCore(random);
  // The deadline then passes just after the client has abandoned a slow try.
  if (Random late(client.workload.timeout.count()); late.Chance(1, 3))
    client.workload.timeout = 4 * client.core.silence_limit + milliseconds(late.Below(20));
  client.machine.executor = {.post_delay_mean = DrawDelay(random, milliseconds(1)),
                             .timer_delay_mean = DrawDelay(random, milliseconds(5))};
  return client;
}

// The thresholds are low enough for the balancer to act on load within one run.
void DrawLoad(Random& random, ClusterWorldOptions& options) {
  options.node.load_span = milliseconds(random.Between(2'000, 4'000));
  options.node.least_load = random.Between(1, 10);
  options.steady_interval = milliseconds(random.Between(5, 40));
  if (random.Chance(1, 4)) return;
  options.node.split_load = random.Between(1, 20);
  if (options.node.split_bytes > 0) return;
  options.node.max_shards = static_cast<uint32_t>(random.Between(4, 12));
}

// The metadata shard moves and splits by itself.
void DrawBalancer(Random& random, ClusterWorldOptions& options) {
  options.node.balance = true;
  options.node.dead_after = milliseconds(random.Between(1'000, 30'000));
  options.node.gone_after = milliseconds(random.Between(500, 5'000));
  if (random.Chance(1, 2)) options.spares = static_cast<uint32_t>(random.Between(1, 2));
  if (random.Chance(1, 2)) {
    options.duty_interval = milliseconds(random.Between(500, 5'000));
    // A node that leaves needs another node to take its replicas.
    options.spares = std::max<uint32_t>(options.spares, 1);
  }
  if (random.Chance(1, 2)) {
    options.node.split_bytes = random.Between(50, 2'000);
    options.node.max_shards = static_cast<uint32_t>(random.Between(4, 12));
  }
  if (random.Chance(1, 2)) options.cancel_interval = milliseconds(random.Between(200, 5'000));
  if (random.Chance(1, 2)) options.ask_interval = milliseconds(random.Between(100, 2'000));
  if (random.Chance(2, 3)) DrawLoad(random, options);
}

// Draws how processes end and how faults follow each other.
void DrawEndings(Random& random, ClusterWorldOptions& options) {
  if (random.Chance(1, 2)) options.nemesis.stop = milliseconds(random.Between(500, 10'000));
  // A short limit ends the process while writes are still in flight.
  const int64_t longest_mean = random.Chance(1, 2) ? 100 : 10'000;
  options.nemesis.stop_limit_mean = milliseconds(random.Between(10, longest_mean));
  options.chain.whole_nodes = true;
  if (random.Chance(1, 2)) options.chain.interval = milliseconds(random.Between(500, 8'000));
  options.chain.pause_mean = milliseconds(random.Between(2, 500));
  // A group could lose its majority if one replica were damaged and a disk error stopped another.
  options.chain.disk_errors = random.Chance(1, 3) && options.atlas.damage == Duration::zero();
  if (random.Chance(1, 3)) options.loss_interval = milliseconds(random.Between(500, 5'000));
}

// Draws what makes rare timings of the log, of sends and of shard maps common.
void DrawRareTimings(Random& random, ClusterWorldOptions& options) {
  if (random.Chance(1, 3)) {
    options.refused_sends_interval = milliseconds(random.Between(300, 3'000));
    options.refused_sends_mean = milliseconds(random.Between(100, 1'500));
  }
  if (random.Chance(1, 3)) {
    options.slow_log_read_interval = milliseconds(random.Between(300, 2'000));
    // A log rewrites its groups only while it is beyond its budget.
    options.node.log.segment_bytes = random.Between(4, 12) * 4096;
    options.node.log.budget_bytes = 4 * options.node.log.segment_bytes;
  }
  if (random.Chance(1, 4)) {
    options.stop_amid_write_interval = milliseconds(random.Between(1'000, 6'000));
  }
  options.has_idle_client = options.split_interval > Duration::zero() || options.node.balance;
  if (options.has_idle_client) ++options.clients;
}

}  // namespace

bool ClusterWorldOptions::HasDiskFaults() const {
  const bool chained = chain.disk_errors && chain.interval > Duration::zero();
  return chained || nemesis.disk_errors + nemesis.disk_full > Duration::zero();
}

void ClusterWorldOptions::DrawScrubbing(Random& random) {
  node.scrub_interval = milliseconds(random.Between(500, 5'000));
  node.scrub_page_bytes = static_cast<uint32_t>(random.Between(500, 20'000));
}

void ClusterWorldOptions::DrawSettings(Random& random) {
  if (!node.balance || random.Chance(1, 2)) return;
  settings_interval = milliseconds(random.Between(300, 5'000));
  node.initial_settings = sharding::SettingsOfNewCluster(node.initial_shards, nodes);
  node.max_shards = std::min<uint32_t>(node.max_shards, 12);
}

void ClusterWorldOptions::DrawSmallBudgets(uint64_t seed) {
  Random random = SimWorld(seed).Stream("small budgets");
  const uint64_t quarters = random.Below(4);
  const auto lower = [&]<typename T>(T& option, std::type_identity_t<T> floor) {
    const T small = floor * (1 << random.Below(5));
    if (random.Chance(quarters, 4)) option = std::min(option, small);
  };
  lower(node.gather_bytes, 64);
  lower(node.entry_cache_budget_bytes, 256);
  lower(node.unapplied_budget_bytes, 4096);
  uint64_t min_free_bytes = node.space.writes;
  lower(min_free_bytes, 64 << 10);
  node.space = node::SpaceLimits(min_free_bytes);
  lower(node.scrub_bytes_per_second, 64 << 10);
  lower(node.raft.max_waiting_reads, 4);
  lower(node.raft.max_voter_lag, 8);
  lower(server.gateway.slow_request, milliseconds(10));
  lower(client.core.map_poll.max, milliseconds(20));
  lower(client.core.map_hedge_delay, milliseconds(10));
  lower(client.core.link.max_batch_bytes, 64);
  lower(client.core.link.stalled_after, milliseconds(20));
  lower(client.core.link.longest_wait, milliseconds(100));
  lower(client.core.link.quiet_after, milliseconds(20));
}

void ClusterWorldOptions::DrawSizeLimits(uint64_t seed) {
  Random random = SimWorld(seed).Stream("size limits");
  if (random.Chance(1, 6)) nemesis.size_limit = milliseconds(random.Between(500, 5'000));
}

ClusterWorldOptions ClusterWorldOptions::Draw(Random& random) {
  ClusterWorldOptions options;
  options.nodes = static_cast<uint32_t>(random.Chance(1, 8) ? random.Between(1, 5) : 3);
  options.clients = static_cast<uint32_t>(random.Between(1, 6));
  options.links = DrawLinks(random);
  options.nemesis = NemesisOptions::Draw(random);
  if (random.Chance(1, 4)) options.nemesis.disk_errors = milliseconds(random.Between(500, 15'000));
  if (random.Chance(1, 6)) options.nemesis.disk_full = milliseconds(random.Between(500, 15'000));
  options.machine = {.disk = DrawDisk(random),
                     .executor = {.post_delay_mean = DrawDelay(random, milliseconds(1)),
                                  .timer_delay_mean = DrawDelay(random, milliseconds(5))},
                     .work_delay_mean = DrawDelay(random, milliseconds(5)),
                     .done_delay_mean = DrawDelay(random, milliseconds(5))};
  options.node = DrawNodeOptions(random);
  options.engine = {.flush_one_in_writes = static_cast<uint32_t>(random.Between(1, 64)),
                    .flush_delay_mean = DrawDelay(random, milliseconds(200)),
                    .report_delay_mean = DrawDelay(random, milliseconds(100))};
  if (random.Chance(1, 2)) {
    options.engine.fail_one_in_flushes = static_cast<uint32_t>(random.Between(10, 200));
  }
  options.engine.puts_off_reclaims = true;
  options.client = DrawClient(random);
  options.client.workload.key_bytes_max = options.node.limits.max_key_bytes;
  options.client.workload.value_bytes_max = options.node.limits.max_value_bytes;
  options.client.workload.operations_max = options.node.limits.max_operations;
  options.client.workload.delete_range_max = options.node.limits.max_delete_range;
  if (random.Chance(1, 2)) {
    // One answer may take a quarter of this limit, and one answer may hold every key.
    const size_t keys = options.client.workload.AllKeys().size();
    options.server.gateway.max_unsent_bytes = 5 * keys * (50 + options.node.limits.max_value_bytes);
  }
  options.client_links = DrawLinks(random);
  if (random.Chance(1, 2)) options.client_clock_error_ppm = random.Between(1, 100'000);
  if (random.Chance(2, 3)) {
    options.client_fault_interval = milliseconds(random.Between(200, 5'000));
    options.client_fault_mean = milliseconds(random.Between(50, 4'000));
  }
  if (random.Chance(1, 2)) options.transfer_interval = milliseconds(random.Between(200, 5'000));
  if (random.Chance(1, 2)) options.slow_reader_interval = milliseconds(random.Between(200, 4'000));
  if (random.Chance(2, 3)) options.any_replica_interval = milliseconds(random.Between(10, 300));
  options.safety_time = seconds(random.Between(5, 30));
  if (random.Chance(1, 3)) {
    options.spares = static_cast<uint32_t>(random.Between(1, 2));
    options.membership_interval = milliseconds(random.Between(100, 3'000));
  }
  if (random.Chance(1, 2)) {
    options.crash_at_line.interval = milliseconds(random.Between(300, 8'000));
  }
  options.crash_at_line.delay_mean = DrawDelay(random, milliseconds(20));
  if (random.Chance(1, 2)) {
    options.cut_at_snapshot.interval = milliseconds(random.Between(100, 1'000));
  }
  options.cut_at_snapshot.delay_mean = milliseconds(random.Between(10, 300));
  options.atlas.beyond = random.Chance(1, 20);
  options.atlas.wipes = random.Chance(1, 2);
  options.atlas.initial_nodes = options.nodes;
  if (options.atlas.beyond || random.Chance(1, 3)) {
    options.atlas.damage = milliseconds(random.Between(500, 5'000));
    // A group could lose its majority if one replica were damaged and a disk error stopped another.
    if (!options.atlas.beyond) options.nemesis.disk_errors = options.nemesis.disk_full = {};
  }
  if (random.Chance(1, 3)) options.split_interval = milliseconds(random.Between(500, 5'000));
  if (random.Chance(1, 3)) DrawBalancer(random, options);
  if (random.Chance(1, 2)) options.any_node_interval = milliseconds(random.Between(20, 2'000));
  if (random.Chance(1, 2)) options.node_scan_interval = milliseconds(random.Between(50, 2'000));
  if (random.Chance(1, 2)) options.repeating_callers = static_cast<uint32_t>(random.Between(1, 3));
  DrawEndings(random, options);
  DrawRareTimings(random, options);
  return options;
}

}  // namespace flotilla::simulation
