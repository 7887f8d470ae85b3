#include "node/node_impl.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/check.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/cluster_version.h"
#include "node/api/errors.h"
#include "node/state/recovery_marks.h"

namespace flotilla::node {

namespace {

// The node checks the log's budget this often.
FLOTILLA_LIMIT(uint64_t, kTicksBetweenLogChecks, 5, 1);
FLOTILLA_LIMIT(uint64_t, kTicksBetweenSavings, 40, 4);
// The node retries failed foundings (a full disk) this often, and asks leaders to replace its
// failed replicas.
FLOTILLA_LIMIT(uint64_t, kTicksBetweenFoundings, 20, 2);
FLOTILLA_LIMIT(Duration, kStopPoll, 5ms, 1ms);

Hello HelloOf(const NodeOptions& options, const DataDir& dir) {
  Hello hello;
  hello.protocol_newest = options.supported_version;
  hello.self = {.node = options.node,
                .incarnation = dir.identity().incarnation,
                .peer_address = options.advertise_peer,
                .client_address = options.advertise_client};
  hello.initial_nodes = options.initial_nodes;
  hello.plan = {.shards = options.initial_shards,
                .replicas = options.replicas,
                .limits = options.limits,
                .session_limits = options.session_limits};
  hello.join = options.join;
  std::sort(hello.join.begin(), hello.join.end());
  return hello;
}

kv::Limits LimitsIn(const sharding::ClusterSettings& settings) {
  return {.max_key_bytes = settings.max_key_bytes,
          .max_value_bytes = settings.max_value_bytes,
          .max_command_bytes = settings.max_command_bytes};
}

kv::RaiseLimits RaisedAbove(const kv::Limits& bootstrap, const kv::Limits& now) {
  const auto raised = [&](size_t kv::Limits::*limit) {
    return now.*limit > bootstrap.*limit ? now.*limit : 0;
  };
  return {.max_key_bytes = raised(&kv::Limits::max_key_bytes),
          .max_value_bytes = raised(&kv::Limits::max_value_bytes),
          .max_command_bytes = raised(&kv::Limits::max_command_bytes)};
}

std::vector<NodeId> NodesInGroupsOf(const std::vector<std::shared_ptr<Replica>>& replicas) {
  std::vector<NodeId> nodes;
  for (const std::shared_ptr<Replica>& replica : replicas) {
    const raft::Configuration& group = replica->configuration();
    for (const auto* members : {&group.voters, &group.voters_outgoing, &group.learners}) {
      for (const raft::Member& member : *members) {
        const auto place = std::ranges::lower_bound(nodes, member.node);
        if (place == nodes.end() || *place != member.node) nodes.insert(place, member.node);
      }
    }
  }
  return nodes;
}

absl::Status NoReplicaOf(ShardId shard) {
  return absl::NotFoundError("this node has no replica of shard " + ToString(shard));
}

}  // namespace

absl::StatusOr<std::unique_ptr<Node>> Node::Start(NodeOptions options, NodeEnvironment env) {
  auto node = std::make_unique<NodeImpl>(std::move(options), std::move(env));
  FLOTILLA_RETURN_IF_ERROR(node->Open());
  return node;
}

NodeImpl::NodeImpl(NodeOptions options, NodeEnvironment env)
    : options_(std::move(options)),
      env_(std::move(env)),
      random_(env_.seed),
      metrics_(env_.metrics != nullptr ? *env_.metrics : unseen_metrics_),
      pacing_(options_, env_, host_),
      budget_(options_.max_pending_requests, options_.max_pending_bytes),
      outbox_(transport_, env_.clock, env_.executor, options_.round_spacing),
      forwarder_(outbox_, env_.clock, env_.executor, random_.Next() >> 1),
      retries_(env_.clock, env_.executor,
               {.write = [this](PendingWrite write) { router_->Try(std::move(write)); },
                .read = [this](PendingRead read) { router_->Try(std::move(read)); }}) {}

NodeImpl::~NodeImpl() { env_.executor.Cancel(tick_timer_); }

absl::Status NodeImpl::Open() {
  FLOTILLA_ASSIGN_OR_RETURN(dir_, DataDir::Open(env_.disk, options_.data_dir, options_.node,
                                                random_, options_.supported_version));
  FLOTILLA_RETURN_IF_ERROR(CheckNoRecoveryIsPending(env_.disk, options_.data_dir));
  FLOTILLA_RETURN_IF_ERROR(dir_->CheckLogIsThere());
  options_.log.dir = dir_->LogPath();
  options_.log.node = options_.node;
  options_.log.incarnation = dir_->identity().incarnation;
  options_.log.index_record = dir_->identity().cluster_version >= kv::kVersionWithIndexRecord;
  options_.log.restatements = dir_->identity().cluster_version >= kv::kVersionWithRepairInPlace;
  storage::Recovery recovery;
  FLOTILLA_ASSIGN_OR_RETURN(
      log_, storage::Log::Open(
                options_.log, env_.disk, env_.clock, env_.executor, env_.sequences, random_.Split(),
                env_.logger, [this](absl::Status status) { Fatal(std::move(status)); }, &recovery));
  if (recovery.groups.empty() && recovery.tombstones.empty()) {
    FLOTILLA_RETURN_IF_ERROR(dir_->CheckEmptyLogIsNew());
  }
  dir_->RepairIdentityFiles();
  peer_file_ = std::make_unique<PeerFile>(options_.data_dir, *dir_, env_.disk, env_.clock,
                                          env_.executor, env_.sequences, env_.logger);
  rollback_ = std::make_unique<RollbackWatch>(*peer_file_, env_.logger, random_.Split());
  Generation newest;
  for (const storage::RecoveredGroup& group : recovery.groups) {
    newest = std::max(newest, group.generation);
  }
  cleanup_ = env_.sequences.NewSequence(SequenceSource::Use::kBulk, env_.executor);
  preview_ = env_.sequences.NewSequence(SequenceSource::Use::kRead, env_.executor);
  retired_ = std::make_unique<RetiredStates>(env_.disk, env_.sequences, env_.executor);
  reclaimer_ = std::make_unique<SpaceReclaimer>(env_.clock, env_.sequences, env_.executor);
  context_ = std::make_unique<ReplicaContext>(MakeContext(newest.next()));
  state_.peer_clocks = PeerClocks(options_.node, env_.seed);
  metrics_.supported_version.Set(options_.supported_version);
  OnClusterVersion(dir_->identity().cluster_version);
  MakeParts();
  disk_ = std::make_unique<DiskMonitor>(*context_, state_, *replicas_, *locator_);
  replicas_->Open(recovery);
  saved_views_ = std::make_unique<SavedViews>(options_.data_dir, env_, *retired_, *preview_);
  for (const SavedViews::View& view : saved_views_->Load()) {
    Replica* const replica = replicas_->Find(view->pinned_as->as_of.descriptor.shard);
    if (replica != nullptr) replica->views().Pin(view, env_.clock.Now());
  }

  join_ = std::make_unique<ClusterJoin>(
      HelloOf(options_, *dir_), options_.value_bytes_of_new_cluster, *dir_, *peer_file_, *rollback_,
      env_.clock, env_.executor, env_.transport, env_.logger, random_.Split(), *this);
  upgrade_ = std::make_unique<ClusterUpgrade>(*join_, env_.transport, [this] { return Status(); });
  router_ = std::make_unique<RequestRouter>(*context_, *locator_, *join_, budget_);
  // After a restart its replicas take part at once; peers are found meanwhile.
  state_.phase = join_->joined() ? NodePhase::kServing : NodePhase::kJoining;
  join_->Start();
  Tick();
  return absl::OkStatus();
}

ReplicaContext NodeImpl::MakeContext(Generation next_generation) {
  return {.options = options_,
          .env = env_,
          .host = host_,
          .node = state_,
          .pacing = pacing_,
          .metrics = metrics_,
          .dir = *dir_,
          .space = space_,
          .log = *log_,
          .retired = *retired_,
          .reclaimer = *reclaimer_,
          .outbox = outbox_,
          .forwarder = forwarder_,
          .retries = retries_,
          .next_transfer = random_.Next() >> 1,
          .next_generation = next_generation};
}

void NodeImpl::MakeParts() {
  reporter_ = std::make_unique<MetadataReporter>(
      options_.node, env_.clock, env_.logger,
      [this](NodeId to, const MetadataReport& report) { metadata_->SendReport(to, report); });
  peers_ = std::make_unique<PeerTable>(HelloOf(options_, *dir_).self, *reporter_);
  ReplicaTable::Port port{
      .fatal = std::bind_front(&NodeImpl::Fatal, this),
      .elsewhere = [this](ShardId shard) { return locator_->Elsewhere({.shard = shard}, ""); },
      .map = reporter_->map()};
  replicas_ =
      std::make_unique<ReplicaTable>(*context_, *peers_, random_, *cleanup_, std::move(port));
  metadata_ =
      std::make_unique<ClusterMetadata>(*context_, *replicas_, *peers_, *reporter_, *preview_);
  locator_ = std::make_unique<ShardLocator>(*context_, *replicas_, *peers_, *reporter_);
}

void NodeImpl::Host::OnRemoved(ShardId shard, ReplicaId replica) {
  node_.env_.executor.Post(
      node_.lifetime_.Guard([this, shard, replica] { node_.replicas_->Remove(shard, replica); }));
}

void NodeImpl::Host::OnFailed(ShardId shard, ReplicaId replica) {
  node_.env_.executor.Post(
      node_.lifetime_.Guard([this, shard, replica] { node_.replicas_->OnFailed(shard, replica); }));
}

void NodeImpl::RequestTurn(ShardId shard) {
  if (is_awaiting_turn_.insert(shard).second) awaiting_turn_.push_back(shard);
  ScheduleTurn();
}

void NodeImpl::ScheduleTurn() {
  if (turn_scheduled_ || log_ended_) return;
  turn_scheduled_ = true;
  env_.executor.Post(lifetime_.Guard([this] { Turn(); }));
}

void NodeImpl::Turn() {
  FLOTILLA_CHECK(turn_scheduled_);
  turn_scheduled_ = false;
  const std::vector<ShardId> shards = std::exchange(awaiting_turn_, {});
  for (const ShardId shard : shards) is_awaiting_turn_.erase(shard);
  for (const ShardId shard : shards) {
    if (Replica* replica = replicas_->Find(shard)) replica->Turn();
  }
  pacing_.write_rounds.EndTurn();
  if (pacing_.read_rounds.is_answered()) outbox_.DropHeldReadRounds();
  pacing_.read_rounds.EndTurn();
  ReportChangeOfSpace();
  // The replicas have only queued their records and messages. All of them leave together.
  log_->Submit();
  outbox_.Flush();
  forwarder_.OnUnsent(outbox_.TakeUnsent());
  if (space_.WantsCheckNow()) disk_->CheckSpace();
  // The disk and the peers are at work meanwhile.
  pacing_.in_place_bytes = options_.in_place_bytes;
  for (const ShardId shard : shards) {
    if (Replica* replica = replicas_->Find(shard)) replica->ApplyAndRead();
  }
}

void NodeImpl::Tick() {
  if (log_ended_) return;
  ++state_.ticks;
  state_.replicas = replicas_->running().size();
  const int64_t period = env_.clock.Now().time_since_epoch() / kIdleInterval;
  state_.ticks_idle_replicas = std::exchange(idle_period_, period) != period || space_.is_low() ||
                               state_.phase != NodePhase::kServing;
  // The loop walks a copy, because a tick may remove a replica.
  std::vector<std::shared_ptr<Replica>> replicas;
  replicas.reserve(state_.replicas);
  for (const auto& [shard, replica] : replicas_->running()) replicas.push_back(replica);
  for (const std::shared_ptr<Replica>& replica : replicas) replica->Tick();
  if (state_.phase == NodePhase::kServing) disk_->CheckHealth(replicas);
  const bool may_have_changed = state_.ticks_idle_replicas || state_.replicas <= kManyReplicas ||
                                !std::ranges::all_of(replicas, &Replica::IsIdle);
  if (may_have_changed) shard_peers_ = NodesInGroupsOf(replicas);
  // A leader consults only the clocks of its own group.
  for (const NodeId peer : shard_peers_) {
    if (IsConnected(peer)) AskForClock(peer);
  }
  ReportProgress();
  transport_.Tick();
  AdoptAvoidedPeers();
  broadcaster_.Tick(options_.tick);
  for (const auto& [peer, address] : peers_->addresses()) transport_.Seek(peer);
  for (const auto& [peer, record] : reporter_->nodes()) transport_.Seek(peer);
  saved_views_->RemoveUnused();
  retired_->Tick();
  metadata_->Tick();
  if (may_have_changed) AdoptSettings();
  replicas_->ReopenFailed();
  replicas_->ContinueKeeping();
  if (may_have_changed) replicas_->KeepMemoryBudgets();
  if (!was_ready_) {
    ticks_with_leader_ += CountLeaders().led > 0;
    was_ready_ = Ready();
  }
  disk_->CheckSpaceWhenDue();
  if (state_.ticks % kTicksBetweenLogChecks == 0) {
    for (const ShardId shard : log_->GroupsPinningOldest()) replicas_->ShrinkLogOf(shard);
  }
  if (space_.is_low()) {
    const bool is_urgent = log_->Status().disk_full || context_->RoomForCopies() == 0;
    const uint64_t ticks = is_urgent ? kTicksBetweenLogChecks : kTicksBetweenSavings;
    if (state_.ticks % ticks == 0 || space_.IsBacklogLarge()) replicas_->SaveLogSpace();
  }
  if (state_.phase == NodePhase::kServing && state_.ticks % kTicksBetweenFoundings == 0) {
    replicas_->FoundMissing();
    replicas_->AskAboutReplicas();
    if (reporter_->nodes().empty()) SeekStoredPeers();
    if (rollback_->went_back() && HasCaughtUp()) rollback_->OnAllCaughtUp();
  }
  ScheduleTurn();
  // The next tick counts from now, so one tick follows a pause. A burst of missed ticks would only
  // start elections (compare etcd#9939).
  tick_timer_ =
      env_.executor.PostAt(env_.clock.Now() + options_.tick, lifetime_.Guard([this] { Tick(); }));
}

void NodeImpl::AdoptSettings() {
  if (!join_->joined()) return;
  const kv::Limits before = LimitsIn(state_.settings);
  state_.settings = metadata_->Settings();
  broadcaster_.ReportOnlyKnownLosses(state_.settings.keep_subscribers);
  const kv::Limits limits = LimitsIn(state_.settings);
  if (limits == before) return;
  kv::RaiseLimits raised = RaisedAbove(dir_->identity().plan.limits, limits);
  if (options_.value_bytes_of_new_cluster.has_value())
    raised.max_value_bytes = limits.max_value_bytes;
  options_.limits = raised.AppliedTo(options_.limits);
  for (const auto& [shard, replica] : replicas_->running()) {
    replica->maintenance().ProposeWhenDue(LeaderMaintenance::kNewLimits);
  }
  if (env_.on_limits_raised != nullptr) env_.on_limits_raised(raised);
}

absl::StatusOr<BackupSource*> NodeImpl::BackupSourceOf(ShardId shard) {
  if (state_.phase != NodePhase::kServing)
    return absl::UnavailableError("this node is not serving");
  Replica* const replica = replicas_->Find(shard);
  if (replica == nullptr) return NoReplicaOf(shard);
  return &replica->backups();
}

absl::StatusOr<ScrubProgress> NodeImpl::Scrub(ShardId shard, LogIndex after) {
  if (state_.phase != NodePhase::kServing)
    return absl::UnavailableError("this node is not serving");
  Replica* const replica = replicas_->Find(shard);
  if (replica == nullptr) return NotForThisNode("this node has no replica of the shard");
  return replica->Scrub(after);
}

void NodeImpl::ChangeMembership(ShardId shard, const raft::ConfigurationChange& change,
                                absl::AnyInvocable<void(absl::Status)> done) {
  Replica* const replica = replicas_->Find(shard);
  if (replica == nullptr) return done(NoReplicaOf(shard));
  replica->membership().Change(change, std::move(done));
}

void NodeImpl::TransferLeadership(ShardId shard, NodeId target,
                                  absl::AnyInvocable<void(absl::Status)> done) {
  Replica* const replica = replicas_->Find(shard);
  if (replica == nullptr) return done(NoReplicaOf(shard));
  replica->membership().TransferLeadership(target, std::move(done));
}

void NodeImpl::SplitShard(ShardId shard, const kv::SplitShard& split,
                          absl::AnyInvocable<void(absl::Status)> done) {
  Replica* const replica = replicas_->Find(shard);
  if (replica == nullptr) return done(NoReplicaOf(shard));
  if (split.child >= kv::kFirstNamedShard) {
    return done(absl::InvalidArgumentError("shard ids from " + ToString(kv::kFirstNamedShard) +
                                           " on are reserved for the cluster to assign"));
  }
  if (metadata_->IsTaken(split.child)) {
    return done(absl::InvalidArgumentError("there is, or was, a shard " + ToString(split.child)));
  }
  replica->splitter().Split(split, std::move(done));
}

void NodeImpl::Fatal(absl::Status status) {
  log_ended_ = true;
  if (std::exchange(fatal_, true)) return;
  state_.phase = NodePhase::kFailed;
  detail_ = std::string(StdView(status.message()));
  env_.logger.Error("node_failed", {{"error", detail_}});
  env_.on_fatal(std::move(status));
}

void NodeImpl::Stop(Duration limit, Task done) {
  state_.phase = NodePhase::kStopping;
  env_.logger.Info("node_stopping");
  broadcaster_.BeginToStop();
  peer_file_->Flush();
  if (state_.cluster_version >= kv::kVersionWithSavedViews) {
    for (const auto& [shard, replica] : replicas_->running()) {
      for (const SavedViews::View& view : replica->views().All()) saved_views_->Add(view);
    }
  }
  StopWhenIdle(env_.clock.Now() + limit, std::move(done));
}

void NodeImpl::StopWhenIdle(MonoTime limit, Task done) {
  // Each poll asks again, because a successor may have caught up only now.
  for (const auto& [shard, replica] : replicas_->running()) {
    replica->membership().GiveUpLeadership();
  }
  // They would wait at their leader for longer than the stop may take.
  forwarder_.FailLockWaiters(ShuttingDown());
  const bool handing_over =
      std::any_of(replicas_->running().begin(), replicas_->running().end(),
                  [](const auto& replica) { return replica.second->membership().IsHandingOver(); });
  const bool has_saved =
      saved_views_->Save([this](ShardId shard, LogIndex upto) -> absl::StatusOr<bool> {
        Replica* const replica = replicas_->Find(shard);
        if (replica == nullptr || replica->HasFailed()) return NoReplicaOf(shard);
        if (replica->trimmer().EnsureFlushed(upto)) return true;
        if (context_->LacksSpace()) return absl::ResourceExhaustedError("the disk is full");
        return false;
      });
  const bool is_busy = budget_.requests() > 0 || !broadcaster_.IsIdle() || peer_file_->is_writing();
  if ((handing_over || !has_saved || is_busy) && env_.clock.Now() < limit) {
    env_.executor.PostAt(env_.clock.Now() + kStopPoll,
                         lifetime_.Guard([this, limit, done = std::move(done)]() mutable {
                           StopWhenIdle(limit, std::move(done));
                         }));
    return;
  }
  // The retry queue closes first, or it would hold the requests that the others refuse for
  // another try.
  retries_.Close(ShuttingDown());
  replicas_->Close(ShuttingDown());
  forwarder_.FailAll(ShuttingDown());
  broadcaster_.Stop();
  env_.executor.Cancel(tick_timer_);
  outbox_.Flush();
  log_ended_ = true;
  log_->Close(std::move(done));
}

NodeStatus NodeImpl::Status() const {
  NodeStatus status;
  status.self = join_->self();
  status.cluster = dir_->identity().cluster;
  status.cluster_version = state_.cluster_version;
  status.phase = state_.phase;
  status.detail = detail_.empty() ? join_->Describe() : detail_;
  for (const auto& [node, address] : peers_->addresses()) status.peers.push_back(address);
  status.connected.assign(transport_.connected().begin(), transport_.connected().end());
  status.stalled = transport_.Stalled();
  status.relayed = transport_.Relayed();
  status.metadata = metadata_->Status();
  const auto list = [&status](ReplicaStatus replica) {
    if (replica.shard == kv::kMetadataShard) {
      status.metadata.replica = std::move(replica);
    } else {
      status.replicas.push_back(std::move(replica));
    }
  };
  for (const auto& [shard, replica] : replicas_->running()) {
    list(replica->Status());
    status.went_back_in_time |= rollback_->MustAbstain(shard);
  }
  for (const auto& [shard, failed] : replicas_->failed()) {
    ReplicaStatus replica;
    replica.shard = shard;
    replica.raft.self = {options_.node, failed.replica};
    replica.failed = true;
    replica.failure = std::string(StdView(failed.why.message()));
    list(std::move(replica));
  }
  status.log = log_->Status();
  status.log.disk_full = context_->LacksSpace();
  status.disk = state_.disk_health.status();
  status.disk.lacks_inodes = space_.lacks_inodes();
  status.kept = replicas_->kept();
  return status;
}

// A failed replica counts as neither, because the node still serves its other shards.
NodeImpl::LeaderCount NodeImpl::CountLeaders() const {
  LeaderCount count;
  for (const auto& [shard, replica] : replicas_->running()) {
    if (replica->HasFailed()) continue;
    const std::set<NodeId>& avoided = state_.avoided_peers;
    if (replica->HasLeader() &&
        (avoided.empty() || !avoided.contains(replica->CurrentRoute().leader))) {
      ++count.led;
    } else if (replica->HasState()) {
      ++count.leaderless;
    }
  }
  return count;
}

bool NodeImpl::Ready() const {
  if (state_.phase != NodePhase::kServing || replicas_->IsBootstrappingAny() ||
      state_.disk_health.is_hung()) {
    return false;
  }
  // A starting node waits for the elections of all its shards, but not for one that cannot succeed.
  FLOTILLA_LIMIT(int64_t, kElectionsToAwait, 3, 1);
  const bool has_waited =
      was_ready_ || ticks_with_leader_ >= kElectionsToAwait * options_.raft.election_timeout_ticks;
  const LeaderCount count = CountLeaders();
  return count.led > 0 && (count.leaderless == 0 || has_waited);
}

}  // namespace flotilla::node
