#include "node/cluster_directory.h"

#include <algorithm>
#include <utility>

#include "kv/cluster_version.h"
#include "node/api/errors.h"

namespace flotilla::node {

namespace {

// Reading one page of the directory's rows may take this long.
constexpr Duration kLoadLimit = std::chrono::seconds(10);

BalancerOptions BalancerOptionsOf(const NodeOptions& node,
                                  const sharding::ClusterSettings& settings) {
  BalancerOptions options;
  options.planner.dead_after = node.dead_after;
  options.gone_after = node.gone_after;
  options.planner.split_bytes = settings.split_bytes;
  options.planner.split_load = settings.split_load;
  options.planner.min_shards_per_node = settings.min_shards_per_node;
  options.planner.max_shards_per_node = settings.max_shards_per_node;
  options.splits_only_hot_shards = !node.split_load.has_value();
  options.planner.least_load = node.least_load;
  options.load_span = node.load_span;
  options.planner.max_shards = node.max_shards;
  options.plans = node.balance;
  return options;
}

}  // namespace

ClusterDirectory::ClusterDirectory(ReplicaContext& context, const ReplicaTable& replicas,
                                   const PeerTable& peers, DirectoryReporter& reporter,
                                   Sequence& preview)
    : context_(context),
      replicas_(replicas),
      peers_(peers),
      reporter_(reporter),
      keeper_(context.options.node, context.env.clock, context.env.logger,
              {.read = std::bind_front(&ClusterDirectory::ReadDirectory, this),
               .write = std::bind_front(&ClusterDirectory::WriteDirectory, this),
               .send = std::bind_front(&ClusterDirectory::Tell, this),
               .initial_settings = std::bind_front(&ClusterDirectory::InitialSettings, this)}),
      balancer_(BalancerOptionsOf(context.options, {}), context.env.logger,
                {.send = std::bind_front(&ClusterDirectory::SendOrder, this),
                 .record = std::bind_front(&ClusterDirectory::RecordOperations, this),
                 .forget = std::bind_front(&ClusterDirectory::ForgetNode, this)}),
      preview_(preview) {}

void ClusterDirectory::Tick() {
  if (context_.node.phase != NodePhase::kServing) return;
  const Replica* const replica = DirectoryReplica();
  const bool leads = replica != nullptr && replica->IsLeader();
  keeper_.Tick(leads ? std::optional(replica->Status().raft.term) : std::nullopt);
  TickBalancer();
  const NodeId leader = replica == nullptr ? NodeId() : replica->CurrentRoute().leader;
  std::vector<NodeId> others;
  if (leader.is_none() && reporter_.leader().is_none()) {
    for (const auto& [peer, since] : peers_.connected()) others.push_back(peer);
  }
  reporter_.Tick(leader, others, [this] { return MakeReport(); });
}

DirectoryReport ClusterDirectory::MakeReport() const {
  DirectoryReport report;
  report.self = {.node = context_.options.node,
                 .incarnation = context_.folder.identity().incarnation,
                 .peer_address = context_.options.advertise_peer,
                 .client_address = context_.options.advertise_client,
                 .zone = context_.options.zone,
                 .weight = context_.options.weight};
  if (context_.node.cluster_version >= kv::kVersionWithRedisAddress) {
    report.self.redis_address = context_.options.advertise_redis;
  }
  if (context_.node.cluster_version >= kv::kVersionWithRedisClusterAddress) {
    report.self.redis_cluster_address = context_.options.advertise_redis_cluster;
  }
  if (context_.node.cluster_version >= kv::kVersionWithHosts) {
    report.self.host = context_.options.host;
  }
  report.disk_low = context_.LacksSpace();
  if (context_.node.cluster_version >= kv::kVersionWithDiskReports) {
    report.disk = context_.node.disk_health.status().condition;
  } else {
    // Every release keeps leaders and new replicas away from a full disk.
    report.disk_low |= context_.node.disk_health.is_hung();
  }
  if (context_.node.cluster_version >= kv::kVersionWithNodesDigest) {
    report.nodes_digest = reporter_.nodes_digest();
  }
  for (const auto& [shard, replica] : replicas_.running()) {
    if (shard == kv::kDirectoryShard) continue;
    for (ShardReport& said : replica->Report()) report.shards.push_back(std::move(said));
  }
  return report;
}

void ClusterDirectory::SendReport(NodeId to, const DirectoryReport& report) {
  if (to == context_.options.node) return keeper_.OnReport(to, report);
  context_.Send(to, report);
}

void ClusterDirectory::OnReport(NodeId from, DirectoryReport report) {
  const Replica* const replica = DirectoryReplica();
  if (replica != nullptr && replica->IsLeader()) return keeper_.OnReport(from, std::move(report));
  Tell(from, {.leader = DirectoryLeader(), .news = {}});
}

void ClusterDirectory::Tell(NodeId to, const DirectoryUpdate& update) {
  if (to == context_.options.node) return reporter_.OnUpdate(update);
  context_.Send(to, update);
}

// A hint counts only if it names a connected node: nodes with stale hints could point at each other
// for ever.
void ClusterDirectory::OnUpdate(NodeId from, const DirectoryUpdate& update) {
  const bool news = update.news.has_value() && update.leader == from;
  const bool hint = !update.news.has_value() && peers_.connected().contains(update.leader);
  if (news || hint) reporter_.OnUpdate(update);
  if (news) context_.retries.Wake();
}

void ClusterDirectory::ReadDirectory(kv::ScanPage page, ReadDone done) {
  Replica* const replica = replicas_.Find(kv::kDirectoryShard);
  if (replica == nullptr) return done({.error = NoLeader(), .result = {}, .lag = {}});
  ReadRequest request;
  request.context.deadline = context_.env.clock.Now() + kLoadLimit;
  request.target = {.shard = kv::kDirectoryShard, .version = 0, .forwarded = true};
  request.read.operation = std::move(page);
  replica->requests().Read({std::move(request), std::move(done)});
}

void ClusterDirectory::WriteDirectory(kv::Operation operation, WriteDone done) {
  Replica* const replica = replicas_.Find(kv::kDirectoryShard);
  if (replica == nullptr) return done({.error = NoLeader(), .result = {}});
  replica->requests().RunCommand(std::move(operation), std::move(done));
}

void ClusterDirectory::TickBalancer() {
  if (keeper_.directory() == nullptr) return balancer_.Forget();
  if (DirectoryReplica() == nullptr) return;
  balancer_.Configure(BalancerOptionsOf(context_.options, Settings()));
  balancer_.Tick(ReportsForBalancer(*keeper_.directory()), ReplicasWanted());
}

ClusterReports ClusterDirectory::ReportsForBalancer(const kv::Directory& directory) const {
  ClusterReports reports = Reports(directory);
  std::vector<ShardReport> own = DirectoryReplica()->Report();
  if (own.empty()) return reports;
  // The directory is never split.
  own.front().claim.counters = {};
  own.front().load_sample = {};
  reports.directory_shard = std::move(own.front());
  return reports;
}

ClusterReports ClusterDirectory::Reports(const kv::Directory& directory) const {
  ClusterReports reports{.directory = directory,
                         .heard = keeper_.heard(),
                         .leading_since = keeper_.leading_since(),
                         .now = context_.env.clock.Now(),
                         .directory_shard = std::nullopt,
                         .wall_now = context_.env.clock.WallNow(),
                         .connected_since = peers_.connected(),
                         .directory_replicas = OwnReplicasWanted()};
  // A restarted node may report before this node has connected to it.
  for (const auto& [node, record] : directory.nodes()) {
    if (node != context_.options.node) reports.connected_since.try_emplace(node, reports.now);
  }
  return reports;
}

void ClusterDirectory::SendOrder(NodeId leader, const ShardOrder& order) {
  if (leader == context_.options.node) return Obey(order);
  context_.Send(leader, order);
}

void ClusterDirectory::Obey(const ShardOrder& order) {
  const auto* split = std::get_if<kv::SplitShard>(&order.what);
  if (split != nullptr && IsTaken(split->child)) return;
  if (Replica* replica = replicas_.Find(order.shard)) replica->Obey(order);
}

bool ClusterDirectory::IsTaken(ShardId shard) const {
  return shard.value() <= context_.folder.identity().plan.shards || shard == kv::kDirectoryShard ||
         reporter_.map().FindShard(shard) != nullptr || replicas_.Knows(shard);
}

void ClusterDirectory::RecordOperations(kv::OperationNews news, std::function<void(bool ok)> done) {
  keeper_.Change([news = std::move(news)](const kv::Directory& directory)
                     -> absl::StatusOr<kv::DirectoryChange> { return directory.Record(news); },
                 [done = std::move(done)](const absl::Status& status) { done(status.ok()); });
}

void ClusterDirectory::ForgetNode(NodeId node) {
  context_.env.logger.Info("node_forgotten", {{"peer", node}});
  keeper_.ForgetNode(node);
  keeper_.Change(
      [node](const kv::Directory& directory) {
        kv::DirectoryChange change;
        // An operator's change of the duty may have been queued before this one.
        const auto listed = directory.nodes().find(node);
        if (listed != directory.nodes().end() &&
            listed->second.duty == sharding::NodeDuty::kLeave) {
          change.forgotten = {node};
        }
        return change;
      },
      [](const absl::Status&) {});
}

DirectoryStatus ClusterDirectory::Status() const {
  DirectoryStatus status;
  status.leader = DirectoryLeader();
  status.replicas_wanted = ReplicasWanted();
  status.own_replicas_wanted = OwnReplicasWanted();
  if (keeper_.directory() == nullptr) {
    status.map_version = reporter_.map().version();
    for (const auto& [node, record] : reporter_.nodes()) status.nodes.push_back(record);
    return status;
  }
  const ClusterReports reports = Reports(*keeper_.directory());
  status.map_version = reports.directory.shards().version();
  for (const auto& [node, record] : reports.directory.nodes()) {
    status.nodes.push_back(record);
    status.heard.push_back({node, SilenceOf(node, reports)});
  }
  for (const auto& [shard, step] : balancer_.under_way()) {
    status.under_way.push_back({.step = ToString(step.step),
                                .shard = shard,
                                .since = reports.now - step.begun,
                                .operation = step.operation,
                                .progress = ProgressOf(step)});
  }
  // A new leader listens for a while before it takes up what it finds there.
  for (const auto& [id, record] : reports.directory.operations()) {
    const ShardId shard = ShardOf(record.step);
    if (record.has_ended() || balancer_.under_way().contains(shard)) continue;
    status.under_way.push_back({.step = ToString(record.step),
                                .shard = shard,
                                .since = std::max(reports.wall_now - record.begun, Duration(0)),
                                .operation = id,
                                .progress = {}});
  }
  return status;
}

// A replica that has stopped itself knows nothing of the directory any more.
Replica* ClusterDirectory::DirectoryReplica() const {
  Replica* const replica = replicas_.Find(kv::kDirectoryShard);
  return replica == nullptr || replica->HasFailed() ? nullptr : replica;
}

NodeId ClusterDirectory::DirectoryLeader() const {
  const Replica* const replica = DirectoryReplica();
  return replica == nullptr ? reporter_.leader() : replica->CurrentRoute().leader;
}

}  // namespace flotilla::node
