#include "node/replica/serving/replica_writes.h"

#include <algorithm>
#include <chrono>
#include <string_view>
#include <utility>
#include <variant>

#include "base/check.h"
#include "base/limit.h"
#include "kv/cluster_version.h"
#include "kv/command.h"
#include "node/api/errors.h"

namespace flotilla::node {

namespace {

// A command of the shard's own has this long to be committed and applied.
FLOTILLA_LIMIT(Duration, kCommandLimit, 10s, 1s);
// Below cluster version 3, this much of an outage counts by default, by the leader's wall clock.
constexpr Duration kOutageMaxOfOneClock = std::chrono::minutes(1);

// A new replica, such as the child of a split, has had no outage.
Duration OutageMax(const ReplicaShared& shared, bool is_new_child) {
  const bool is_new = !shared.applier.has_state() || is_new_child;
  return is_new ? Duration::zero()
                : shared.context.options.expiry_outage_max.value_or(kOutageMaxOfOneClock);
}

}  // namespace

ReplicaWrites::ReplicaWrites(ReplicaShared& shared, std::optional<MonoTime> split_at)
    : shared_(shared),
      throttle_(context_.env.clock, context_.env.executor, [&shared] { shared.RequestTurn(); }),
      clock_(split_at.value_or(shared.Now()), OutageMax(shared, split_at.has_value())) {}

void ReplicaWrites::Add(PendingWrite write) {
  writes_.Add(std::move(write));
  shared_.RequestTurn();
}

void ReplicaWrites::RunCommand(kv::Operation operation, WriteDone done) {
  PendingWrite write;
  write.ends_entry = std::holds_alternative<kv::Reap>(operation);
  if (is_held_ && std::holds_alternative<kv::SplitShard>(operation))
    write.priority = WritePriority::kLease;
  write.request.context.deadline = shared_.Now() + kCommandLimit;
  write.request.target = {.shard = shared_.shard, .version = 0, .forwarded = true};
  write.request.command = MakeBytes(kv::EncodeCommand({.operation = std::move(operation)}));
  if (std::optional<Error> refusal = context_.RefuseIfTooNew(View(write.request.command))) {
    return done({.error = *std::move(refusal), .result = {}});
  }
  write.done = std::move(done);
  Add(std::move(write));
}

void ReplicaWrites::Tick() {
  FLOTILLA_LIMIT(uint64_t, kTicksBetweenWriteLimits, 5, 1);
  if (is_window_full_) writes_.DropAbandoned();
  const uint64_t limit = shared_.engine_stats.write_limit;
  throttle_.Tick(limit, shared_.core.configuration().voters.size());
  const HostState& node = context_.node;
  if (limit == 0 || shared_.IsLeader() || !shared_.HasLeader()) return;
  // Slower writes would not help a disk that is full or faulty.
  if (context_.space.is_low() || node.disk_health.status().condition != DiskCondition::kOk) return;
  if (node.cluster_version >= kv::kVersionWithWriteLimits &&
      node.ticks % kTicksBetweenWriteLimits == 0) {
    context_.Send(shared_.core.leader().node, WriteLimit{shared_.shard, shared_.self, limit});
  }
}

bool ReplicaWrites::IsBackedUp() const {
  if (shared_.engine_stats.stalled) return writes_.has_waiting();
  return writes_.waiting().bytes() > throttle_.BytesPerSecond(context_.options.max_entry_bytes);
}

bool ReplicaWrites::IsOverloaded() const {
  return is_window_full_ && !is_held_ && shared_.IsLeader() && window_.IsMoving(shared_.Now());
}

void ReplicaWrites::OnWriteLimit(const WriteLimit& limit) {
  if (!shared_.core.configuration().IsVoter(limit.from.replica)) return;
  throttle_.OnFollowerLimit(limit.from.node, limit.bytes_per_second);
}

void ReplicaWrites::ProposeOrForward() {
  CountProposed();
  if (!writes_.has_waiting()) return;
  if (shared_.IsLeader()) {
    ProposeInRound();
  } else if (context_.host.CanAsk(shared_.core.leader().node)) {
    ForwardWaiting();
  }
  // Otherwise the writes wait for a reachable leader, or for their deadlines.
}

void ReplicaWrites::CountProposed() {
  shared_.space.SetProposed(shared_.IsLeader() ? shared_.core.BytesToApply() : 0);
}

void ReplicaWrites::ProposeInRound() {
  if (!throttle_.MayPropose()) return;
  const bool joins = context_.pacing.write_rounds.MayJoin(shared_.shard);
  const bool full = writes_.waiting().bytes() >= context_.options.max_entry_bytes;
  if (!joins && !full) return;
  ProposeWaiting();
  if (joins && writes_.in_flight() > 0) context_.pacing.write_rounds.Await(shared_.shard);
}

void ReplicaWrites::ProposeWaiting() {
  FLOTILLA_CHECK(shared_.IsLeader());
  FLOTILLA_CHECK(!shared_.phase.holds_snapshot());
  const MonoTime now = shared_.Now();
  const WallTime log_time = context_.env.clock.WallNow();
  while (writes_.has_waiting() && throttle_.MayPropose()) {
    const uint64_t room = shared_.space.RoomForProposals();
    if (room == 0) return;
    const size_t waiting_bytes = writes_.waiting().bytes();
    const std::optional<kv::Elapsed> logged = ElapsedToLog(now, log_time);
    // Each tick of the node brings another try.
    if (!logged.has_value()) return;
    const ProposalWindow::Conditions conditions{
        .now = now,
        .deadline = writes_.waiting().NewestDeadline(),
        .log = context_.log.Status(),
        .sync_time = context_.node.disk_health.sync_time_of_majority(),
        .round_trip = context_.node.peer_clocks.LongestRoundTrip(shared_.core.configuration())};
    std::vector<PendingWrite> batch =
        TakeBatch(std::min<uint64_t>(context_.options.max_entry_bytes, room), conditions);
    if (batch.empty()) return;
    std::vector<std::string_view> commands;
    commands.reserve(batch.size());
    for (const PendingWrite& write : batch) commands.push_back(View(write.request.command));
    const absl::StatusOr<raft::Position> position =
        shared_.core.Propose(MakeBytes(kv::EncodeEntryPayload(log_time, commands, *logged)));
    if (!position.ok()) {
      // Too much is uncommitted, or leadership is on its way elsewhere: both pass.
      writes_.waiting().Return(std::move(batch));
      return;
    }
    const size_t bytes = waiting_bytes - writes_.waiting().bytes();
    throttle_.OnProposed(bytes);
    window_.OnProposed(position->index, bytes, conditions);
    shared_.space.OnAccepted(bytes);
    CountProposed();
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

std::vector<PendingWrite> ReplicaWrites::TakeBatch(size_t max_bytes,
                                                   const ProposalWindow::Conditions& conditions) {
  WaitingWrites& waiting = writes_.waiting();
  const uint64_t room = is_held_ ? 0 : window_.Room(conditions);
  is_window_full_ = waiting.bytes() > room;
  if (!is_window_full_) return waiting.TakeOldest(max_bytes);
  // Renewals are small, and one that waits may cost a lock.
  std::vector<PendingWrite> batch = waiting.TakeForLeases(max_bytes);
  if (!batch.empty() || room == 0) return batch;
  return waiting.TakeMostUrgent(std::min<uint64_t>(max_bytes, room),
                                window_.LateBefore(conditions.now));
}

std::optional<kv::Elapsed> ReplicaWrites::ElapsedToLog(MonoTime now, WallTime stamp) const {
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
  const bool may_owe_tick = shared_.applied.term < shared_.core.term() || shared_.AwaitsFirstTick();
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

// The queue retries a write that a former leader has refused. Any other answer goes to the caller,
// because the write may have happened.
void ReplicaWrites::ForwardWaiting() {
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

void ReplicaWrites::OnAppended(const std::vector<raft::Entry>& entries) {
  const Term own_term = shared_.IsLeader() ? shared_.core.term() : Term();
  const auto is_received = [&](const raft::Entry& entry) {
    return entry.kind == raft::EntryKind::kCommand && entry.term != own_term;
  };
  if (std::ranges::any_of(entries, is_received)) clock_.OnReceived(shared_.Now());
  outage_.OnAppended(entries, shared_.core.term());
}

void ReplicaWrites::OnApplied() {
  MarkStage(Stage::kApplied, shared_.applied.index);
  if (shared_.IsLeader()) window_.OnApplied(shared_.applied.index, shared_.Now());
  if (is_window_full_ && writes_.has_waiting()) shared_.RequestTurn();
}

void ReplicaWrites::OnSnapshotInstalled(LogIndex index) {
  writes_.AppliedWithoutResults(index);
  clock_.OnReceived(shared_.Now());
  outage_.OnSnapshotInstalled();
}

void ReplicaWrites::MarkStage(Stage stage, LogIndex upto) {
  if (writes_.in_flight() == 0) return;
  if (stage == Stage::kDurable) writes_.Stamp(&Milestones::synced, upto, shared_.Now());
  if (stage == Stage::kCommitted) writes_.Stamp(&Milestones::agreed, upto, shared_.Now());
  if (context_.env.stages != nullptr) {
    writes_.Mark(*context_.env.stages, stage, upto, shared_.Now());
  }
}

}  // namespace flotilla::node
