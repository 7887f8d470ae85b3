#include "node/replica/replica.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/check.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/cluster_version.h"
#include "node/api/errors.h"

namespace flotilla::node {

namespace {

FLOTILLA_LIMIT(int, kFetchAttempts, 3, 2);

// Every kv::DigestPage passes here before it is proposed, and all other traffic of the scrubber
// follows from those entries.
bool MayScrub(const ReplicaShared& shared) {
  // A stalled engine admits few writes, and those are for clients. Only a batch renews the figure.
  const bool is_stalled =
      shared.engine_stats.stalled && shared.Now() < shared.apply_started + std::chrono::seconds(1);
  return shared.context.node.cluster_version >= kv::kVersionWithScrubbing && !is_stalled &&
         !shared.context.LacksSpace();
}

void MakeIndependent(ReplicaShared& shared) {
  // A snapshot is about to replace the rows that were compared.
  if (!shared.phase.is_running()) return;
  shared.copy_history.ancestors.emplace();
  shared.SaveCopyHistory();
}

Scrubber::Port ScrubberPort(ReplicaShared& shared, ReplicaWrites& writes,
                            std::function<void(bool)> discard) {
  ReplicaContext& context = shared.context;
  return {
      .options = context.options,
      .env = context.env,
      .metrics = context.metrics,
      .core = shared.core,
      .applier = shared.applier,
      .copy_history = shared.copy_history,
      .cluster_version = context.node.cluster_version,
      .may_propose = [&shared] { return MayScrub(shared); },
      .reserve = [&context](uint64_t bytes) { return context.pacing.scrub_rate.Reserve(bytes); },
      .propose =
          [&shared, &writes](kv::DigestPage page, WriteDone done) {
            writes.RunCommand(std::move(page), shared.Alive(std::move(done)));
          },
      .send = [&context](NodeId to, const PeerItem& item) { context.Send(to, item); },
      .discard = std::move(discard),
      .make_independent = [&shared] { MakeIndependent(shared); }};
}

}  // namespace

std::shared_ptr<Replica> Replica::Create(ReplicaStart start, ReplicaContext& context) {
  const bool is_contradicted = start.is_contradicted;
  std::shared_ptr<Replica> replica(new Replica(std::move(start), context));
  replica->shared_.lifetime = replica;
  if (is_contradicted) {
    replica->FailAndKeep(storage::KeepCause::kContradicted,
                         "its log has overwritten an entry that its tables contain");
  }
  return replica;
}

Replica::Replica(ReplicaStart start, ReplicaContext& context)
    : context_(context),
      shared_{.shard = start.raft.group,
              .self = start.raft.self,
              .context = context,
              .core = raft::RaftCore(context.options.raft, start.raft, start.seed),
              .applier = Applier(start.raft.group, std::move(start.state), context.env.sequences,
                                 context.env.executor, std::bind_front(&Replica::OnDurable, this),
                                 context.retired),
              .damage = ReplicaRepair::DamageOf(start),
              .fail = std::bind_front(&Replica::OnEngineFailed, this),
              .restart = std::bind_front(&Replica::Restart, this)},
      requests_(shared_, start.seed, start.split_at),
      membership_(shared_),
      sender_(
          shared_.shard, shared_.self, shared_.applier, shared_.copy_history, context,
          [this](raft::Member to, Term term, bool ok, LogIndex index) {
            if (ok) {
              context_.metrics.snapshots_sent.Add();
              requests_.writes().OnSnapshotSent();
            }
            shared_.core.SnapshotFinished(to, term, ok, index);
          },
          [this](const absl::Status& why) {
            OnEngineFailed(Annotate(why, "cannot read the state for a snapshot"));
          },
          std::bind_front(&ReplicaMembership::CanSpare, &membership_)),
      trimmer_(shared_, sender_, start.raft.snapshot.index),
      splitter_(shared_, requests_.writes(), membership_, trimmer_),
      scrubber_(
          shared_.shard, shared_.self,
          ScrubberPort(shared_, requests_.writes(), std::bind_front(&Replica::OnOutvoted, this))),
      installer_(shared_, requests_, membership_, history_check_, trimmer_, splitter_, maintenance_,
                 start.generation),
      repair_(shared_, history_check_, trimmer_, sender_, installer_, start),
      saved_commit_(shared_.core.commit()) {
  shared_.copy_history = std::move(start.copy_history);
  shared_.commit_in_history = shared_.core.commit();
  if (HasState()) shared_.applied = shared_.applier.state();
  trimmer_.DropUnreadable(start.lost_but_applied);
  if (context.host.MustAbstain(shared_.shard)) Abstain(/*was_resumed=*/false);
}

void Replica::Receive(raft::Message message) {
  if (!shared_.phase.is_running() || !history_check_.Admits(message) || !repair_.Admits(message))
    return;
  if (!requests_.low_disk().TakeRoomToAppend(message)) return;
  const auto& body = message.body;
  const bool is_routine = std::holds_alternative<raft::Heartbeat>(body) ||
                          std::holds_alternative<raft::HeartbeatResponse>(body) ||
                          std::holds_alternative<raft::ReadIndexRequest>(body) ||
                          std::holds_alternative<raft::ReadIndexResponse>(body);
  // Answering these changes nothing else, unless the core's outputs show it.
  const bool is_question = std::holds_alternative<raft::Heartbeat>(body) ||
                           std::holds_alternative<raft::ReadIndexRequest>(body);
  const bool needs_no_turn = IsIdle() || (is_question && !shared_.core.HasOutputs());
  shared_.core.Receive(std::move(message));
  if (!is_routine) return shared_.RequestTurn();
  needs_no_turn ? ContinueWithoutTurn() : context_.host.RequestTurn(shared_.shard);
}

void Replica::ContinueWithoutTurn() {
  if (TakeOutputs()) shared_.RequestTurn();
  context_.host.ScheduleTurn();
}

// It skips whole pairs, because an idle replica takes its ticks in pairs.
bool Replica::SkipsTick() const {
  const uint64_t tick = context_.node.ticks;
  return tick < context_.node.patient_until_tick && tick / 2 % 4 != 0 &&
         shared_.core.role() == raft::Role::kFollower && !shared_.core.leader().node.is_none() &&
         context_.host.CanAsk(shared_.core.leader().node);
}

// An idle replica takes its ticks in pairs, if the election timeout is long enough to hide that.
// This halves a leader's heartbeats.
void Replica::TickIdly() {
  if (SkipsTick()) return;
  const raft::RaftOptions& options = context_.options.raft;
  if (options.election_timeout_ticks >= 10 * options.heartbeat_ticks) {
    if (context_.node.ticks % 2 == 0) return;
    shared_.core.Tick();
  }
  shared_.core.Tick();
  ContinueWithoutTurn();
}

bool Replica::HasPeriodicWork() const {
  const kv::AppliedState& state = shared_.applied;
  return !shared_.phase.is_running() || !HasLeader() || !apply_queue_.empty() ||
         shared_.phase.is_applying() || requests_.pending_writes() > 0 ||
         !requests_.reads().IsIdle() || !state.txns.empty() || state.expiry.HasDeadlines() ||
         state.sweep_from.has_value() || splitter_.is_preparing() || scrubber_.IsScrubbing() ||
         sender_.IsDelivering() || shared_.engine_stats.write_limit > 0 || abstains_;
}

void Replica::OnSnapshotAnswer(const SnapshotAnswer& answer) {
  if (!shared_.phase.has_failed()) sender_.OnAnswer(answer);
}

void Replica::OnPeerLost(NodeId node) {
  if (!shared_.phase.is_running()) return;
  shared_.core.PeerLost(node);
  shared_.RequestTurn();
}

void Replica::OnPeerConnected(NodeId node) {
  if (!shared_.phase.is_running()) return;
  history_check_.OnPeerConnected();
  shared_.core.PeerConnected(node);
  if (shared_.core.HasOutputs()) shared_.RequestTurn();
}

absl::StatusOr<ScrubProgress> Replica::Scrub(LogIndex after) {
  if (!shared_.IsLeader()) return shared_.NotTheLeader();
  if (shared_.context.node.cluster_version < kv::kVersionWithScrubbing) {
    return absl::UnimplementedError(
        "a scrub needs cluster version 2: run flotilla cluster upgrade");
  }
  if (shared_.context.LacksSpace()) {
    return absl::ResourceExhaustedError("the disk of the shard's leader is full");
  }
  const bool was_scrubbing = scrubber_.IsScrubbing();
  const ScrubProgress progress =
      scrubber_.Request(after.is_none() ? std::max(shared_.core.commit(), LogIndex(1)) : after);
  // An idle replica would begin the pass late.
  if (!was_scrubbing && scrubber_.IsScrubbing()) shared_.RequestTurn();
  return progress;
}

void Replica::Tick() {
  if (IsIdle() && !context_.node.ticks_idle_replicas && shared_.phase.is_running()) {
    return TickIdly();
  }
  const bool is_quiet = context_.node.replicas > kManyReplicas && !HasPeriodicWork();
  shared_.quiet_ticks = is_quiet ? std::min(shared_.quiet_ticks + 1, kTicksUntilIdle) : 0;
  installer_.Tick();
  backups_.Tick();
  if (shared_.phase.has_failed()) return;
  history_check_.Tick();
  requests_.Tick();
  shared_.applier.views().DropUnused(shared_.Now());
  sender_.Tick(shared_.core.configuration());
  if (shared_.applier.waits_for_space()) shared_.applier.RetryApply();
  // A busy shard saves it with each entry. This comes first, because a leader's tick causes
  // outputs.
  if (std::exchange(commit_at_tick_, shared_.core.commit()) == shared_.core.commit()) SaveCommit();
  if (!shared_.phase.holds_snapshot() && !SkipsTick()) shared_.core.Tick();
  trimmer_.Tick();
  membership_.ContinueRepairs();
  splitter_.Tick();
  maintenance_.ProposeWhenDue(LeaderMaintenance::kTick);
  if (!HasFailed()) scrubber_.Tick();
  repair_.Tick();
  context_.host.RequestTurn(shared_.shard);
}

void Replica::SaveCommit() {
  // With outputs pending, the log may lack the entries, the term or the vote.
  if (shared_.core.commit() <= saved_commit_ || !shared_.phase.is_running() ||
      shared_.core.HasOutputs() || context_.LacksSpace()) {
    return;
  }
  const raft::RaftStatus status = shared_.core.Status();
  saved_commit_ = status.commit;
  const raft::HardState state{.term = status.term, .vote = status.vote, .commit = status.commit};
  context_.log.Enqueue(shared_.shard, storage::AppendRecord{.hard_state = state}, [] {});
}

void Replica::Obey(const ShardOrder& order) {
  if (!shared_.phase.is_running() || !IsLeader()) return;
  shared_.RequestTurn();
  if (const auto* members = std::get_if<ChangeMembers>(&order.what)) {
    membership_.Obey(*members);
  } else if (const auto* hand_over = std::get_if<HandOver>(&order.what)) {
    membership_.Obey(*hand_over);
  } else if (const auto* split = std::get_if<kv::SplitShard>(&order.what)) {
    splitter_.Split(*split, [](const absl::Status&) {});
  } else {
    splitter_.CallOff(std::get<kv::CallOffSplit>(order.what));
  }
}

void Replica::Campaign() {
  if (!shared_.phase.is_running()) return;
  shared_.core.Campaign();
  shared_.RequestTurn();
}

void Replica::CampaignAsChild(int attempts) {
  FLOTILLA_LIMIT(Duration, kPause, 5ms, 1ms);
  if (shared_.phase.has_failed() || HasLeader() || attempts == 0) return;
  const raft::Role role = shared_.core.role();
  if (role == raft::Role::kFollower || role == raft::Role::kPreCandidate) Campaign();
  context_.env.executor.PostAt(shared_.Now() + kPause,
                               shared_.Alive([this, attempts] { CampaignAsChild(attempts - 1); }));
}

void Replica::Abstain(bool was_resumed) {
  if (was_resumed) first_read_index_ = LogIndex();
  abstains_ = true;
  shared_.quiet_ticks = 0;
  VoteAgainIfCaughtUp();
  shared_.core.SetAbstains(abstains_);
}

// Every replica asks for a read index now and then. That index covers all committed entries, and
// so those that were committed on the word of this replica's lost log.
void Replica::VoteAgainIfCaughtUp() {
  if (!abstains_) return;
  const bool has_caught_up =
      !first_read_index_.is_none() && shared_.core.applied() >= first_read_index_;
  // Once the log has forked, the members that it contradicts will not lead it, and its own side may
  // need its vote.
  if (!has_caught_up && !history_check_.has_met_contradiction()) return;
  abstains_ = false;
  shared_.core.SetAbstains(false);
  context_.host.OnCaughtUp(shared_.shard);
}

void Replica::Turn() {
  if (shared_.phase.has_failed()) return;
  CheckInvariants();
  VoteAgainIfCaughtUp();
  if (shared_.core.leader().node.is_none()) requests_.RefuseRetriedByForwarder();
  if (!shared_.phase.holds_snapshot()) {
    maintenance_.ProposeWhenDue(LeaderMaintenance::kTurn);
    requests_.ProposeOrForwardWrites();
    requests_.reads().Register();
  }
  if (TakeOutputs()) shared_.quiet_ticks = 0;
  if (shared_.phase.has_failed()) return;
  splitter_.ContinueChild();
  // A snapshot waits until the child is made of the state that it replaces.
  const bool quiet = outstanding_persists_ == 0 && outstanding_fetches_ == 0 &&
                     !shared_.phase.is_applying() && !trimmer_.compacting() &&
                     !splitter_.blocks_apply() && apply_queue_.empty();
  if (shared_.phase.is_draining() && quiet) installer_.Install();
  requests_.ArmDeadlineTimer();
}

bool Replica::TakeOutputs() {
  bool has_news = false;
  while (!shared_.phase.is_installing() && !shared_.phase.has_failed() &&
         shared_.core.HasOutputs()) {
    raft::Outputs outputs = shared_.core.TakeOutputs();
    if (!outputs.data_loss.empty()) {
      outputs.is_contradicted ? FailAndKeep(storage::KeepCause::kContradicted, outputs.data_loss)
                              : FailAsSuspect(outputs.data_loss);
      break;
    }
    has_news |= outputs.role_change || outputs.persist || !outputs.committed.empty() ||
                !outputs.snapshots.empty() ||
                (!outputs.reads.empty() && requests_.pending_reads() > 0);
    CarryOut(std::move(outputs));
  }
  return has_news;
}

void Replica::CheckInvariants() const {
  if (shared_.phase.is_installing()) {
    // Nothing that refers to the old state or the old log is left.
    FLOTILLA_CHECK_EQ(outstanding_persists_, size_t{0});
    FLOTILLA_CHECK_EQ(outstanding_fetches_, size_t{0});
    FLOTILLA_CHECK(apply_queue_.empty());
    FLOTILLA_CHECK(!trimmer_.compacting());
  } else if (HasState()) {
    FLOTILLA_CHECK_EQ(shared_.applied.index, shared_.core.applied());
    FLOTILLA_CHECK_LE(shared_.applied.index, shared_.core.commit());
  }
}

void Replica::ApplyAndRead() {
  if (shared_.phase.has_failed()) return;
  if (!splitter_.blocks_apply()) ApplyNext();
  requests_.reads().Serve();
}

void Replica::CarryOut(raft::Outputs outputs) {
  if (outputs.persist.has_value() && !outputs.persist->entries.empty()) {
    history_check_.OnAppend(outputs.persist->entries);
    repair_.OnAppend(outputs.persist->entries.front().index);
  }
  shared_.commit_in_history = shared_.core.commit();
  if (outputs.role_change.has_value()) OnRoleChange(*outputs.role_change);
  for (const raft::Message& message : outputs.messages) history_check_.Send(message);
  if (outputs.persist.has_value()) Persist(*std::move(outputs.persist));
  if (!outputs.committed.empty()) {
    requests_.writes().MarkStage(Stage::kCommitted, outputs.committed.back().index);
    for (raft::Entry& entry : outputs.committed) apply_queue_.Add(std::move(entry));
  }
  for (const raft::ReadReady& ready : outputs.reads) {
    if (first_read_index_.is_none()) first_read_index_ = ready.index;
    requests_.reads().OnReadReady(ready);
  }
  for (const raft::FetchRequest& fetch : outputs.fetches) Fetch(fetch);
  if (shared_.IsDamaged()) return;
  for (const raft::SnapshotRequest& request : outputs.snapshots) {
    if (membership_.MayHaveLastRowsOfChild(request.to)) {
      // The core asks again after the next heartbeat.
      shared_.core.SnapshotFinished(request.to, request.term, /*ok=*/false, LogIndex());
    } else {
      sender_.Start(request);
    }
  }
}

void Replica::Persist(raft::PersistRequest request) {
  // The record of a snapshot must be the shard's next one.
  FLOTILLA_CHECK(!shared_.phase.is_installing());
  ++outstanding_persists_;
  requests_.writes().OnAppended(request.entries);
  if (request.hard_state.has_value()) saved_commit_ = request.hard_state->commit;
  const LogIndex last = request.entries.empty() ? LogIndex() : request.entries.back().index;
  storage::AppendRecord record{.hard_state = request.hard_state,
                               .entries = std::move(request.entries),
                               .must_sync = request.must_sync};
  context_.log.Enqueue(
      shared_.shard, std::move(record),
      shared_.Alive([this, last, ticket = request.ticket,
                     messages = std::move(request.messages_after), queued = shared_.Now()] {
        FLOTILLA_CHECK_GT(outstanding_persists_, size_t{0});
        --outstanding_persists_;
        context_.metrics.log_append.Observe(shared_.Now() - queued);
        for (const raft::Message& message : messages) history_check_.Send(message);
        shared_.core.AppendDone(ticket);
        if (!last.is_none()) requests_.writes().MarkStage(Stage::kDurable, last);
        shared_.RequestTurn();
      }));
}

void Replica::ApplyNext() {
  if (shared_.phase.is_applying() || shared_.phase.is_installing() || apply_queue_.empty()) return;
  FLOTILLA_CHECK(shared_.applier.has_state());
  const bool awaited = IsLeader() || requests_.pending_reads() > 0;
  if (!awaited && ShouldDelayApply()) return;
  if (!trimmer_.EnsureRoomToApply()) return;
  shared_.phase.BeginApply();
  shared_.apply_started = shared_.Now();
  shared_.applier.Apply(apply_queue_.TakeAll(),
                        shared_.Alive([this](absl::StatusOr<Applier::Applied> applied) {
                          OnApplied(std::move(applied));
                        }),
                        awaited ? &context_.pacing.in_place_bytes : nullptr);
}

// A row costs much less in a large batch. Each tick brings a turn, which looks at the time again.
bool Replica::ShouldDelayApply() {
  // The core accepts no entries beyond its limit, so waiting for more would stall the leader.
  const size_t most_bytes =
      std::min(context_.options.gather_bytes, context_.options.raft.max_unapplied_bytes / 2);
  return HasLeader() && !shared_.phase.holds_snapshot() && apply_queue_.bytes() < most_bytes &&
         shared_.Now() < shared_.apply_started + context_.options.gather_for &&
         apply_queue_.MayBeAppliedLate();
}

void Replica::OnApplied(absl::StatusOr<Applier::Applied> applied) {
  shared_.phase.EndApply();
  context_.metrics.apply.Observe(shared_.Now() - shared_.apply_started);
  if (!applied.ok()) {
    OnEngineFailed(Annotate(applied.status(), "cannot apply"));
    return;
  }
  // The state advances entry by entry, and only over committed ones.
  FLOTILLA_CHECK_EQ(applied->state.index, shared_.applied.index + applied->results.size());
  FLOTILLA_CHECK_LE(applied->state.index, shared_.core.commit());
  const bool ends_sweep =
      shared_.applied.sweep_from.has_value() && !applied->state.sweep_from.has_value();
  shared_.applied = std::move(applied->state);
  shared_.engine_stats = applied->stats;
  shared_.fields_written += applied->fields_written;
  context_.metrics.entries_applied.Add(applied->results.size());
  apply_queue_.PutBack(std::move(applied->rest));
  shared_.core.ApplyDone(shared_.applied.index);
  for (const kv::EntryResult& result : applied->results) {
    for (const uint64_t view : result.views_to_drop) views().Drop(view);
  }
  if (applied->view != nullptr) views().Pin(applied->view, shared_.Now());
  requests_.reads().recent_writes().Record(applied->written_queues, shared_.applied.index);
  requests_.OnApplied(std::move(applied->results));
  requests_.WakeWaiters(applied->deleted_keys);
  membership_.SettleWaiters();
  splitter_.OnApplied(std::move(applied->draft));
  if (applied->page != nullptr) {
    // The next page waits for the followers' digests of this one.
    if (IsLeader()) shared_.core.AnnounceCommit();
    scrubber_.OnPage(std::move(applied->page));
  }
  trimmer_.OnApplied(*applied);
  // A snapshot holds the flushed state, which would go on including the other half of a split.
  if (ends_sweep) trimmer_.EnsureFlushed(shared_.applied.index);
  if (membership_.IsRemoved()) context_.host.OnRemoved(shared_.shard, shared_.self.replica);
  shared_.RequestTurn();
}

void Replica::OnDurable(storage::DurablePoint point) {
  if (trimmer_.OnDurable(std::move(point)) && splitter_.AwaitsFlush()) shared_.RequestTurn();
}

void Replica::OnRoleChange(const raft::RoleChange& change) {
  context_.env.logger.Info("role_changed", {{"shard", shared_.shard},
                                            {"role", raft::ToString(change.role)},
                                            {"term", change.term},
                                            {"leader", change.leader.node}});
  if (change.leader != last_leader_) context_.metrics.leader_changes.Add();
  last_leader_ = change.leader;
  requests_.OnRoleChange();
  membership_.OnRoleChange(change);
  if (change.role == raft::Role::kLeader) return;
  splitter_.AbortPreparation(absl::AbortedError("leadership changed before the split"));
  requests_.OnLeadershipLost();
  sender_.PauseAll();
}

void Replica::Fetch(const raft::FetchRequest& request, int attempt) {
  ++outstanding_fetches_;
  context_.log.ReadEntries(
      shared_.shard, request.first, request.last, request.max_bytes,
      shared_.Alive(std::bind_front(&Replica::OnFetched, this, request, attempt)));
}

void Replica::OnFetched(const raft::FetchRequest& request, int attempt,
                        absl::StatusOr<std::vector<raft::Entry>> entries) {
  FLOTILLA_CHECK_GT(outstanding_fetches_, size_t{0});
  --outstanding_fetches_;
  if (absl::IsDataLoss(entries.status())) {
    // A disk may fail one read and not the next, and the damage may lie in a later entry.
    if (attempt < kFetchAttempts) return Fetch({request.first, request.first, 0}, attempt + 1);
    context_.env.logger.Error(
        "log_entries_unreadable",
        {{"shard", shared_.shard}, {"error", std::string(StdView(entries.status().message()))}});
    trimmer_.DropUnreadable(request.first);
  }
  // Missing entries were compacted, overwritten or lost. The core finds out what its peer needs
  // now.
  shared_.core.EntriesFetched(entries.ok() ? *std::move(entries) : std::vector<raft::Entry>());
  shared_.RequestTurn();
}

void Replica::OnEngineFailed(const absl::Status& why) {
  if (shared_.phase.has_failed()) return;
  // The error may be that of a state that a snapshot has replaced, and a new start will tell.
  if (absl::IsDataLoss(why) && context_.RepairsInPlace())
    return Restart(shared_.phase.is_installing() ? absl::OkStatus() : why);
  Fail(why);
}

void Replica::Restart(const absl::Status& table_damage) {
  if (shared_.phase.has_failed()) return;
  // Without its tables, the next start knows only this commit index.
  SaveCommit();
  restart_with_ = table_damage;
  const absl::Status& cause = table_damage.ok() ? shared_.damage : table_damage;
  Stop(absl::UnavailableError(cause.ok() ? "it is starting again" : cause.message()));
}

void Replica::Fail(const absl::Status& why) {
  if (shared_.phase.has_failed()) return;
  Stop(why);
  context_.env.logger.Error(
      "replica_failed", {{"shard", shared_.shard}, {"error", std::string(StdView(why.message()))}});
}

void Replica::Stop(const absl::Status& why) {
  shared_.phase.Fail(why);
  shared_.core.StepDown();
  sender_.AbortAll();
  splitter_.DropDraft();
  FailAll(ReplicaFailed(why));
  context_.host.OnFailed(shared_.shard, shared_.self.replica);
}

// The node marks it as suspect once its state is safe, because that mark drops its entries.
void Replica::FailAndKeep(storage::KeepCause cause, std::string_view why) {
  keep_cause_ = cause;
  Fail(absl::DataLossError(std::string(why)));
}

void Replica::FailAsSuspect(std::string_view why) {
  // A restart must not make it a voter again.
  context_.log.Enqueue(shared_.shard, storage::SuspectRecord(), [] {});
  shared_.RequestTurn();
  Fail(absl::DataLossError(std::string(why)));
}

void Replica::OnOutvoted(bool is_damaged) {
  // A snapshot is about to replace the rows that were judged.
  if (!shared_.phase.is_running() || shared_.IsDamaged()) return;
  if (is_damaged && context_.RepairsInPlace())
    return Restart(absl::DataLossError("a scrub has found its tables damaged"));
  constexpr std::string_view kWhy = "its rows differ from the majority's; it must be replaced";
  // Rows with sound checksums may be the right ones.
  is_damaged ? FailAsSuspect(kWhy) : FailAndKeep(storage::KeepCause::kOutvoted, kWhy);
}

std::optional<storage::KeepCause> Replica::KeepCause() const {
  return history_check_.was_ahead_of_leader() ? storage::KeepCause::kContradicted : keep_cause_;
}

void Replica::FailAll(const Error& error) {
  requests_.FailAll(error);
  membership_.FailAll(absl::UnavailableError(error.message));
  splitter_.AbortPreparation(absl::UnavailableError(error.message));
}

}  // namespace flotilla::node
