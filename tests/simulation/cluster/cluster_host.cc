#include "tests/simulation/cluster/cluster_host.h"

#include <charconv>
#include <initializer_list>
#include <sstream>
#include <string_view>
#include <utility>
#include <variant>

#include "kv/metadata/metadata.h"
#include "storage/disks/reserved_disk.h"
#include "tests/simulation/cluster/oracle/watched_transport.h"

namespace flotilla::simulation {

namespace {

class SequencePool final : public BackgroundPool {
 public:
  explicit SequencePool(SimMachine& machine)
      : sequence_(machine.sequences().NewSequence(SequenceSource::Use::kBulk, machine.executor())) {
  }
  void Run(Task job) override {
    sequence_->Run(std::move(job), [] {});
  }
  void Sleep(Duration) override {}
  void Settle() override {}

 private:
  const std::unique_ptr<Sequence> sequence_;
};

std::string PeerAddress(NodeIndex node) { return "n" + std::to_string(node) + ":6171"; }

}  // namespace

std::string ClientEndpoint(NodeIndex node) { return "n" + std::to_string(node) + ":6170"; }

std::optional<NodeIndex> MachineAt(const std::string& address) {
  NodeIndex node = 0;
  if (address.empty() || address[0] != 'n') return std::nullopt;
  const char* begin = address.data() + 1;
  if (std::from_chars(begin, address.data() + address.size(), node).ec != std::errc()) {
    return std::nullopt;
  }
  return node;
}

// What nodes log are situations that a sweep has seen, and lines of the trace.
class ClusterHost::MarkingLogger : public Logger {
 public:
  using Logged = std::function<void(std::string_view event, std::initializer_list<LogField>)>;

  MarkingLogger(RunRecord& record, NodeIndex node, Logged logged)
      : record_(record), node_(node), logged_(std::move(logged)) {}
  bool Enabled(LogLevel level) const override {
    return record_.tracing() || level >= LogLevel::kInfo;
  }
  void Write(LogLevel, std::string_view event, std::initializer_list<LogField> fields) override {
    record_.Mark("log." + std::string(event));
    for (const LogField& field : fields) {
      if (field.name != "cause" && field.name != "made_of") continue;
      std::ostringstream mark;
      mark << "log." << event << (field.name == "cause" ? " for " : " made of ");
      std::visit([&mark](const auto& value) { mark << value; }, field.value);
      record_.Mark(mark.str());
    }
    logged_(event, fields);
    if (!record_.tracing()) return;
    std::ostringstream os;
    os << "node " << node_ << ": " << event;
    for (const LogField& field : fields) {
      os << ' ' << field.name << '=';
      std::visit([&os](const auto& value) { os << value; }, field.value);
    }
    record_.Trace(os.str());
  }

 private:
  RunRecord& record_;
  const NodeIndex node_;
  const Logged logged_;
};

ClusterHost::ClusterHost(SimWorld& world, SimNetwork& network, RunRecord& record,
                         ClusterHostOptions options, Events events)
    : options_(std::move(options)),
      events_(std::move(events)),
      world_(world),
      network_(network),
      record_(record),
      oracle_(
          world,
          [this](NodeId node, ShardId shard) -> std::optional<raft::RaftStatus> {
            const auto replica = ReplicaOf(MachineOf(node), shard);
            return replica.has_value() ? std::optional(replica->raft) : std::nullopt;
          },
          record),
      machines_(MakeMachines(world, network, options_.machines(), options_.machine)),
      processes_(options_.machines()) {
  oracle_.WatchNewest([this](ShardId shard, const auto& batch, const auto& state) {
    events_.newest(shard, batch, state);
    if (options_.judges_operators) operator_judge_.OnNewest(shard, state);
  });
  if (options_.logs_may_fork) oracle_.AllowDifferentStates();
  oracle_.WatchOrders(
      [this](NodeIndex machine, const node::ShardOrder& order) { JudgeOrder(machine, order); });
}

// Machines end their processes, which processes_ must outlive.
ClusterHost::~ClusterHost() { machines_.clear(); }

node::NodeOptions ClusterHost::OptionsOf(NodeIndex node) const {
  node::NodeOptions options = options_.node;
  options.node = NodeOf(node);
  options.data_dir = "/data";
  options.initial_nodes = options_.initial_nodes;
  for (NodeIndex peer = 0; peer < options_.initial_nodes; ++peer) {
    options.join.push_back(PeerAddress(peer));
  }
  options.advertise_peer = PeerAddress(node);
  options.advertise_client = ClientEndpoint(node);
  return options;
}

// Who orders a change has it written down, and not that it is over.
void ClusterHost::JudgeOrder(NodeIndex sender, const node::ShardOrder& order) {
  const node::Node* const leader = node(sender);
  if (leader == nullptr || std::holds_alternative<node::HandOver>(order.what)) return;
  const auto operations = leader->Operations();
  if (!operations.ok()) return;  // it has just been deposed
  const bool recorded = std::any_of(operations->begin(), operations->end(), [&](const auto& each) {
    return ShardOf(each.record.step) == order.shard && !each.record.has_ended();
  });
  if (recorded) return record_.Mark("cluster.order_recorded");
  record_.Fail("node " + ToString(NodeOf(sender)) + " has shard " + ToString(order.shard) +
               " changed, and the directory has no record of it");
}

void ClusterHost::Start(NodeIndex node) {
  SimMachine& machine = *machines_[node];
  Process& process = processes_[node];
  machine.Start([this, node] { OnDeath(node); });
  process.logger = std::make_unique<MarkingLogger>(
      record_, node, [this, node](std::string_view event, auto fields) {
        // A replica whose disk cannot read a table counts as damaged.
        if (event == "replica_diverged" && !events_.damage_rows &&
            !(options_.real_leveldb && record_.marks().contains("log.scrub_read_failed"))) {
          record_.Fail("scrub: node " + std::to_string(node) + " says that replicas differ");
        }
        // A scrub may keep a replica whose rows were changed, but not because of its log.
        const bool is_alarm = event == "replica_contradicted" || event == "shard_map_corrected" ||
                              (event == "replica_kept" && !events_.damage_rows);
        if (is_alarm && !options_.logs_may_fork) {
          record_.Fail("node " + std::to_string(node) + " logs " + std::string(event) +
                       " although no disk has gone back in time");
        }
        if (event == "replica_removed" && !options_.logs_may_fork) {
          operator_judge_.OnRemoved(ShardId(std::get<uint64_t>(fields.begin()[0].value)),
                                    ReplicaId(std::get<uint64_t>(fields.begin()[1].value)));
        }
        events_.logged(node, event);
        events_.logged_fields(node, event, fields);
      });
  const auto on_fatal = [this, node](const absl::Status& why) { events_.stopped(node, why); };
  process.transport = std::make_unique<SimTransport>(network_, node, machine.clock(),
                                                     machine.executor(), MachineAt);
  process.watched_transport =
      std::make_unique<WatchedTransport>(*process.transport, [this, node](std::string_view bytes) {
        if (options_.checks_messages) oracle_.OnSent(node, bytes);
        events_.sent(node, bytes);
      });
  if (options_.has_reserve) {
    process.reserved_disk = std::make_unique<storage::ReservedDisk>(machine.disk(), "/data/RESERVE",
                                                                    options_.node.space.reserve);
  }
  const storage::MapEngineWorld ports{.disk = DiskOf(node),
                                      .clock = &machine.clock(),
                                      .executor = &machine.executor(),
                                      .on_fatal = on_fatal,
                                      .healed = &engines_healed_};
  process.engines = oracle_.Watch(
      node, options_.real_leveldb ? NewSimLevelDB(world_, ports, options_.scaled_leveldb)
                                  : std::make_unique<storage::MapEngineSource>(
                                        options_.engine, ports, machine.ProcessRandom().Split()));
  node::NodeOptions options = OptionsOf(node);
  events_.starting(node, options);
  if (events_.damage_rows) process.damaged_engines = events_.damage_rows(node, *process.engines);
  if (const absl::Status started = StartCore(node, options); !started.ok()) {
    return events_.stopped(node, started);
  }
  process.server = SimServer::Create(world_, machine, *process.core);
  OpenFrontDoor(node);
  events_.started(node);
}

Disk& ClusterHost::DiskOf(NodeIndex node) const {
  if (options_.has_reserve) return *processes_[node].reserved_disk;
  return machines_[node]->disk();
}

absl::Status ClusterHost::StartCore(NodeIndex node, const node::NodeOptions& options) {
  SimMachine& machine = *machines_[node];
  Process& process = processes_[node];
  process.metrics = std::make_unique<MetricsRegistry>();
  process.pool = std::make_unique<SequencePool>(machine);
  const auto random = std::make_shared<Random>(machine.ProcessRandom());
  const auto random_bytes = [random](size_t count) {
    std::string bytes(count, '\0');
    for (char& byte : bytes) byte = static_cast<char>(random->Next());
    return bytes;
  };
  const auto watch = [this, &process](std::unique_ptr<node::Node> started) {
    auto watched = std::make_unique<WatchedNode>(
        std::move(started), record_, options_.judges_operators ? &operator_judge_ : nullptr);
    process.node = watched.get();
    return watched;
  };
  server::CoreOptions of_core = options_.server;
  // Real CPU time must not decide anything. The limit on instructions still ends every script.
  of_core.script_limits.cpu_time = std::chrono::hours(24);
  process.core = std::make_unique<server::ServerCore>(
      of_core,
      server::ServerCore::Environment{
          .clock = machine.clock(),
          .executor = machine.executor(),
          .sequences = machine.sequences(),
          .disk = DiskOf(node),
          .engines = events_.damage_rows ? *process.damaged_engines : *process.engines,
          .transport = *process.watched_transport,
          .logger = *process.logger,
          .metrics = *process.metrics,
          .on_fatal = [this, node](const absl::Status& why) { events_.stopped(node, why); },
          .audit = audit_,
          .names = names_,
          .access_work = *process.pool,
          .backup_work = *process.pool,
          .draw_seed = [random] { return random->Next(); },
          .secrets = {.random = random_bytes, .hash_kibibytes = 8},
          .decorate_node = watch});
  return process.core->Start(options);
}

void ClusterHost::OnDeath(NodeIndex node) {
  events_.ending(node);
  Process& process = processes_[node];
  process.node = nullptr;
  if (process.server != nullptr) process.server->OnDeath();
  // Its jobs own calls, which refer to the core.
  process.pool.reset();
  process.core.reset();
  process = {};
  events_.died(node);
}

void ClusterHost::StopInOrder(NodeIndex node, Duration limit) {
  Process& process = processes_[node];
  if (process.node == nullptr || std::exchange(process.stopping, true)) return;
  machines_[node]->executor().Post([this, node, limit] {
    processes_[node].core->Stop(limit, [this, node] {
      record_.Mark("cluster.stopped_in_order");
      SimMachine& machine = *machines_[node];
      machine.executor().PostAt(machine.clock().Now() + server::ServerCore::kIdleStreams,
                                [this, node] { End(node); });
    });
  });
}

// Not within the process's own event.
void ClusterHost::End(NodeIndex node) {
  world_.AtEndOfEvent([this, node, life = machines_[node]->life()] {
    SimMachine& machine = *machines_[node];
    if (machine.running() && machine.life() == life) machine.Kill();
  });
}

void ClusterHost::OpenFrontDoor(NodeIndex node) {
  SimMachine& machine = *machines_[node];
  Process& process = processes_[node];
  process.front_door =
      std::make_unique<SimFrontDoor>(SimFrontDoor::Environment{.network = network_,
                                                               .self = node,
                                                               .clock = machine.clock(),
                                                               .executor = machine.executor(),
                                                               .server = *process.server});
  SimFrontDoor& door = *process.front_door;
  process.transport->Attach(
      *process.node, {.on_message = [&door](NodeIndex from, Channel,
                                            std::string_view bytes) { door.OnFrame(from, bytes); },
                      .on_peer_lost = [&door](NodeIndex peer) { door.OnPeerLost(peer); }});
}

std::optional<node::ReplicaStatus> ClusterHost::ReplicaOf(NodeIndex node, ShardId shard) const {
  if (processes_[node].node == nullptr) return std::nullopt;
  const node::NodeStatus status = processes_[node].node->Status();
  if (shard == kv::kMetadataShard) return status.metadata.replica;
  for (const node::ReplicaStatus& replica : status.replicas) {
    if (replica.shard == shard) return replica;
  }
  return std::nullopt;
}

std::optional<NodeIndex> ClusterHost::LeaderOf(ShardId shard) const {
  std::optional<NodeIndex> leader;
  Term term;
  for (NodeIndex node = 0; node < size(); ++node) {
    const std::optional<node::ReplicaStatus> replica = ReplicaOf(node, shard);
    if (!replica.has_value() || replica->raft.role != raft::Role::kLeader) continue;
    if (leader.has_value() && replica->raft.term < term) continue;
    leader = node;
    term = replica->raft.term;
  }
  return leader;
}

std::vector<sharding::ShardDescriptor> ClusterHost::Shards() const {
  std::vector<sharding::ShardDescriptor> shards;
  for (const Process& process : processes_) {
    if (process.node == nullptr) continue;
    const auto map = process.node->ShardMap();
    if (map.size() < options_.node.initial_shards) continue;
    for (const auto& [descriptor, route] : map) shards.push_back(descriptor);
    break;
  }
  return shards;
}

}  // namespace flotilla::simulation
