#include "tests/simulation/cluster/cluster_world.h"

#include <algorithm>
#include <string>

#include "kv/directory.h"
#include "tests/simulation/cluster/oracle/state_witness.h"
#include "tests/simulation/faults/swarm.h"
#include "tests/simulation/history/history_writer.h"

namespace flotilla::simulation {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// Events between two looks at all nodes.
constexpr uint64_t kInspectEvery = 64;
constexpr Duration kFormLimit = seconds(60);

void DrawSnapshotOptions(Random& random, node::NodeOptions& node) {
  node.snapshot_chunk_bytes = random.Between(64, 4096);
  node.snapshot_window_chunks = random.Between(1, 8);
  node.snapshot_bytes_per_second = 0;
  if (random.Chance(2, 3)) {
    // Often so slow that a snapshot takes longer than an election.
    node.snapshot_bytes_per_second = uint64_t{2048} << random.Below(4);
    node.snapshot_chunk_bytes = random.Between(64, 512);
  }
  node.snapshot_max_sends = random.Between(1, 3);
  node.snapshot_max_receives = random.Between(1, 3);
  node.snapshot_keep = DrawDelay(random, seconds(30));
}

// What clients may ask for, so little that they meet every limit; in most runs.
void DrawLimits(Random& random, kv::Limits& limits) {
  if (random.Chance(1, 4)) return;
  limits.max_key_bytes = random.Between(16, 64);
  limits.max_value_bytes = random.Between(60, 5'000);
  limits.max_operations = random.Between(10, 20);
  limits.max_delete_range = random.Between(1, 5);
  limits.max_page_rows = random.Between(1, 12);
  limits.max_page_bytes = random.Between(1, 3'000);
}

// What sessions hold is forgotten for want of room, and they end although they are in use.
void DrawSessionLimits(Random& random, kv::SessionLimits& limits) {
  if (random.Chance(1, 4)) limits.max_sessions = static_cast<uint32_t>(random.Between(2, 8));
  if (random.Chance(1, 4)) {
    limits.max_results_per_session = static_cast<uint32_t>(random.Between(1, 8));
  }
  if (random.Chance(1, 4)) limits.max_bytes_per_session = random.Between(50, 2'000);
  if (random.Chance(1, 6)) limits.max_bytes = random.Between(500, 20'000);
  if (random.Chance(1, 3)) limits.idle_expiry = milliseconds(random.Between(500, 20'000));
}

// Batches of few records, and queues that are full now and then.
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
  node.round_spacing = DrawDelay(random, milliseconds(5));
  node.flush_log_bytes = random.Between(1'000, 100'000);
  node.flush_log_entries = random.Between(5, 200);
  node.compact_log_entries = random.Between(1, 100);
  node.rest_after = DrawDelay(random, seconds(10));
  node.rest_flush_bytes = random.Between(1, 10'000);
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
  client.machine.executor = {.post_delay_mean = DrawDelay(random, milliseconds(1)),
                             .timer_delay_mean = DrawDelay(random, milliseconds(5))};
  return client;
}

// By so little load, and after so short a time, that it happens in a run.
void DrawLoad(Random& random, ClusterWorldOptions& options) {
  options.node.load_span = milliseconds(random.Between(2'000, 4'000));
  options.node.least_load = random.Between(1, 10);
  options.steady_interval = milliseconds(random.Between(5, 40));
  if (random.Chance(1, 4)) return;
  options.node.split_load = random.Between(1, 20);
  if (options.node.split_bytes > 0) return;
  options.node.max_shards = static_cast<uint32_t>(random.Between(4, 12));
}

// The directory moves and splits by itself.
void DrawBalancer(Random& random, ClusterWorldOptions& options) {
  options.node.balance = true;
  options.node.dead_after = milliseconds(random.Between(1'000, 30'000));
  options.node.gone_after = milliseconds(random.Between(500, 5'000));
  if (random.Chance(1, 2)) options.spares = static_cast<uint32_t>(random.Between(1, 2));
  if (random.Chance(1, 2)) {
    options.duty_interval = milliseconds(random.Between(500, 5'000));
    // Who is to leave needs somebody to leave everything to.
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

// How processes end, and how faults follow upon each other.
void DrawEndings(Random& random, ClusterWorldOptions& options) {
  if (random.Chance(1, 2)) options.nemesis.stop = milliseconds(random.Between(500, 10'000));
  // Short ones leave writes in the air.
  const int64_t longest_mean = random.Chance(1, 2) ? 100 : 10'000;
  options.nemesis.stop_limit_mean = milliseconds(random.Between(10, longest_mean));
  options.chain.whole_nodes = true;
  if (random.Chance(1, 2)) options.chain.interval = milliseconds(random.Between(500, 8'000));
  options.chain.pause_mean = milliseconds(random.Between(2, 500));
  // A replica that an error of another disk stopped is one too many where one may be damaged.
  options.chain.disk_errors = random.Chance(1, 3) && options.atlas.damage == Duration::zero();
  if (random.Chance(1, 3)) options.loss_interval = milliseconds(random.Between(500, 5'000));
}

}  // namespace

bool ClusterWorldOptions::HasDiskFaults() const {
  const bool chained = chain.disk_errors && chain.interval > Duration::zero();
  return chained || nemesis.disk_errors + nemesis.disk_full > Duration::zero();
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
  options.client = DrawClient(random);
  options.client.workload.key_bytes_max = options.node.limits.max_key_bytes;
  options.client.workload.value_bytes_max = options.node.limits.max_value_bytes;
  options.client.workload.operations_max = options.node.limits.max_operations;
  options.client.workload.delete_range_max = options.node.limits.max_delete_range;
  if (random.Chance(1, 2)) {
    // A quarter of it is one answer's, and one may have every key.
    const size_t row_bytes = 50 + options.node.limits.max_value_bytes;
    options.gateway.max_unsent_bytes = 5 * row_bytes * options.client.workload.AllKeys().size();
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
  if (random.Chance(1, 2))
    options.crash_at_line.interval = milliseconds(random.Between(300, 8'000));
  options.crash_at_line.delay_mean = DrawDelay(random, milliseconds(20));
  if (random.Chance(1, 2)) {
    options.cut_at_snapshot.interval = milliseconds(random.Between(100, 1'000));
  }
  options.cut_at_snapshot.delay_mean = milliseconds(random.Between(10, 300));
  options.atlas.beyond = random.Chance(1, 20);
  options.atlas.wipes = random.Chance(1, 2);
  options.atlas.founders = options.nodes;
  if (options.atlas.beyond || random.Chance(1, 3)) {
    options.atlas.damage = milliseconds(random.Between(500, 5'000));
    // A replica that an error of another disk stopped is one too many.
    if (!options.atlas.beyond) options.nemesis.disk_errors = options.nemesis.disk_full = {};
  }
  if (random.Chance(1, 3)) options.split_interval = milliseconds(random.Between(500, 5'000));
  if (random.Chance(1, 3)) DrawBalancer(random, options);
  if (random.Chance(1, 2)) options.any_node_interval = milliseconds(random.Between(20, 2'000));
  if (random.Chance(1, 2)) options.node_scan_interval = milliseconds(random.Between(50, 2'000));
  if (random.Chance(1, 2)) options.repeating_callers = static_cast<uint32_t>(random.Between(1, 3));
  DrawEndings(random, options);
  return options;
}

ClusterWorld::ClusterWorld(uint64_t seed, const ClusterWorldOptions& options, std::FILE* trace)
    : options_(options),
      world_(seed),
      record_(world_, trace),
      network_(world_, options.machines() + options.clients),
      random_(world_.Stream("cluster world")),
      client_random_(world_.Stream("clients")),
      faults_(world_, record_, options.skipped_faults),
      client_surroundings_{.world = world_,
                           .network = network_,
                           .record = record_,
                           .history = history_,
                           .next_process = next_process_,
                           .endpoints = {},
                           .directory = MachineAt} {
  for (NodeIndex node = 0; node < options_.machines(); ++node) {
    client_surroundings_.endpoints.push_back(ClientEndpoint(node));
  }
  host_ = MakeHost();
  network_.SetAllLinks(options_.links);
  nemesis_ = std::make_unique<Nemesis>(
      Nemesis::World{.world = world_,
                     .network = network_,
                     .machines = host_->machines(),
                     .faults = faults_,
                     .record = record_,
                     .restart = [this](NodeIndex n) { Restart(n); },
                     .leaders = [this] { return Leaders(); },
                     .stop = [this](NodeIndex n, Duration limit) { StopUnderLoad(n, limit); }},
      options_.nemesis);
  atlas_ = std::make_unique<FaultAtlas>(
      FaultAtlas::World{.world = world_,
                        .machines = host_->machines(),
                        .nemesis = *nemesis_,
                        .faults = faults_,
                        .record = record_,
                        .can_spare = [this](NodeIndex machine) { return CanSpare({machine}); },
                        .on_wipe = [this](NodeIndex machine) { host_->OnDiskLost(machine); }},
      options_.atlas);
  crash_at_line_ = std::make_unique<CrashAtLine>(CrashAtLine::World{.world = world_,
                                                                    .machines = host_->machines(),
                                                                    .nemesis = *nemesis_,
                                                                    .faults = faults_,
                                                                    .record = record_},
                                                 options_.crash_at_line);
  cut_at_snapshot_ =
      std::make_unique<CutAtSnapshot>(CutAtSnapshot::World{.world = world_,
                                                           .network = network_,
                                                           .machines = options_.machines(),
                                                           .faults = faults_,
                                                           .record = record_},
                                      options_.cut_at_snapshot);
  chain_ = std::make_unique<FaultChain>(
      FaultChain::World{.world = world_,
                        .network = network_,
                        .machines = host_->machines(),
                        .nemesis = *nemesis_,
                        .faults = faults_,
                        .record = record_,
                        .restart = [this](NodeIndex n) { Restart(n); }},
      options_.chain);
  promptness_ = std::make_unique<Promptness>(world_, *host_, options_.client.workload.AllKeys(),
                                             [this] { return core_; });
  faults_.Add("loss", options_.loss_interval, [this](Random& random) { LoseSomeMachine(random); });
  faults_.Add("client", options_.client_fault_interval,
              [this](Random& random) { DisturbClient(random); });
}

std::unique_ptr<ClusterHost> ClusterWorld::MakeHost() {
  return std::make_unique<ClusterHost>(
      world_, network_, record_,
      ClusterHostOptions{.founders = options_.nodes,
                         .spares = options_.spares,
                         .machine = options_.machine,
                         .node = options_.node,
                         .engine = options_.engine,
                         .gateway = options_.gateway},
      ClusterHost::Events{
          .died =
              [this](NodeIndex node) {
                nemesis_->OnDeath(node);
                if (chain_ != nullptr) chain_->OnDeath(node);
                if (promptness_ != nullptr) promptness_->OnDeath(node);
                StartAgainInCore(node);
              },
          .stopped = [this](NodeIndex node, const absl::Status& why) { OnFatal(node, why); },
          .logged = [this](NodeIndex node, std::string_view event) { OnLogged(node, event); },
          .newest =
              [this](ShardId shard, const auto& batch, const auto& state) {
                for (HistoryCall& seen : WitnessesOf(shard, batch, state, world_.now())) {
                  history_.AddWitness(std::move(seen));
                }
              }});
}

ClusterWorld::~ClusterWorld() {
  nemesis_->Stop();
  safety_phase_ = false;
  clients_.clear();
  host_.reset();
}

// A node that cannot keep its promises stops; its machine is started again later.
void ClusterWorld::OnFatal(NodeIndex node, const absl::Status& why) {
  SimMachine& machine = host_->machine(node);
  if (record_.tracing()) {
    record_.Trace("node " + std::to_string(node) + " stops itself: " + why.ToString());
  }
  record_.Mark("cluster.fatal");
  if (!changes_.empty()) NoteChange("a node stopped itself");
  if (!HasBadDisk(node)) {
    record_.Fail("node " + std::to_string(node) + " stopped itself: " + why.ToString());
  }
  world_.AtEndOfEvent([this, node, life = machine.life()] {
    // Mostly only the process goes, and what it wrote last is still in the page cache.
    if (host_->machine(node).life() == life) nemesis_->Crash(node, random_.Chance(1, 4));
  });
}

// With less a node takes no snapshot.
bool ClusterWorld::HasFullDisk(NodeIndex node) const {
  const absl::StatusOr<uint64_t> free = host_->machine(node).disk().FreeBytes("/");
  return free.ok() && *free < node::NodeOptions().disk_reserve_bytes / 2;
}

void ClusterWorld::OnLogged(NodeIndex node, std::string_view event) {
  // A disk that reports its errors loses nothing that was acknowledged.
  if (event == "log_group_suspect" && !atlas_->damaged(node)) {
    record_.Fail("persistence: node " + std::to_string(node) +
                 " lacks records that it has acknowledged");
  }
  if (event == "replica_repair_step") repaired_ = true;
  // What was damaged before may come to light at any time.
  if (event == "replica_failed" && !changes_.empty()) NoteChange("a replica failed");
  if (event == "step_begun") record_.Mark("cluster.step_begun");
  if (event == "operation_resumed") record_.Mark("cluster.operation_resumed");
  if (event == "node_forgotten") record_.Mark("cluster.node_forgotten");
  // A damaged or a full disk apart, what arrives is what was sent: one snapshot, from its beginning
  // to its end.
  if (event == "snapshot_receive_failed" && options_.atlas.damage == Duration::zero() &&
      !HasBadDisk(node) && !HasFullDisk(node)) {
    record_.Fail("snapshot: node " + std::to_string(node) + " received what it cannot use");
  }
  if (crash_at_line_ != nullptr) crash_at_line_->OnLine(node, event);
  if (cut_at_snapshot_ != nullptr) cut_at_snapshot_->OnLine(node, event);
  if (chain_ != nullptr) chain_->OnLine(node, event);
}

void ClusterWorld::After(Duration delay, std::function<void()> task) {
  world_.After(delay, EventKind::kWorld, kWorldNode, std::move(task));
}

ShardId ClusterWorld::ShardOf(const std::string& key) const {
  const sharding::Slot slot = sharding::SlotOf(key);
  for (const sharding::ShardDescriptor& shard : shards_) {
    if (shard.arc.Contains(slot)) return shard.shard;
  }
  return ShardId();
}

std::vector<ShardId> ClusterWorld::Groups() const {
  std::vector<ShardId> groups{kv::kDirectoryShard};
  for (const sharding::ShardDescriptor& shard : shards_) groups.push_back(shard.shard);
  return groups;
}

void ClusterWorld::FormCluster() {
  for (NodeIndex node = 0; node < options_.machines(); ++node) {
    // Not all at once; the late ones find the others asking.
    After(random_.Exponential(milliseconds(200)), [this, node] {
      if (!host_->machine(node).running()) host_->Start(node);
    });
  }
  while (!record_.failed() && shards_.empty()) {
    if (world_.now() > kFormLimit) return record_.Fail("liveness: no cluster is formed");
    RunUntil(world_.now() + milliseconds(100));
    shards_ = host_->Shards();
  }
}

RunResult ClusterWorld::Run() {
  FormCluster();
  if (!record_.failed()) {
    StartClients();
    StartCallers();
    faults_.Start();
    EachTime(options_.transfer_interval, [this] { OneTransfer(); });
    EachTime(options_.membership_interval, [this] { ChangeSomeMembership(); });
    EachTime(options_.any_replica_interval, [this] { AskAnyReplica(); });
    EachTime(options_.any_node_interval, [this] { AskAnyNode(); });
    EachTime(options_.node_scan_interval, [this] { ScanAtAnyNode(); });
    EachTime(options_.slow_reader_interval, [this] { ReadSlowly(); });
    EachTime(options_.split_interval, [this] { SplitSomeShard(); });
    EachTime(options_.duty_interval, [this] { ChangeSomeDuty(); });
    EachTime(options_.cancel_interval, [this] { CancelSomeOperation(); });
    EachTime(options_.ask_interval, [this] { AskForSomeOperation(); });
    RunUntil(world_.now() + options_.safety_time);
  }
  safety_phase_ = false;
  for (const auto& caller : callers_) caller->Stop();
  nemesis_->Stop();
  if (!record_.failed()) HealCore();
  if (options_.atlas.beyond) {
    AwaitHaltOrRecovery();
  } else if (LoseMinority() && AwaitFinalCalls() && AwaitConvergence() && RestartInTurn() &&
             OutliveMore() && CarryOutOperations() && AwaitShortLogs() && AwaitStandstill() &&
             AwaitOperations() && AwaitFinalReads() && AwaitTidiness()) {
    asks_steadily_ = false;
    CheckArcs();
    CompareStates();
  }
  if (!record_.failed()) JudgePromptness();
  for (const auto& client : clients_) client->Abandon();
  GiveUpUnanswered();
  if (!record_.failed()) JudgeHistory();
  return Result();
}

RunResult ClusterWorld::Result() const {
  return {.seed = world_.seed(),
          .failure = record_.failure(),
          .hash = world_.hash(),
          .events = world_.events(),
          .faults = faults_.count(),
          .virtual_time = world_.now(),
          .ops = history_.calls().size(),
          .acked = Acknowledged(),
          .marks = record_.marks()};
}

void ClusterWorld::EachTime(Duration interval, std::function<void()> act) {
  if (interval == Duration::zero()) return;
  After(random_.Exponential(interval), [this, interval, act = std::move(act)] {
    if (!safety_phase_) return;
    act();
    EachTime(interval, act);
  });
}

std::vector<NodeIndex> ClusterWorld::Leaders() const {
  std::set<NodeIndex> leaders;
  for (const ShardId group : Groups()) {
    if (const auto leader = host_->LeaderOf(group)) leaders.insert(*leader);
  }
  return {leaders.begin(), leaders.end()};
}

void ClusterWorld::OneTransfer() {
  const ShardId shard = random_.Pick(Groups());
  const NodeId target(random_.Between(1, options_.machines()));
  for (NodeIndex node = 0; node < host_->size(); ++node) {
    if (host_->node(node) == nullptr) continue;
    host_->node(node)->TransferLeadership(shard, target, [this](const absl::Status& status) {
      if (status.ok()) record_.Mark("cluster.transferred");
    });
  }
}

void ClusterWorld::RunUntil(Duration time) {
  world_.At(time, EventKind::kWorld, kWorldNode, [] {});
  while (!record_.failed() && world_.now() < time && world_.Step()) {
    if (world_.events() % kInspectEvery == 0) Inspect();
  }
}

RunResult RunClusterWorld(const RunRequest& request) {
  Random random = SimWorld(request.seed).Stream("options");
  ClusterWorldOptions options = ClusterWorldOptions::Draw(random);
  options.skipped_faults = request.skipped_faults;
  ClusterWorld world(request.seed, options, request.trace);
  RunResult result = world.Run();
  if (request.history != nullptr) {
    WriteHistory(world.history(),
                 {.seed = request.seed, .value_bytes_max = options.node.limits.max_value_bytes},
                 request.history);
  }
  return result;
}

}  // namespace flotilla::simulation
