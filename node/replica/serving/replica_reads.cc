#include "node/replica/serving/replica_reads.h"

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/check.h"
#include "base/limit.h"
#include "node/api/errors.h"

namespace flotilla::node {

namespace {

// One batch of reads is executed while the next is on its way. What comes meanwhile shares a batch.
FLOTILLA_LIMIT(size_t, kReadBatches, 2, 1);
// An idle replica asks for a read index this often. The age that a stale read reports is about that
// exact.
FLOTILLA_LIMIT(Duration, kIdleReadRounds, 200ms, 50ms);
// Those requests cost as much as the heartbeats. So a node with many replicas makes them less often
// for a replica that has served no stale read lately.
FLOTILLA_LIMIT(Duration, kStaleReadsExpected, 1min, 1s);
// A replica counts as behind when it was last up to date this long ago.
FLOTILLA_LIMIT(Duration, kLongBehind, 1s, 800ms);

ReadReply ToReadReply(absl::StatusOr<kv::ReadResult> result, const Route& route, Duration lag) {
  if (absl::IsNotFound(result.status())) return {.error = SnapshotLost(), .result = {}, .lag = {}};
  if (!result.ok()) {
    const bool caller = result.status().code() == absl::StatusCode::kInvalidArgument;
    return {.error = caller ? InvalidRequest(result.status()) : ReplicaFailed(result.status()),
            .result = {},
            .lag = {}};
  }
  if (result->wrong_shard) return {.error = WrongShard(route), .result = {}, .lag = {}};
  return {.error = {}, .result = *std::move(result), .lag = lag};
}

bool WaitsForSpace(const ReplicaShared& shared) {
  return shared.applier.waits_for_space() || shared.context.log.Status().disk_full ||
         shared.space.AwaitsFlush();
}

// Reads an empty page at every other replica, so that they keep the view and can take over.
void RenewAtOtherReplicas(ReplicaShared& shared, const kv::ScanView& scan) {
  const kv::ScanView nothing{scan.view, {.from = "-", .to = "-", .slots = scan.page.slots}};
  for (const raft::Member& member : shared.core.configuration().AllMembers()) {
    if (!shared.context.host.CanAsk(member.node)) continue;
    ReadRequest request{.context = {.principal = std::string(kNodePrincipal),
                                    .deadline = shared.Now() + std::chrono::seconds(1)},
                        .target = {.shard = shared.shard},
                        .level = ReadLevel::kStale,
                        .read = {.operation = nothing}};
    shared.context.forwarder.Read(member.node, {std::move(request), [](const ReadReply&) {}});
  }
}

}  // namespace

void ReplicaReads::Add(PendingRead read) {
  const auto* const scan = std::get_if<kv::ScanView>(&read.request.read.operation);
  if (scan != nullptr && !shared_.applier.views().Touch(scan->view, shared_.Now())) {
    return read.Answer({.error = SnapshotLost()});
  }
  // Only a renewal names the shard, and it must not cause further ones.
  if (scan != nullptr && !read.request.target.IsNamed() &&
      shared_.applier.views().TakeRenewal(scan->view, shared_.Now())) {
    RenewAtOtherReplicas(shared_, *scan);
  }
  if (shared_.applier.has_state() && parked_reads_.ShouldWait(read, shared_.applied)) {
    return parked_reads_.Add(std::move(read), shared_.Now());
  }
  Queue(std::move(read));
}

void ReplicaReads::AnswerFromRecentWrites(PendingRead read) {
  const auto& asked = std::get<kv::AwaitWrites>(read.request.read.operation);
  if (!shared_.IsLeader()) return read.Answer({.error = NotLeader(shared_.CurrentRoute())});
  if (!shared_.applied.descriptor.slot_range.Contains(asked.slots.first))
    return read.Answer({.error = WrongShard(shared_.CurrentRoute())});
  recent_writes().EnsureRecording(shared_.applied.index);
  read.Answer({.result = recent_writes().Read(asked.after, shared_.applied)});
}

void ReplicaReads::Queue(PendingRead read) {
  if (std::holds_alternative<kv::AwaitWrites>(read.request.read.operation))
    return AnswerFromRecentWrites(std::move(read));
  if (read.request.level == ReadLevel::kLinearizable) {
    context_.pacing.read_rounds.OnRequest();
    reads_.Add(std::move(read));
  } else if (shared_.applier.has_state()) {
    stale_reads_expected_until_ = shared_.Now() + kStaleReadsExpected;
    read.request.read.ignores_locks = true;
    read.milestones.begun = read.milestones.agreed = shared_.Now();
    reads_.AddReady(std::move(read));
  } else {
    read.Answer({.error = NoLeader(), .result = {}, .lag = {}});
    return;
  }
  shared_.RequestTurn();
}

// An idle replica also asks now and then, so that stale reads can report their age.
void ReplicaReads::Register() {
  FLOTILLA_CHECK(!shared_.phase.holds_snapshot());
  const MonoTime now = shared_.Now();
  const bool rarely = context_.node.replicas > kManyReplicas && now >= stale_reads_expected_until_;
  const Duration interval = rarely ? kIdleInterval : kIdleReadRounds;
  // All replicas of the node ask at the same multiples of the interval, and so share envelopes.
  const bool idle = !reads_.has_waiting() && now.time_since_epoch() / interval ==
                                                 last_read_round_.time_since_epoch() / interval;
  if (idle || reads_wait_for_tick_) return;
  if (!context_.pacing.read_rounds.MayJoin(shared_.shard)) return;
  const absl::StatusOr<raft::ReadId> id = shared_.core.ReadIndex();
  if (id.ok()) {
    context_.metrics.read_rounds.Add();
    if (reads_.has_waiting()) context_.pacing.read_rounds.Await(shared_.shard);
    last_read_round_ = now;
    reads_.Registered(*id, last_read_round_);
  } else {
    reads_wait_for_tick_ = true;
  }
}

void ReplicaReads::OnReadReady(const raft::ReadReady& ready) {
  if (ready.index.is_none()) reads_wait_for_tick_ = true;
  if (const auto registered = reads_.Confirmed(ready, shared_.Now()); registered.has_value()) {
    freshness_.Confirmed(*registered, ready.index, ReadableIndex());
  }
  if (!reads_.has_registered()) context_.pacing.read_rounds.OnAnswered(shared_.shard);
}

void ReplicaReads::Serve() {
  // Stale reads wait for the tick only while it is on its way. They must work without a majority.
  if (shared_.AwaitsFirstTick() && shared_.HasLeader() && !WaitsForSpace(shared_)) return;
  while (reads_.executing() < kReadBatches) {
    std::optional<ReadBatch> batch = reads_.TakeReady(ReadableIndex());
    if (!batch.has_value()) return;
    reads_.Executing(
        batch->id, shared_.applier.Read(
                       std::move(batch->reads),
                       shared_.Alive([this, id = batch->id, fresh_as_of = freshness_.fresh_as_of()](
                                         Applier::ReadResults results) {
                         OnReadsExecuted(id, fresh_as_of, std::move(results));
                       }),
                       &context_.pacing.in_place_bytes));
  }
}

void ReplicaReads::OnReadsExecuted(uint64_t batch, MonoTime fresh_as_of,
                                   Applier::ReadResults results) {
  absl::Status lost;
  for (size_t i = 0; i < results.size(); ++i) {
    if (absl::IsDataLoss(results[i].status())) lost = results[i].status();
    const bool is_answer = results[i].ok() && results[i]->locked_by == kv::kNoLockHolder;
    if (!is_answer || results[i]->wrong_shard) reads_.Restore(batch, i);
  }
  const Route route = shared_.CurrentRoute();
  const Duration lag = shared_.Now() - fresh_as_of;
  std::vector<PendingRead> reads = reads_.Executed(batch, results.size());
  for (size_t i = 0; i < reads.size(); ++i) {
    if (reads[i].answered()) continue;
    if (results[i].ok() && results[i]->locked_by != kv::kNoLockHolder) {
      WaitForLock(std::move(reads[i]), *results[i]);
      continue;
    }
    const bool stale = reads[i].request.level == ReadLevel::kStale;
    reads[i].Answer(ToReadReply(std::move(results[i]), route, stale ? lag : Duration(0)));
  }
  if (!lost.ok()) shared_.fail(lost);
  reads_.size() > 0 ? shared_.RequestTurn() : context_.host.ScheduleTurn();
}

// Only the leader can keep new locks away until the read has had its turn.
void ReplicaReads::WaitForLock(PendingRead read, const kv::ReadResult& refusal) {
  if (shared_.IsLeader()) return lock_waiters_.Park(std::move(read), refusal);
  const NodeId leader = shared_.core.leader().node;
  if (read.request.target.forwarded || !context_.host.CanAsk(leader)) {
    return read.Answer({.error = NotLeader(shared_.CurrentRoute())});
  }
  read.retry.queue = &context_.retries;
  context_.forwarder.Read(leader, std::move(read));
}

void ReplicaReads::ReleaseParked(MonoTime now) {
  if (parked_reads_.empty()) return;
  for (PendingRead& read : parked_reads_.TakeDue(shared_.applied, now)) Queue(std::move(read));
}

void ReplicaReads::RefuseIfBehind() {
  if (!IsBehind()) return;
  for (PendingRead& read : reads_.TakeRetriedByNode(shared_.applied.index)) {
    read.Answer({.error = NoLeader(), .result = {}, .lag = {}});
  }
}

void ReplicaReads::Tick() {
  reads_wait_for_tick_ = false;
  ReleaseParked(shared_.Now());
}

void ReplicaReads::OnRoleChange() {
  // The new leader can be asked at once.
  reads_wait_for_tick_ = false;
  // A follower may skip entries by installing a snapshot.
  recent_writes() = {};
  ReleaseParked(MonoTime::max());
}

void ReplicaReads::OnApplied() {
  freshness_.Applied(ReadableIndex());
  // The reads of the followers wait for a leader's first tick as well.
  const Term ticked = shared_.applied.expiry.last_tick.term;
  if (ticked > std::exchange(last_tick_term_, ticked) && shared_.IsLeader()) {
    shared_.core.AnnounceCommit();
  }
}

LogIndex ReplicaReads::ReadableIndex() const {
  return shared_.AwaitsFirstTick() ? LogIndex() : shared_.applied.index;
}

bool ReplicaReads::HasStateFor(const kv::ReadRequest& read) const {
  const auto* const scan = std::get_if<kv::ScanView>(&read.operation);
  return scan == nullptr || shared_.applier.views().Find(scan->view) != nullptr;
}

bool ReplicaReads::IsBehind() const {
  if (shared_.IsLeader()) return false;
  return shared_.applied.index < offered_index_ ||
         shared_.Now() - freshness_.fresh_as_of() > kLongBehind;
}

}  // namespace flotilla::node
