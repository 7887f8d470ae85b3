// How the node takes part in the directory: it reports to whoever leads it, leads it when it is its
// turn, and finds shards by its copy of the map.
#include <algorithm>
#include <utility>

#include "node/api/errors.h"
#include "node/node_impl.h"
#include "node/replica/replica_start.h"

namespace flotilla::node {

namespace {

// For a page of the directory's rows.
constexpr Duration kLoadLimit = std::chrono::seconds(10);

}  // namespace

void NodeImpl::OpenDirectory() {
  OpenBalancer();
  keeper_ = std::make_unique<DirectoryKeeper>(
      options_.node, env_.clock, env_.logger,
      DirectoryKeeper::Port{
          .read = std::bind_front(&NodeImpl::ReadDirectory, this),
          .write = std::bind_front(&NodeImpl::WriteDirectory, this),
          .send = [this](NodeId to, const DirectoryUpdate& update) { Tell(to, update); }});
  reporter_ = std::make_unique<DirectoryReporter>(
      options_.node, env_.clock, env_.logger,
      [this](NodeId to, const DirectoryReport& report) { SendReport(to, report); });
}

void NodeImpl::OpenBalancer() {
  BalancerOptions options;
  options.planner.dead_after = options_.dead_after;
  options.gone_after = options_.gone_after;
  options.planner.split_bytes = options_.split_bytes;
  options.planner.split_load = options_.split_load;
  options.planner.least_load = options_.least_load;
  options.load_span = options_.load_span;
  options.planner.max_shards = options_.max_shards;
  options.plans = options_.balance;
  balancer_ = std::make_unique<Balancer>(
      options, env_.logger,
      Balancer::Port{.send =
                         [this](NodeId leader, const ShardOrder& order) {
                           if (leader == options_.node) return Obey(order);
                           outbox_.Add(leader, order);
                           ScheduleTurn();
                         },
                     .record = std::bind_front(&NodeImpl::RecordOperations, this),
                     .forget = std::bind_front(&NodeImpl::ForgetNode, this)});
}

void NodeImpl::TickBalancer() {
  if (keeper_->directory() == nullptr) return balancer_->Forget();
  if (DirectoryReplica() == nullptr) return;
  balancer_->Tick(ReportsForBalancer(*keeper_->directory()), ReplicasWanted());
}

ClusterReports NodeImpl::ReportsForBalancer(const kv::Directory& directory) const {
  ClusterReports reports = Reports(directory);
  std::vector<ShardReport> own = DirectoryReplica()->Report();
  if (own.empty()) return reports;
  // It is never split.
  own.front().claim.counters = {};
  own.front().load_sample = {};
  reports.directory_shard = std::move(own.front());
  return reports;
}

ClusterReports NodeImpl::Reports(const kv::Directory& directory) const {
  ClusterReports reports{.directory = directory,
                         .heard = keeper_->heard(),
                         .leading_since = keeper_->leading_since(),
                         .now = env_.clock.Now(),
                         .directory_shard = std::nullopt,
                         .wall_now = env_.clock.WallNow(),
                         .connected_since = connected_};
  // Who has begun again may report before it is connected to.
  for (const auto& [node, record] : directory.nodes()) {
    if (node != options_.node) reports.connected_since.try_emplace(node, reports.now);
  }
  return reports;
}

DirectoryStatus NodeImpl::StatusOfDirectory() const {
  DirectoryStatus status;
  status.leader = DirectoryLeader();
  status.replicas_wanted = ReplicasWanted();
  if (keeper_->directory() == nullptr) {
    status.map_version = reporter_->map().version();
    for (const auto& [node, record] : reporter_->nodes()) status.nodes.push_back(record);
    return status;
  }
  const ClusterReports reports = Reports(*keeper_->directory());
  status.map_version = reports.directory.shards().version();
  for (const auto& [node, record] : reports.directory.nodes()) {
    status.nodes.push_back(record);
    status.heard.push_back({node, SilenceOf(node, reports)});
  }
  for (const auto& [shard, step] : balancer_->under_way()) {
    status.under_way.push_back({.step = ToString(step.step),
                                .shard = shard,
                                .since = reports.now - step.begun,
                                .operation = step.operation,
                                .progress = ProgressOf(step)});
  }
  // A new leader listens for a while before it takes up what it finds there.
  for (const auto& [id, record] : reports.directory.operations()) {
    const ShardId shard = ShardOf(record.step);
    if (record.has_ended() || balancer_->under_way().contains(shard)) continue;
    status.under_way.push_back({.step = ToString(record.step),
                                .shard = shard,
                                .since = std::max(reports.wall_now - record.begun, Duration(0)),
                                .operation = id,
                                .progress = {}});
  }
  return status;
}

uint32_t NodeImpl::ReplicasWanted() const {
  const Identity& identity = folder_->identity();
  return identity.plan.replicas > 0 ? identity.plan.replicas
                                    : static_cast<uint32_t>(identity.founders.size());
}

void NodeImpl::Obey(const ShardOrder& order) {
  const auto* split = std::get_if<kv::SplitShard>(&order.what);
  if (split != nullptr && IsTaken(split->child)) return;
  if (Replica* replica = FindReplica(order.shard)) replica->Obey(order);
}

void NodeImpl::ForgetNode(NodeId node) {
  env_.logger.Info("node_forgotten", {{"node", node}});
  keeper_->ForgetNode(node);
  keeper_->Change(
      [node](const kv::Directory& directory) {
        kv::DirectoryChange change;
        if (directory.nodes().contains(node)) change.forgotten = {node};
        return change;
      },
      [](const absl::Status&) {});
}

void NodeImpl::SetNodeDuty(NodeId node, sharding::NodeDuty duty,
                           absl::AnyInvocable<void(absl::Status)> done) {
  if (keeper_->directory() == nullptr) return done(NotTheDirectorysLeader());
  keeper_->Change(
      [node, duty](const kv::Directory& directory) -> absl::StatusOr<kv::DirectoryChange> {
        const auto known = directory.nodes().find(node);
        if (known == directory.nodes().end()) {
          return absl::NotFoundError("the cluster has no node " + ToString(node));
        }
        kv::DirectoryChange change;
        if (known->second.duty == duty) return change;
        change.nodes = {known->second};
        change.nodes[0].duty = duty;
        return change;
      },
      [done = std::make_shared<absl::AnyInvocable<void(absl::Status)>>(std::move(done))](
          const absl::Status& status) { (*done)(status); });
}

// One that stopped itself knows nothing of the directory any more.
Replica* NodeImpl::DirectoryReplica() const {
  Replica* const replica = FindReplica(kv::kDirectoryShard);
  return replica == nullptr || replica->failure().has_value() ? nullptr : replica;
}

NodeId NodeImpl::DirectoryLeader() const {
  const Replica* const replica = DirectoryReplica();
  return replica == nullptr ? reporter_->leader() : replica->CurrentRoute().leader;
}

void NodeImpl::TickDirectory() {
  if (phase_ != NodePhase::kServing) return;
  const Replica* const replica = DirectoryReplica();
  const bool leads = replica != nullptr && replica->IsLeader();
  keeper_->Tick(leads ? std::optional(replica->Status().raft.term) : std::nullopt);
  TickBalancer();
  const NodeId leader = replica == nullptr ? NodeId() : replica->CurrentRoute().leader;
  std::vector<NodeId> others;
  if (leader.is_none() && reporter_->leader().is_none()) {
    for (const auto& [peer, since] : connected_) others.push_back(peer);
  }
  reporter_->Tick(leader, others, [this] { return MakeReport(); });
}

DirectoryReport NodeImpl::MakeReport() const {
  DirectoryReport report;
  report.self = {.node = options_.node,
                 .incarnation = folder_->identity().incarnation,
                 .peer_address = options_.advertise_peer,
                 .client_address = options_.advertise_client,
                 .zone = options_.zone,
                 .weight = options_.weight};
  report.disk_low = LacksSpace();
  for (const auto& [shard, replica] : replicas_) {
    if (shard == kv::kDirectoryShard) continue;
    for (ShardReport& said : replica->Report()) report.shards.push_back(std::move(said));
  }
  return report;
}

void NodeImpl::SendReport(NodeId to, const DirectoryReport& report) {
  if (to == options_.node) return keeper_->OnReport(to, report);
  outbox_.Add(to, report);
  ScheduleTurn();
}

void NodeImpl::OnDirectoryReport(NodeId from, DirectoryReport report) {
  const Replica* const replica = DirectoryReplica();
  if (replica != nullptr && replica->IsLeader()) return keeper_->OnReport(from, std::move(report));
  Tell(from, {.leader = DirectoryLeader(), .news = {}});
}

// Who only points at the leader may be pointed at by nothing but others like it.
void NodeImpl::OnDirectoryUpdate(NodeId from, const DirectoryUpdate& update) {
  const bool news = update.news.has_value() && update.leader == from;
  const bool hint = !update.news.has_value() && connected_.contains(update.leader);
  if (news || hint) reporter_->OnUpdate(update);
  if (news) kept_.Wake();
}

void NodeImpl::Tell(NodeId to, const DirectoryUpdate& update) {
  if (to == options_.node) return reporter_->OnUpdate(update);
  outbox_.Add(to, update);
  ScheduleTurn();
}

void NodeImpl::ReadDirectory(kv::ScanPage page, ReadDone done) {
  Replica* const replica = FindReplica(kv::kDirectoryShard);
  if (replica == nullptr) return done({.error = NoLeader(), .result = {}, .lag = {}});
  ReadRequest request;
  request.context.deadline = env_.clock.Now() + kLoadLimit;
  request.target = {.shard = kv::kDirectoryShard, .version = 0, .forwarded = true};
  request.read.operation = std::move(page);
  replica->Read({std::move(request), std::move(done)});
}

void NodeImpl::WriteDirectory(kv::Operation operation, WriteDone done) {
  Replica* const replica = FindReplica(kv::kDirectoryShard);
  if (replica == nullptr) return done({.error = NoLeader(), .result = {}});
  replica->RunCommand(std::move(operation), std::move(done));
}

std::vector<std::string> NodeImpl::ListedAddresses() const {
  std::vector<std::string> addresses;
  for (const auto& [node, record] : reporter_->nodes()) addresses.push_back(record.peer_address);
  return addresses;
}

Incarnation NodeImpl::ListedIncarnation(NodeId node) const {
  const auto known = reporter_->nodes().find(node);
  return known == reporter_->nodes().end() ? Incarnation() : known->second.incarnation;
}

Incarnation NodeImpl::IncarnationOf(NodeId node) const {
  if (node == options_.node) return folder_->identity().incarnation;
  const auto peer = peers_.find(node);
  if (peer == peers_.end()) return {};
  const Incarnation listed = ListedIncarnation(node);
  const bool agreed = listed.is_none() || listed == peer->second.incarnation;
  return agreed ? peer->second.incarnation : Incarnation();
}

std::string NodeImpl::ClientAddressOf(NodeId node) const {
  if (node == options_.node) return options_.advertise_client;
  if (const auto peer = peers_.find(node); peer != peers_.end()) return peer->second.client_address;
  const auto known = reporter_->nodes().find(node);
  return known == reporter_->nodes().end() ? std::string() : known->second.client_address;
}

Route NodeImpl::RouteTo(const sharding::MappedShard& shard) const {
  const sharding::ShardClaim& claim = shard.claim;
  // A replica that leads here says so itself. If none does this is old, and whoever was sent here
  // by it would be sent here for ever, as long as this node hears no news.
  const NodeId named = reporter_->LeaderOf(shard);
  const NodeId leader = named == options_.node ? NodeId() : named;
  return {.shard = claim.descriptor.shard,
          .version = claim.descriptor.version,
          .leader = leader,
          .leader_address = ClientAddressOf(leader)};
}

const sharding::MappedShard* NodeImpl::Mapped(const Target& target, std::string_view key) const {
  if (!target.shard.is_none()) return reporter_->map().FindShard(target.shard);
  return key.empty() ? nullptr : reporter_->map().Find(sharding::SlotOf(key));
}

// A hop is enough: who is asked in vain says so, and the caller looks at a newer map.
NodeId NodeImpl::RemoteLeader(const Target& target, std::string_view key) const {
  const sharding::MappedShard* const known = target.forwarded ? nullptr : Mapped(target, key);
  if (known == nullptr) return {};
  const NodeId leader = reporter_->LeaderOf(*known);
  return connected_.contains(leader) ? leader : ConnectedMemberOf(*known);
}

// The members know their next leader long before the directory does, and one that does not yet
// keeps what it is asked until it does. Each in its turn: one of them may know less.
NodeId NodeImpl::ConnectedMemberOf(const sharding::MappedShard& shard) const {
  std::vector<NodeId> members;
  for (const sharding::ReplicaPlace& place : shard.claim.configuration.replicas) {
    const bool votes = place.role == sharding::ReplicaRole::kVoter;
    if (votes && connected_.contains(place.node)) members.push_back(place.node);
  }
  return members.empty() ? NodeId() : members[ticks_ % members.size()];
}

void NodeImpl::NoteLeader(const Error& error) {
  if (error.reason != Reason::kNotLeader || !error.route.has_value()) return;
  reporter_->OnLeaderNamed(error.route->shard, error.route->leader);
}

Route NodeImpl::RouteOf(std::string_view key) const {
  if (const Replica* replica = ReplicaOwning(sharding::SlotOf(key))) return replica->CurrentRoute();
  const sharding::MappedShard* const known = Mapped({}, key);
  return known == nullptr ? Route() : RouteTo(*known);
}

// What the replicas here say, where they know as much, else what the directory said.
std::vector<std::pair<sharding::ShardDescriptor, Route>> NodeImpl::ShardMap() const {
  std::map<ShardId, std::pair<sharding::ShardDescriptor, Route>> shards;
  for (const auto& [shard, known] : reporter_->map().shards()) {
    shards[shard] = {known.claim.descriptor, RouteTo(known)};
  }
  for (const auto& [shard, replica] : replicas_) {
    const sharding::ShardDescriptor& own = replica->descriptor();
    if (own.shard.is_none() || shard == kv::kDirectoryShard) continue;
    const auto known = shards.find(shard);
    if (known != shards.end() && known->second.first.version > own.version) continue;
    const Route route = replica->CurrentRoute();
    // One that was cut off from its group knows less of its leader than the directory does.
    if (known != shards.end() && route.leader.is_none()) {
      known->second.first = own;
    } else {
      shards[shard] = {own, route};
    }
  }
  std::vector<std::pair<sharding::ShardDescriptor, Route>> map;
  for (auto& [shard, entry] : shards) map.push_back(std::move(entry));
  return map;
}

}  // namespace flotilla::node
