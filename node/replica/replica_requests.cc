#include "node/replica/replica_requests.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <variant>

#include "base/check.h"
#include "base/status_macros.h"
#include "kv/cluster_version.h"
#include "kv/command.h"
#include "kv/redis/shortening.h"
#include "node/api/errors.h"

namespace flotilla::node {

namespace {

// A command of the shard's own has this long to be committed and applied.
constexpr Duration kCommandLimit = std::chrono::seconds(10);
// Below cluster version 3, this much of an outage counts by default, by the leader's wall clock.
constexpr Duration kOutageMaxOfOneClock = std::chrono::minutes(1);

// A new replica, such as the child of a split, has had no outage.
Duration OutageMax(const ReplicaShared& shared, bool is_new_child) {
  const bool is_new = !shared.applier.has_state() || is_new_child;
  return is_new ? Duration::zero()
                : shared.context.options.expiry_outage_max.value_or(kOutageMaxOfOneClock);
}

// A transaction that has waited for a leader must not reach the log without a coordinator.
void TakeStepsAfterElection(PendingWrites& writes, Transactions& txns) {
  for (PendingWrite& write : writes.TakeWaiting()) {
    if (Transactions::Takes(kv::TagNumberOf(View(write.request.command))) && !write.handles_locks) {
      txns.Take(std::move(write));
    } else {
      writes.Add(std::move(write));
    }
  }
}

}  // namespace

ReplicaRequests::ReplicaRequests(ReplicaShared& shared, uint64_t seed,
                                 std::optional<MonoTime> split_at)
    : shared_(shared),
      context_(shared.context),
      throttle_(context_.env.clock, context_.env.executor, [&shared] { shared.RequestTurn(); }),
      locks_(context_.env.clock, std::bind_front(&ReplicaRequests::AddToNextEntry, this)),
      txns_(MakeTxnContext(), Random(~seed)),
      load_(shared.Now()),
      meter_(Random(seed).Split(), /*samples=*/false, shared.Now()),
      clock_(split_at.value_or(shared.Now()), OutageMax(shared, split_at.has_value())) {}

ReplicaRequests::~ReplicaRequests() {
  context_.env.executor.Cancel(deadline_timer_);
  context_.env.executor.Cancel(reap_timer_);
}

TxnContext ReplicaRequests::MakeTxnContext() {
  const auto read_again = [this](PendingRead read) { reads_.AddReady(std::move(read)); };
  return {.applied = shared_.applied,
          .env = context_.env,
          .metrics = context_.metrics,
          .router = context_.host,
          .parked = context_.pacing.lock_waiters,
          .leader_term =
              [this] { return shared_.phase.has_failed() ? Term() : CurrentLeaderTerm().term; },
          .request_turn = [this] { shared_.RequestTurn(); },
          .propose = std::bind_front(&ReplicaRequests::AddToNextEntry, this),
          .read_again = read_again,
          .take_room =
              [this](uint64_t bytes) {
                return context_.node.disk_low ? TakeRoomToRewrite(bytes) : std::nullopt;
              }};
}

// These checks need only local knowledge. The state machine checks ownership again, per command.
std::optional<Error> ReplicaRequests::Refuse(const RequestContext& context,
                                             const Target& target) const {
  if (shared_.phase.has_failed()) return ReplicaFailed(shared_.phase.failure());
  if (context.deadline <= shared_.Now()) return DeadlineExceeded(Outcome::kNotApplied);
  if (shared_.applied.restore.running && context.principal != kNodePrincipal) return Restoring();
  const uint64_t version = shared_.applied.descriptor.version;
  if (target.version != 0 && shared_.applier.has_state() && target.version != version) {
    return WrongShard(shared_.CurrentRoute());
  }
  return std::nullopt;
}

void ReplicaRequests::Write(PendingWrite write) {
  const WriteRequest& request = write.request;
  std::optional<Error> refusal = Refuse(request.context, request.target);
  if (!refusal.has_value() && shared_.IsLeader()) {
    const bool full = context_.log.Status().disk_full || shared_.applier.waits_for_space();
    if (full || (context_.node.disk_low && kv::Summarize(View(request.command)).needs_space)) {
      refusal = DiskFull();
    } else if (context_.log.Status().overloaded) {
      refusal = Overloaded("the log's disk is behind");
    } else if (shared_.engine_stats.stalled && writes_.has_waiting()) {
      refusal = Overloaded("the storage engine is behind with its compactions");
    }
    const bool is_overloaded = refusal.has_value() && refusal->reason == Reason::kOverloaded;
    if (is_overloaded && kv::PassesOverload(View(request.command))) refusal.reset();
  }
  if (refusal.has_value()) return write.Answer({.error = *std::move(refusal), .result = {}});
  if (context_.node.disk_low && shared_.IsLeader()) return WriteIfShortening(std::move(write));
  Queue(std::move(write));
}

// On a low disk, a write that sets expiries or reads waits for a look at its keys. A transaction
// that only reads leaves its session, which would store the answer.
void ReplicaRequests::WriteIfShortening(PendingWrite write) {
  absl::StatusOr<kv::Command> command = kv::DecodeCommand(View(write.request.command));
  if (command.ok() && kv::OnlyReads(command->operation)) {
    std::optional<Error> refusal = TakeRoomToRewrite(View(write.request.command).size());
    if (refusal.has_value()) return write.Answer({.error = *std::move(refusal), .result = {}});
    command->identity = {};
    write.request.command = MakeBytes(kv::EncodeCommand(*command));
    return Queue(std::move(write));
  }
  auto* const call = command.ok() ? std::get_if<kv::redis::Call>(&command->operation) : nullptr;
  if (call == nullptr) return Queue(std::move(write));
  const uint64_t now_ms = kv::UnixMillis(context_.env.clock.WallNow());
  kv::redis::ReadCall question = kv::redis::ReadOfExpiries(*call, now_ms);
  if (question.call.commands.empty()) return Queue(std::move(write));
  PendingRead read;
  read.request.context.principal = kNodePrincipal;
  read.request.context.deadline = write.request.context.deadline;
  read.request.level = ReadLevel::kStale;
  read.request.read.operation = std::move(question);
  // Every read is answered, and one that outlasts the replica gets an error.
  read.done = [this, now_ms, asked = std::move(*call),
               held = std::move(write)](ReadReply reply) mutable {
    if (!reply.error.ok()) return held.Answer({.error = std::move(reply.error), .result = {}});
    std::vector<kv::redis::Reply> replies;
    for (std::optional<kv::Row>& row : reply.result.rows) replies.push_back(std::move(row->value));
    std::optional<Error> refusal =
        TakeRoomToRewrite(kv::redis::BytesToShorten(asked, replies, now_ms));
    if (refusal.has_value()) return held.Answer({.error = *std::move(refusal), .result = {}});
    Queue(std::move(held));
  };
  Read(std::move(read));
}

// A few bytes of command can write a whole value again, and so take the room that deletes need.
std::optional<Error> ReplicaRequests::TakeRoomToRewrite(std::optional<uint64_t> bytes) {
  // The key of a delete can be as long.
  constexpr uint64_t kAsSmallAsADelete = 4 << 10;
  if (!bytes.has_value()) return DiskFull();
  if (*bytes <= kAsSmallAsADelete) return std::nullopt;
  if (*bytes > context_.node.rewrite_bytes_max) return DiskFull();
  if (context_.pacing.rewritten_bytes + *bytes > context_.node.rewrite_bytes_max) {
    return Overloaded("the disk is nearly full, so large requests are admitted slowly");
  }
  context_.pacing.rewritten_bytes += *bytes;
  return std::nullopt;
}

void ReplicaRequests::Queue(PendingWrite write) {
  const uint8_t tag = kv::TagNumberOf(View(write.request.command));
  // A follower only forwards the write.
  if (shared_.IsLeader()) {
    CountServed([&write] { return kv::Summarize(View(write.request.command)).slot; });
    context_.pacing.write_rounds.OnRequest();
    if (Transactions::Takes(tag)) return txns_.Take(std::move(write));
    if (tag == kv::Lock::kTags[0].number) {
      absl::StatusOr<kv::Command> command = kv::DecodeCommand(View(write.request.command));
      if (!command.ok()) return write.Answer({.error = InvalidRequest(command.status())});
      return locks_.Add(std::move(write), std::get<kv::Lock>(std::move(command->operation)));
    }
  } else if (Transactions::Takes(tag)) {
    has_untaken_steps_ = true;
  }
  AddToNextEntry(std::move(write));
}

void ReplicaRequests::AddToNextEntry(PendingWrite write) {
  writes_.Add(std::move(write));
  shared_.RequestTurn();
}

void ReplicaRequests::RunCommand(kv::Operation operation, WriteDone done) {
  PendingWrite write;
  write.ends_entry = std::holds_alternative<kv::Reap>(operation);
  write.request.context.deadline = shared_.Now() + kCommandLimit;
  write.request.target = {.shard = shared_.shard, .version = 0, .forwarded = true};
  write.request.command = MakeBytes(kv::EncodeCommand({.operation = std::move(operation)}));
  if (std::optional<Error> refusal = context_.RefuseIfTooNew(View(write.request.command))) {
    return done({.error = *std::move(refusal), .result = {}});
  }
  write.done = std::move(done);
  AddToNextEntry(std::move(write));
}

void ReplicaRequests::ReapWhenDue() {
  const MonoTime earliest = reap_pace_.earliest();
  std::optional<MonoTime> due =
      AwaitsFirstTick() ? earliest : clock_.NextReapAt(shared_.applied.expiry, earliest);
  if (const std::optional<MonoTime> search = reap_pace_.NextSearchAt(shared_.applied.expiry)) {
    due = std::min(due.value_or(*search), *search);
  }
  if (!due.has_value() || reaping_ || !shared_.IsLeader()) return;
  const MonoTime now = shared_.Now();
  if (*due <= now) {
    reaping_ = true;
    RunCommand(reap_pace_.BeginPage(now, shared_.applied, shared_.fields_written),
               shared_.Alive([this](const WriteReply& reply) {
                 reaping_ = false;
                 reap_pace_.EndPage(reply.result.deleted);
               }));
  } else if (*due < now + context_.options.tick) {
    context_.env.executor.Cancel(reap_timer_);
    reap_timer_ =
        context_.env.executor.PostAt(*due, shared_.Alive([this] { shared_.RequestTurn(); }));
  }
}

void ReplicaRequests::TrimHistoryWhenDue() {
  if (!shared_.IsLeader()) return;
  const std::optional<kv::TrimHistory> page = history_pace_.BeginPage(
      shared_.applied, context_.options, shared_.Now(), context_.node.disk_low);
  if (!page.has_value()) return;
  RunCommand(*page, shared_.Alive([this](const WriteReply& reply) {
    history_pace_.EndPage(reply.error.ok() && !reply.result.conditions_held);
  }));
}

void ReplicaRequests::OnAppended(const std::vector<raft::Entry>& entries) {
  const Term own_term = shared_.IsLeader() ? shared_.core.term() : Term();
  const auto is_received = [&](const raft::Entry& entry) {
    return entry.kind == raft::EntryKind::kCommand && entry.term != own_term;
  };
  if (std::ranges::any_of(entries, is_received)) clock_.OnReceived(shared_.Now());
  outage_.OnAppended(entries, shared_.core.term());
}

// A leader's first entry has no command, and so leaves the shard's clock where it stood.
bool ReplicaRequests::AwaitsFirstTick() const {
  const kv::AppliedState& applied = shared_.applied;
  return applied.expiry.HasDeadlines() && applied.expiry.last_tick.term < applied.term &&
         context_.node.cluster_version >= kv::kVersionWithMajorityTime;
}

LogIndex ReplicaRequests::ReadableIndex() const {
  return AwaitsFirstTick() ? LogIndex() : shared_.applied.index;
}

std::optional<kv::Elapsed> ReplicaRequests::ElapsedToLog(MonoTime now, WallTime stamp) const {
  // Version 1 has no deadlines, and its entries have no place for the time.
  if (context_.node.cluster_version < kv::kVersionWithElapsedTime) return kv::Elapsed();
  kv::Elapsed elapsed = clock_.ElapsedAt(now);
  if (context_.node.cluster_version < kv::kVersionWithMajorityTime) return elapsed;
  elapsed.cluster_version = context_.node.cluster_version;
  const PeerClocks::Verdict verdict =
      context_.node.peer_clocks.Consult(shared_.core.configuration(), now, stamp);
  elapsed.majority = kv::MajorityTime{.latest_ms = verdict.time.latest_ms};
  if (context_.options.expiry_outage_max.has_value()) return elapsed;
  elapsed.outage_ms_max = 0;
  // Only this entry can count the outage: a later one would age the keys written in between, too.
  // Entries that are yet to be applied may set deadlines.
  const bool may_owe_tick = shared_.applied.term < shared_.core.term() || AwaitsFirstTick();
  if (!may_owe_tick) return elapsed;
  if (!verdict.is_final) return outage_.suspects_outage() ? std::nullopt : std::optional(elapsed);
  // Even without a suspicion: a process that was paused takes an old entry for a recent one.
  elapsed.majority = verdict.time;
  if (!verdict.agree && outage_.suspects_outage()) {
    context_.env.logger.Warning(
        "clocks_disagree", {{"shard", shared_.shard},
                            {"difference_ms", verdict.time.latest_ms - verdict.time.earliest_ms}});
  }
  return elapsed;
}

void ReplicaRequests::ProposeOrForwardWrites() {
  if (has_untaken_steps_ && shared_.IsLeader()) {
    has_untaken_steps_ = false;
    TakeStepsAfterElection(writes_, txns_);
  }
  txns_.Turn(writes_.has_waiting());
  if (!writes_.has_waiting()) return;
  if (shared_.IsLeader()) {
    ProposeInRound();
  } else if (context_.host.CanAsk(shared_.core.leader().node)) {
    ForwardWaitingWrites();
  }
  // Otherwise the writes wait for a reachable leader, or for their deadlines.
}

void ReplicaRequests::ProposeInRound() {
  if (!throttle_.MayPropose()) return;
  const bool joins = context_.pacing.write_rounds.MayJoin(shared_.shard);
  const bool full = writes_.waiting_bytes() >= context_.options.max_entry_bytes;
  if (!joins && !full) return;
  const size_t waiting_bytes = writes_.waiting_bytes();
  ProposeWaiting();
  throttle_.OnProposed(waiting_bytes - writes_.waiting_bytes());
  if (joins && writes_.in_flight() > 0) context_.pacing.write_rounds.Await(shared_.shard);
}

void ReplicaRequests::ProposeWaiting() {
  FLOTILLA_CHECK(shared_.IsLeader());
  FLOTILLA_CHECK(!shared_.phase.holds_snapshot());
  const MonoTime now = shared_.Now();
  const WallTime log_time = context_.env.clock.WallNow();
  while (writes_.has_waiting()) {
    const std::optional<kv::Elapsed> logged = ElapsedToLog(now, log_time);
    // Each tick of the node brings another try.
    if (!logged.has_value()) return;
    std::vector<PendingWrite> batch = writes_.TakeBatch(context_.options.max_entry_bytes);
    std::vector<std::string_view> commands;
    commands.reserve(batch.size());
    for (const PendingWrite& write : batch) commands.push_back(View(write.request.command));
    const absl::StatusOr<raft::Position> position =
        shared_.core.Propose(MakeBytes(kv::EncodeEntryPayload(log_time, commands, *logged)));
    if (!position.ok()) {
      // Too much is uncommitted, or leadership is on its way elsewhere: both pass.
      writes_.ReturnBatch(std::move(batch));
      return;
    }
    clock_.OnProposed(clock_.ElapsedAt(now));
    context_.metrics.entries_proposed.Add();
    context_.metrics.commands_proposed.Add(batch.size());
    writes_.Proposed(*position, std::move(batch));
    writes_.Stamp(&Milestones::begun, position->index, now);
    if (context_.env.stages != nullptr) {
      writes_.Mark(*context_.env.stages, Stage::kProposed, position->index, now);
    }
  }
}

void ReplicaRequests::OnApplied(std::vector<kv::EntryResult> results) {
  freshness_.Applied(ReadableIndex());
  // The reads of the followers wait for a leader's first tick as well.
  const Term ticked = shared_.applied.expiry.last_tick.term;
  if (ticked > std::exchange(last_tick_term_, ticked) && shared_.IsLeader()) {
    shared_.core.AnnounceCommit();
  }
  MarkStage(Stage::kApplied, shared_.applied.index);
  for (kv::EntryResult& result : results) {
    for (auto& [write, holder] : writes_.Applied(std::move(result))) {
      txns_.waiters().Park(std::move(write), holder);
    }
  }
  txns_.OnApplied();
  if (writes_.in_flight() == 0) context_.pacing.write_rounds.OnAnswered(shared_.shard);
}

void ReplicaRequests::WakeWaiters(const std::vector<std::string>& deleted_keys) {
  ReleaseParkedReads(MonoTime::min());
  const sharding::ShardDescriptor& shard = shared_.applied.descriptor;
  const bool has_split = std::exchange(locks_shard_version_, shard.version) != shard.version;
  if (locks_.empty()) return;
  if (has_split) locks_.Fail(WrongShard(shared_.CurrentRoute()), shard.arc);
  for (const std::string& key : deleted_keys) locks_.OnDeleted(key);
}

void ReplicaRequests::ReleaseParkedReads(MonoTime now) {
  if (parked_reads_.empty()) return;
  for (PendingRead& read : parked_reads_.TakeDue(shared_.applied, now)) Queue(std::move(read));
}

void ReplicaRequests::OnSnapshotInstalled(LogIndex index) {
  writes_.AppliedWithoutResults(index);
  freshness_.Applied(ReadableIndex());
  clock_.OnReceived(shared_.Now());
  outage_.OnSnapshotInstalled();
}

void ReplicaRequests::MarkStage(Stage stage, LogIndex upto) {
  if (writes_.in_flight() == 0) return;
  if (stage == Stage::kDurable) writes_.Stamp(&Milestones::synced, upto, shared_.Now());
  if (stage == Stage::kCommitted) writes_.Stamp(&Milestones::agreed, upto, shared_.Now());
  if (context_.env.stages != nullptr) {
    writes_.Mark(*context_.env.stages, stage, upto, shared_.Now());
  }
}

// The queue retries a write that a former leader has refused. Any other answer goes to the caller,
// because the write may have happened.
void ReplicaRequests::ForwardWaitingWrites() {
  const NodeId leader = shared_.core.leader().node;
  for (PendingWrite& write : writes_.TakeWaiting()) {
    if (write.request.target.forwarded) {
      write.Answer({.error = NotLeader(shared_.CurrentRoute()), .result = {}});
      continue;
    }
    context_.metrics.writes_forwarded.Add();
    write.retry.queue = &context_.retries;
    context_.forwarder.Write(leader, std::move(write));
  }
}

void ReplicaRequests::Tick() {
  throttle_.Tick(shared_.engine_stats.level0_files);
  load_.Tick(shared_.Now());
  meter_.set_samples(context_.node.settings.split_load > 0);
  meter_.Tick(shared_.Now(), CurrentLeaderTerm());
  reads_wait_for_tick_ = false;
  ReleaseParkedReads(shared_.Now());
  txns_.Tick();
  // A waiting lock would hold up the shutdown of a node that nobody takes over from.
  if (context_.node.phase == NodePhase::kStopping) locks_.Fail(ShuttingDown());
  if (!IsBehind()) return;
  // Catching up may take minutes. The router retries these reads at another member.
  for (PendingRead& read : reads_.TakeRetriedByNode(shared_.applied.index)) {
    read.Answer({.error = NoLeader(), .result = {}, .lag = {}});
  }
}

void ReplicaRequests::OnRoleChange() {
  // The new leader can be asked at once.
  reads_wait_for_tick_ = false;
  ReleaseParkedReads(MonoTime::max());
  if (writes_.has_waiting() || reads_.has_waiting()) shared_.RequestTurn();
}

void ReplicaRequests::OnLeadershipLost() {
  locks_.Fail(LeadershipLost(Outcome::kNotApplied));
  txns_.Fail(LeadershipLost(Outcome::kNotApplied));
  writes_.FailProposed(LeadershipLost(Outcome::kUnknown));
}

void ReplicaRequests::FailAll(const Error& error) {
  Error unknown = error;
  unknown.outcome = Outcome::kUnknown;
  locks_.Fail(error);
  txns_.Fail(error);
  ReleaseParkedReads(MonoTime::max());
  writes_.FailProposed(unknown);
  writes_.FailWaiting(error);
  reads_.FailAll(error);
}

void ReplicaRequests::RefuseRetriedByForwarder() {
  for (PendingWrite& write : writes_.TakeRetriedByForwarder()) {
    write.Answer({.error = NoLeader(), .result = {}});
  }
  for (PendingRead& read : reads_.TakeRetriedByForwarder()) {
    read.Answer({.error = NoLeader(), .result = {}, .lag = {}});
  }
}

void ReplicaRequests::ArmDeadlineTimer() {
  std::optional<MonoTime> earliest = writes_.EarliestDeadline();
  for (const auto other :
       {reads_.EarliestDeadline(), locks_.EarliestDeadline(), txns_.waiters().EarliestDeadline()}) {
    if (other.has_value()) earliest = std::min(earliest.value_or(*other), *other);
  }
  if (!earliest.has_value()) return;
  if (deadline_armed_for_.has_value() && *deadline_armed_for_ <= *earliest) return;
  context_.env.executor.Cancel(deadline_timer_);
  deadline_armed_for_ = earliest;
  deadline_timer_ =
      context_.env.executor.PostAt(*earliest, shared_.Alive([this] { OnDeadline(); }));
}

void ReplicaRequests::OnDeadline() {
  deadline_armed_for_.reset();
  writes_.Expire(shared_.Now(), WhyWaiting());
  reads_.Expire(shared_.Now(), WhyWaiting());
  locks_.Expire(shared_.Now());
  txns_.waiters().Expire(shared_.Now());
  shared_.RequestTurn();
}

// Returns the reason that a caller gets at its deadline.
std::string_view ReplicaRequests::WhyWaiting() const {
  if (shared_.HasLeader() && AwaitsFirstTick()) {
    return "the shard's new leader has yet to find out which keys have expired";
  }
  if (shared_.HasLeader() || shared_.IsLeader()) return {};
  return "no majority of the nodes that have the data could be reached, or they were electing a "
         "leader";
}

void ReplicaRequests::CountServed(LoadMeter::SlotOf slot_of) {
  load_.Count();
  if (!shared_.IsLeader()) return;
  meter_.Count([&]() -> std::optional<sharding::Slot> {
    const std::optional<sharding::Slot> slot = slot_of();
    // A misrouted request says nothing about where to cut this shard.
    return slot.has_value() && shared_.applied.descriptor.arc.Contains(*slot) ? slot : std::nullopt;
  });
}

LeaderTerm ReplicaRequests::CurrentLeaderTerm() const {
  return {.term = shared_.IsLeader() ? shared_.core.term() : Term(),
          .shard_version = shared_.applied.descriptor.version};
}

}  // namespace flotilla::node
