#include "node/replica/split/shard_splitter.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/command.h"
#include "kv/metadata/metadata.h"
#include "node/api/errors.h"
#include "node/replica/start/replica_start.h"
#include "raft/quorum.h"

namespace flotilla::node {

namespace {

// A majority has this long to prepare.
FLOTILLA_LIMIT(Duration, kPreparationLimit, 60s, 5s);
// The leader waits this long for the other members. A late one copies its state at the split, while
// the majority serves.
FLOTILLA_LIMIT(Duration, kPreparationOfAllLimit, 1s, 1ms);
// After a longer round of the preparation, too many new rows may be left to flush at the split.
FLOTILLA_LIMIT(Duration, kShortRound, 1s, 200ms);
// A round that holds writes back fails after this time, or after twice that of the round before.
FLOTILLA_LIMIT(Duration, kHoldLimit, 10s, 1s);
// A failed copy of the state is tried again after this pause.
FLOTILLA_LIMIT(Duration, kCopyPause, 1s, 50ms);

absl::Status ToStatus(const WriteReply& reply) {
  if (!reply.error.ok()) {
    const std::string& message = reply.error.message;
    if (reply.error.outcome == Outcome::kUnknown) return absl::AbortedError(message);
    return {reply.error.code, message};
  }
  if (reply.result.code == kv::ResultCode::kOk) return absl::OkStatus();
  return absl::FailedPreconditionError(std::string(kv::ToString(reply.result.code)));
}

}  // namespace

ShardSplitter::ShardSplitter(ReplicaShared& shared, ReplicaWrites& writes,
                             ReplicaMembership& membership, LogTrimmer& trimmer)
    : shared_(shared),
      context_(shared.context),
      writes_(writes),
      membership_(membership),
      trimmer_(trimmer),
      child_(shared.shard, shared.applier, shared.context, [this](const absl::Status& why) {
        shared_.fail(Annotate(why, "cannot draft a child"));
      }) {}

void ShardSplitter::Tick() {
  child_.Tick();
  ContinuePreparingSplit();
}

void ShardSplitter::Split(const kv::SplitShard& split,
                          absl::AnyInvocable<void(absl::Status)> done) {
  if (shared_.phase.has_failed())
    return done(Annotate(shared_.phase.failure(), "the replica failed"));
  if (!shared_.IsLeader()) return done(shared_.NotTheLeader());
  if (shared_.shard == kv::kMetadataShard) {
    return done(absl::InvalidArgumentError("the metadata shard cannot be split"));
  }
  if (preparing_split_.has_value() || writes_.is_held()) {
    return done(absl::UnavailableError("the shard is being split already"));
  }
  const sharding::ShardDescriptor& own = shared_.applied.descriptor;
  if (split.shard_version != own.version) {
    return done(absl::FailedPreconditionError("the shard is of version " +
                                              std::to_string(own.version) + ", not " +
                                              std::to_string(split.shard_version)));
  }
  if (!own.slot_range.IsCutBy(split.at)) {
    return done(absl::InvalidArgumentError("slot " + std::to_string(split.at.value) +
                                           " does not cut the arc from " +
                                           std::to_string(own.slot_range.first.value) + " to " +
                                           std::to_string(own.slot_range.last.value) + " in two"));
  }
  preparing_split_ = {.split = split,
                      .done = std::move(done),
                      .round = {.flush_upto = shared_.applied.index, .began_at = shared_.Now()},
                      .durable = {},
                      .majority_is_enough_at = shared_.Now() + kPreparationOfAllLimit,
                      .give_up_at = shared_.Now() + kPreparationLimit};
  ContinuePreparingSplit();
}

// A split that is proposed already comes first in the log, and takes effect.
void ShardSplitter::CallOff(const kv::CallOffSplit& split) {
  if (split.shard_version != shared_.applied.descriptor.version) return;
  AbortPreparation(absl::AbortedError("the split was called off"));
  writes_.RunCommand(split, [](const WriteReply&) {});
}

// Asks again on every tick: a message may have been lost, and a flush takes its time.
void ShardSplitter::ContinuePreparingSplit() {
  if (!preparing_split_.has_value()) return;
  SplitPreparation& preparation = *preparing_split_;
  if (shared_.Now() >= preparation.give_up_at) {
    AbortPreparation(absl::UnavailableError("a majority has not flushed in time"));
    return;
  }
  const Round& round = preparation.round;
  // A draft saves little on a slow disk, and writes every row twice.
  const ShardId drafted = round.previous_took.has_value() ? ShardId() : preparation.split.child;
  const SplitPreparationRequest request{.group = shared_.shard,
                                        .from = shared_.self,
                                        .flush_upto = round.flush_upto,
                                        .child = drafted,
                                        .shard_version = preparation.split.shard_version};
  preparation.durable[shared_.self.replica] = PrepareSplit(request);
  const auto durable = [&](ReplicaId replica) {
    const auto known = preparation.durable.find(replica);
    return known == preparation.durable.end() ? LogIndex() : known->second;
  };
  const raft::Configuration& configuration = shared_.core.configuration();
  const std::vector<raft::Member> members = configuration.AllMembers();
  const bool all = std::all_of(members.begin(), members.end(), [&](const raft::Member& member) {
    return durable(member.replica) >= round.flush_upto;
  });
  const uint64_t majority =
      raft::QuorumValue(configuration, [&](ReplicaId replica) { return durable(replica).value(); });
  // Clients would wait for the leader's flush even if the others were done.
  const bool awaits_leader = trimmer_.durable().index < round.flush_upto && HasRoomToSplit();
  if (majority >= round.flush_upto.value() && !awaits_leader) {
    if (!round.is_last) OnRoundFlushed(preparation);
    const bool is_same_round = round.flush_upto == request.flush_upto;
    if (is_same_round && (all || shared_.Now() >= preparation.majority_is_enough_at))
      ProposeSplit();
  }
  if (!preparing_split_.has_value()) return;
  for (const raft::Member& member : members) {
    if (member != shared_.self) context_.outbox.Add(member.node, request);
  }
  shared_.RequestTurn();
}

void ShardSplitter::OnRoundFlushed(SplitPreparation& preparation) {
  Round& round = preparation.round;
  const MonoTime now = shared_.Now();
  const Duration took = now - round.began_at;
  // An order that was repeated may still be in preparation after its split.
  const bool is_outdated = preparation.split.shard_version != shared_.applied.descriptor.version;
  round.is_last = took <= kShortRound || shared_.applied.index == round.flush_upto || is_outdated;
  if (round.is_last) return;
  // If writes come about as fast as the disks flush them, the rounds never get short.
  const bool must_hold = round.previous_took.has_value() && took > *round.previous_took * 2 / 3;
  round = {.flush_upto = shared_.applied.index,
           .began_at = now,
           .previous_took = took,
           .is_last = must_hold};
  preparation.give_up_at =
      now +
      std::min(must_hold ? std::max(kHoldLimit, 2 * took) : Duration::max(), kPreparationLimit);
  writes_.SetHeld(must_hold);
  context_.env.logger.Info("shard_split_delayed",
                           {{"shard", shared_.shard},
                            {"flush_ms", took / std::chrono::milliseconds(1)},
                            {"holds_writes", must_hold}});
}

// The halves share their tables, which are freed only when both have rewritten them. If one half
// filled the disk first, neither could flush or compact again.
bool ShardSplitter::HasRoomToSplit() const {
  return context_.RoomForCopies() > shared_.engine_stats.bytes;
}

// Returns how far the engine is durable; none while the disk lacks room or the draft of the child
// is being made.
LogIndex ShardSplitter::PrepareSplit(const SplitPreparationRequest& request) {
  if (!HasRoomToSplit()) return LogIndex();
  trimmer_.ExpectSplit();
  trimmer_.EnsureFlushed(std::min(request.flush_upto, shared_.applied.index));
  // The draft of an earlier round has many rows to flush.
  if (request.child.is_none()) child_.Drop();
  // A request may come long after the split, or before this member has come as far as the leader.
  const bool fits = request.shard_version == shared_.applied.descriptor.version;
  if (request.child.is_none() || !fits) return trimmer_.durable().index;
  child_.Want(request.child, request.shard_version);
  return child_.IsSettled(request.child) ? trimmer_.durable().index : LogIndex();
}

void ShardSplitter::ContinuePreparingChild() {
  const std::optional<LogIndex> upto = child_.AwaitsFlush();
  // The draft may be ahead of what the applier has reported.
  if (!upto.has_value() || shared_.applied.index < *upto) return;
  if (trimmer_.EnsureFlushed(*upto)) child_.Flushed();
}

void ShardSplitter::OnPreparationRequest(const SplitPreparationRequest& request) {
  if (!shared_.phase.is_running() || !shared_.applier.has_state()) return;
  context_.outbox.Add(request.from.node, SplitPreparationAnswer{.group = shared_.shard,
                                                                .from = shared_.self,
                                                                .durable = PrepareSplit(request)});
  shared_.RequestTurn();
}

void ShardSplitter::OnPreparationAnswer(const SplitPreparationAnswer& answer) {
  if (!preparing_split_.has_value()) return;
  preparing_split_->durable[answer.from.replica] = answer.durable;
}

void ShardSplitter::ProposeSplit() {
  FLOTILLA_CHECK(preparing_split_.has_value());
  const raft::RaftStatus status = shared_.core.Status();
  // The child begins with the configuration as it is: not in the middle of a change.
  if (status.configuration.IsJoint() || !status.configuration_committed) return;
  SplitPreparation preparation = *std::exchange(preparing_split_, std::nullopt);
  // Writes that were held would otherwise come before the split, and have to be flushed at it.
  auto release = shared_.Alive([this, was_held = writes_.is_held()] {
    if (was_held) writes_.SetHeld(false);
  });
  writes_.RunCommand(preparation.split,
                     [done = std::move(preparation.done),
                      release = std::move(release)](const WriteReply& reply) mutable {
                       release();
                       done(ToStatus(reply));
                     });
}

void ShardSplitter::AbortPreparation(const absl::Status& why) {
  if (!preparing_split_.has_value()) return;
  SplitPreparation preparation = *std::exchange(preparing_split_, std::nullopt);
  writes_.SetHeld(false);
  shared_.RequestTurn();
  preparation.done(why);
}

void ShardSplitter::OnApplied(std::unique_ptr<ChildDraft> draft) {
  child_.OnSplit(std::move(draft));
  // The child has a majority only when the others have made their replicas of it.
  if (OwesChild()) shared_.core.AnnounceCommit();
}

// A replica that was added later than the split is none of the child's members.
bool ShardSplitter::OwesChild() const {
  return shared_.applied.StandsAtSplit() &&
         shared_.applied.configuration.IsMember(shared_.self.replica) &&
         !context_.host.IsSettled(shared_.applied.last_split->child.shard, shared_.self.replica);
}

bool ShardSplitter::HasPassedSplit(LogIndex index) const {
  return shared_.applied.index > index || (shared_.applied.index == index && !OwesChild());
}

bool ShardSplitter::AwaitsFlush() const {
  return shared_.applied.StandsAtSplit() || preparing_split_.has_value() ||
         child_.AwaitsFlush().has_value();
}

void ShardSplitter::ContinueChild() {
  ContinuePreparingChild();
  if (OwesChild()) {
    if (!split_at_.has_value()) split_at_ = shared_.Now();
    MakeChild();
    return;
  }
  split_at_.reset();
  making_child_ = false;
  child_generation_.reset();
}

void ShardSplitter::MakeChild() {
  if (making_child_ || shared_.phase.is_applying() || shared_.phase.is_installing() ||
      shared_.Now() < copy_again_at_) {
    return;
  }
  const ShardId child = shared_.applied.last_split->child.shard;
  if (std::optional<ChildPreparation::Ready> ready = child_.Take(child, shared_.applied.index)) {
    making_child_ = true;
    OnChildMade(StartOfChild(ready->generation), std::move(ready->child), "a draft");
    return;
  }
  if (child_.IsFlushing(child)) return;
  child_.Drop();
  // The flush goes first and ends last.
  const bool flushed = trimmer_.EnsureFlushed(shared_.applied.index);
  if (!child_generation_.has_value()) {
    child_generation_ = context_.NewGeneration();
    shared_.applier.PrepareChild(context_.env.disk,
                                 context_.dir.GenerationPath(child, *child_generation_));
  }
  if (!flushed) return;
  making_child_ = true;
  shared_.applier.MakeChild(
      context_.env.disk, context_.env.engines,
      shared_.Alive([this, start = StartOfChild(*std::exchange(child_generation_, std::nullopt))](
                        absl::StatusOr<Applier::Child> made) mutable {
        OnChildMade(std::move(start), std::move(made), "the state");
      }));
}

ReplicaStart ShardSplitter::StartOfChild(Generation generation) const {
  // The child begins as a copy of the state at exactly the split.
  FLOTILLA_CHECK(shared_.applied.StandsAtSplit());
  FLOTILLA_CHECK(!shared_.phase.is_applying());
  ReplicaStart start;
  start.generation = generation;
  start.split_at = split_at_;
  // The child has whatever damage the parent has, and shares it with the same replicas.
  start.copy_history = shared_.copy_history;
  start.copy_history.log.TruncateFrom(shared_.applied.index.next());
  start.copy_history.origins = shared_.applied.ChildState().origins;
  start.raft.group = shared_.applied.last_split->child.shard;
  start.raft.self = shared_.self;
  start.raft.hard_state = {
      .term = shared_.applied.term, .vote = {}, .commit = shared_.applied.index};
  // The parent's election of that term counts for the child as well (decision 18). All its members
  // begin in that term, so they campaign only in later ones, and the term keeps its one winner.
  if (shared_.core.term() == shared_.applied.term) {
    start.raft.elected = shared_.core.leader();
    start.raft.hard_state.vote = start.raft.elected.replica;
  }
  start.raft.snapshot = shared_.applied.Meta();
  start.raft.applied = shared_.applied.index;
  return start;
}

void ShardSplitter::OnChildMade(ReplicaStart start, absl::StatusOr<Applier::Child> child,
                                std::string_view made_of) {
  const ShardId shard = start.raft.group;
  if (!child.ok()) {
    context_.env.logger.Error("shard_split_failed",
                              {{"shard", shared_.shard},
                               {"child", shard},
                               {"error", std::string(StdView(child.status().message()))}});
    if (absl::IsDataLoss(child.status())) {
      shared_.fail(Annotate(child.status(), "cannot copy the state"));
    }
    making_child_ = false;
    copy_again_at_ = shared_.Now() + kCopyPause;
    // This replica applies nothing until the retry; another member may get further.
    membership_.GiveUpLeadership();
    return;
  }
  context_.env.logger.Info("shard_split", {{"shard", shared_.shard},
                                           {"child", shard},
                                           {"index", start.raft.applied},
                                           {"made_of", std::string(made_of)}});
  start.engine_note = std::move(child->note);
  start.state = std::move(child->state);
  if (context_.host.RunChild(std::move(start), shared_.shard, /*campaign=*/shared_.IsLeader()))
    return;
  // The child's snapshot may still fail.
  making_child_ = false;
  copy_again_at_ = shared_.Now() + kCopyPause;
}

}  // namespace flotilla::node
