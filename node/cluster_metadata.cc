#include "node/cluster_metadata.h"

#include <algorithm>
#include <utility>

#include "base/limit.h"
#include "kv/cluster_version.h"
#include "node/api/errors.h"

namespace flotilla::node {

namespace {

// Reading one page of the metadata shard's rows may take this long.
FLOTILLA_LIMIT(Duration, kLoadLimit, 10s, 1s);

BalancerOptions BalancerOptionsOf(const NodeOptions& node,
                                  const sharding::ClusterSettings& settings) {
  BalancerOptions options;
  options.planner.dead_after = node.dead_after;
  options.gone_after = node.gone_after;
  options.planner.split_bytes = settings.split_bytes;
  options.planner.max_split_bytes = settings.max_split_bytes;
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

ClusterMetadata::ClusterMetadata(ReplicaContext& context, const ReplicaTable& replicas,
                                 const PeerTable& peers, MetadataReporter& reporter,
                                 Sequence& preview)
    : context_(context),
      replicas_(replicas),
      peers_(peers),
      reporter_(reporter),
      keeper_(context.options.node, context.env.clock, context.env.logger,
              {.read = std::bind_front(&ClusterMetadata::ReadMetadata, this),
               .write = std::bind_front(&ClusterMetadata::WriteMetadata, this),
               .send = std::bind_front(&ClusterMetadata::Tell, this),
               .initial_settings = std::bind_front(&ClusterMetadata::InitialSettings, this),
               .cluster_version = [&context] { return context.node.cluster_version; }}),
      balancer_(BalancerOptionsOf(context.options, {}), context.env.logger,
                {.send = std::bind_front(&ClusterMetadata::SendOrder, this),
                 .record = std::bind_front(&ClusterMetadata::RecordOperations, this),
                 .forget = std::bind_front(&ClusterMetadata::ForgetNode, this)}),
      preview_(preview) {}

void ClusterMetadata::Tick() {
  if (context_.node.phase != NodePhase::kServing) return;
  const Replica* const replica = MetadataReplica();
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

MetadataReport ClusterMetadata::MakeReport() const {
  MetadataReport report;
  report.self = {.node = context_.options.node,
                 .incarnation = context_.dir.identity().incarnation,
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
    // A copy that is under way may take more, but none is planned that would leave the disk full.
    report.room_bytes = context_.space.room_for_balancer();
  } else {
    // Every release keeps leaders and new replicas away from a full disk.
    report.disk_low |= context_.node.disk_health.is_hung();
  }
  if (context_.node.cluster_version >= kv::kVersionWithNodesDigest) {
    report.nodes_digest = reporter_.nodes_digest();
  }
  for (const auto& [shard, replica] : replicas_.running()) {
    if (shard == kv::kMetadataShard) continue;
    for (ShardReport& said : replica->Report()) report.shards.push_back(std::move(said));
  }
  return report;
}

void ClusterMetadata::SendReport(NodeId to, const MetadataReport& report) {
  if (to == context_.options.node) return keeper_.OnReport(to, report);
  context_.Send(to, report);
}

void ClusterMetadata::OnReport(NodeId from, MetadataReport report) {
  const Replica* const replica = MetadataReplica();
  if (replica != nullptr && replica->IsLeader()) return keeper_.OnReport(from, std::move(report));
  Tell(from, {.leader = MetadataLeader(), .news = {}});
}

void ClusterMetadata::Tell(NodeId to, const MetadataUpdate& update) {
  if (to == context_.options.node) return reporter_.OnUpdate(update);
  context_.Send(to, update);
}

// A hint counts only if it names a connected node: nodes with stale hints could point at each other
// for ever.
void ClusterMetadata::OnUpdate(NodeId from, const MetadataUpdate& update) {
  const bool news = update.news.has_value() && update.leader == from;
  const bool hint = !update.news.has_value() && peers_.connected().contains(update.leader);
  if (news || hint) reporter_.OnUpdate(update);
  if (news) context_.retries.Wake();
}

void ClusterMetadata::ReadMetadata(kv::ScanPage page, ReadDone done) {
  Replica* const replica = replicas_.Find(kv::kMetadataShard);
  if (replica == nullptr) return done({.error = NoLeader(), .result = {}, .lag = {}});
  ReadRequest request;
  request.context.deadline = context_.env.clock.Now() + kLoadLimit;
  request.target = {.shard = kv::kMetadataShard, .version = 0, .forwarded = true};
  request.read.operation = std::move(page);
  replica->requests().Read({std::move(request), std::move(done)});
}

void ClusterMetadata::ReadStoredNodes(std::function<void(const sharding::NodeRecord&)> visit) {
  Replica* const replica = MetadataReplica();
  if (replica == nullptr) return;
  ReadRequest request;
  request.context.deadline = context_.env.clock.Now() + kLoadLimit;
  request.target = {.shard = kv::kMetadataShard, .version = 0, .forwarded = true};
  request.level = ReadLevel::kStale;
  const std::string prefix(kv::kMetadataPrefix);
  request.read.operation = kv::ScanPage{.from = prefix + "n", .to = prefix + "o"};
  const auto take = [visit = std::move(visit)](const ReadReply& reply) {
    for (const std::optional<kv::Row>& row : reply.result.rows) {
      if (!row.has_value()) continue;
      if (const auto node = sharding::DecodeNodeRecord(row->value); node.ok()) visit(*node);
    }
  };
  replica->requests().Read({std::move(request), take});
}

void ClusterMetadata::WriteMetadata(kv::Operation operation, WriteDone done) {
  Replica* const replica = replicas_.Find(kv::kMetadataShard);
  if (replica == nullptr) return done({.error = NoLeader(), .result = {}});
  replica->requests().writes().RunCommand(std::move(operation), std::move(done));
}

void ClusterMetadata::TickBalancer() {
  if (keeper_.metadata() == nullptr) return balancer_.Forget();
  if (MetadataReplica() == nullptr) return;
  balancer_.Configure(BalancerOptionsOf(context_.options, Settings()));
  balancer_.Tick(ReportsForBalancer(*keeper_.metadata()), ReplicasWanted());
}

ClusterReports ClusterMetadata::ReportsForBalancer(const kv::Metadata& metadata) const {
  ClusterReports reports = Reports(metadata);
  std::vector<ShardReport> own = MetadataReplica()->Report();
  if (own.empty() || own.front().claim.configuration.index.is_none()) return reports;
  // The metadata shard is never split.
  own.front().claim.counters = {};
  own.front().load_sample = {};
  reports.directory_shard = std::move(own.front());
  return reports;
}

ClusterReports ClusterMetadata::Reports(const kv::Metadata& metadata) const {
  ClusterReports reports{.metadata = metadata,
                         .heard = keeper_.heard(),
                         .leading_since = keeper_.leading_since(),
                         .now = context_.env.clock.Now(),
                         .directory_shard = std::nullopt,
                         .wall_now = context_.env.clock.WallNow(),
                         .connected_since = peers_.connected(),
                         .metadata_replicas = OwnReplicasWanted(),
                         .has_unrecorded_steps = unrecorded_steps_ > 0};
  // A restarted node may report before this node has connected to it.
  for (const auto& [node, record] : metadata.nodes()) {
    if (node != context_.options.node) reports.connected_since.try_emplace(node, reports.now);
  }
  return reports;
}

void ClusterMetadata::SendOrder(NodeId leader, const ShardOrder& order) {
  if (leader == context_.options.node) return Obey(order);
  context_.Send(leader, order);
}

void ClusterMetadata::Obey(const ShardOrder& order) {
  const auto* split = std::get_if<kv::SplitShard>(&order.what);
  if (split != nullptr && IsTaken(split->child)) return;
  if (Replica* replica = replicas_.Find(order.shard)) replica->Obey(order);
}

bool ClusterMetadata::IsTaken(ShardId shard) const {
  return shard.value() <= context_.dir.identity().plan.shards || shard == kv::kMetadataShard ||
         reporter_.map().FindShard(shard) != nullptr || replicas_.Knows(shard);
}

void ClusterMetadata::RecordOperations(kv::OperationNews news, std::function<void(bool ok)> done) {
  keeper_.Change(
      [news = std::move(news)](const kv::Metadata& metadata) -> absl::StatusOr<kv::MetadataChange> {
        return metadata.Record(news);
      },
      [done = std::move(done)](const absl::Status& status) { done(status.ok()); });
}

void ClusterMetadata::ForgetNode(NodeId node) {
  context_.env.logger.Info("node_forgotten", {{"peer", node}});
  keeper_.ForgetNode(node);
  keeper_.Change(
      [node](const kv::Metadata& metadata) {
        kv::MetadataChange change;
        // An operator's change of the duty may have been queued before this one.
        const auto listed = metadata.nodes().find(node);
        if (listed != metadata.nodes().end() && listed->second.duty == sharding::NodeDuty::kLeave) {
          change.forgotten = {node};
        }
        return change;
      },
      [](const absl::Status&) {});
}

MetadataStatus ClusterMetadata::Status() const {
  MetadataStatus status;
  status.leader = MetadataLeader();
  status.replicas_wanted = ReplicasWanted();
  status.own_replicas_wanted = OwnReplicasWanted();
  if (keeper_.metadata() == nullptr) {
    status.map_version = reporter_.map().version();
    for (const auto& [node, record] : reporter_.nodes()) status.nodes.push_back(record);
    return status;
  }
  const ClusterReports reports = Reports(*keeper_.metadata());
  status.map_version = reports.metadata.shards().version();
  for (const auto& [node, record] : reports.metadata.nodes()) {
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
  for (const auto& [id, record] : reports.metadata.operations()) {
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

// A replica that has stopped itself knows nothing of the metadata shard any more.
Replica* ClusterMetadata::MetadataReplica() const {
  Replica* const replica = replicas_.Find(kv::kMetadataShard);
  return replica == nullptr || replica->HasFailed() ? nullptr : replica;
}

NodeId ClusterMetadata::MetadataLeader() const {
  const Replica* const replica = MetadataReplica();
  return replica == nullptr ? reporter_.leader() : replica->CurrentRoute().leader;
}

}  // namespace flotilla::node
