#include "node/replica/serving/replica_requests.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>
#include <variant>

#include "kv/command.h"
#include "node/api/errors.h"

namespace flotilla::node {

namespace {

WritePriority PriorityOf(const RequestContext& context, kv::Handling handling) {
  if (handling.maintains_lease) return WritePriority::kLease;
  // The commands that name their user open a session or grant a lease, on which other writes wait.
  const bool is_plain = context.principal != kNodePrincipal && !handling.passes_overload &&
                        !handling.names_user && handling.queue == kv::LeaderQueue::kNone;
  return is_plain ? WritePriority::kPlain : WritePriority::kOrdered;
}

}  // namespace

ReplicaRequests::ReplicaRequests(ReplicaShared& shared, uint64_t seed,
                                 std::optional<MonoTime> split_at)
    : shared_(shared),
      context_(shared.context),
      writes_(shared, split_at),
      locks_(context_.env.clock, context_.env.authorizer,
             std::bind_front(&ReplicaWrites::Add, &writes_)),
      txns_(MakeTxnContext(), Random(~seed)),
      low_disk_(shared, std::bind_front(&ReplicaRequests::Queue, this),
                std::bind_front(&ReplicaRequests::Read, this)),
      load_(shared.Now()),
      meter_(Random(seed).Split(), /*samples=*/false, shared.Now()) {}

ReplicaRequests::~ReplicaRequests() { context_.env.executor.Cancel(deadline_timer_); }

TxnContext ReplicaRequests::MakeTxnContext() {
  const auto read_again = [this](PendingRead read) { reads_.pending().AddReady(std::move(read)); };
  return {.applied = shared_.applied,
          .cluster_version = context_.node.cluster_version,
          .env = context_.env,
          .metrics = context_.metrics,
          .router = context_.host,
          .parked = context_.pacing.lock_waiters,
          .leader_term = [this] { return CurrentLeaderTerm().term; },
          .request_turn = [this] { shared_.RequestTurn(); },
          .propose = std::bind_front(&ReplicaWrites::Add, &writes_),
          .read_again = read_again,
          .take_room = [this](uint64_t bytes) { return low_disk_.TakeRoomToRewrite(bytes); }};
}

// These checks need only local knowledge. The state machine checks ownership again, per command.
std::optional<Error> ReplicaRequests::Refuse(const RequestContext& context,
                                             const Target& target) const {
  if (!shared_.failure().ok()) return ReplicaFailed(shared_.failure());
  if (context.deadline <= shared_.Now()) return DeadlineExceeded(Outcome::kNotApplied);
  if (shared_.applied.restore.running && context.principal != kNodePrincipal) return Restoring();
  const uint64_t version = shared_.applied.descriptor.version;
  if (target.version != 0 && shared_.applier.has_state() && target.version != version) {
    return WrongShard(shared_.CurrentRoute());
  }
  return std::nullopt;
}

void ReplicaRequests::Write(PendingWrite write, kv::LazyCommand& command) {
  const WriteRequest& request = write.request;
  std::optional<Error> refusal = Refuse(request.context, request.target);
  const bool minds_space = shared_.IsLeader() && low_disk_.IsInForce();
  if (!refusal.has_value() && minds_space) refusal = low_disk_.Refuse(command);
  if (!refusal.has_value() && shared_.IsLeader()) {
    if (context_.log.Status().overloaded) {
      refusal = Overloaded("the log's disk is behind");
    } else if (writes_.IsBackedUp()) {
      refusal = Overloaded("the storage engine is behind with its compactions");
    }
    if (refusal.has_value() && command.handling().passes_overload) refusal.reset();
  }
  if (refusal.has_value()) return write.Answer({.error = *std::move(refusal), .result = {}});
  if (minds_space) return low_disk_.Admit(std::move(write), command);
  Queue(std::move(write), command);
}

// A write that has waited for a leader must not get past the rules for a low disk, and a
// transaction must not reach the log without a coordinator.
void ReplicaRequests::AdmitAfterElection() {
  const bool minds_space = low_disk_.IsInForce();
  for (PendingWrite& write : writes_.pending().TakeWaiting()) {
    kv::LazyCommand command(View(write.request.command));
    const bool is_step = command.handling().queue == kv::LeaderQueue::kTransactions;
    if (minds_space && !write.handles_locks) {
      Write(std::move(write), command);
    } else if (is_step && !write.handles_locks) {
      txns_.Take(std::move(write), std::move(command.Decoded()));
    } else {
      writes_.Add(std::move(write));
    }
  }
}

// The writes that were queued before the disk filled could use up the reserve.
void ReplicaRequests::RefuseWaitingOnFullDisk() {
  std::vector<std::pair<PendingWrite, Error>> refused;
  for (PendingWrite& write : writes_.pending().TakeWaiting()) {
    kv::LazyCommand command(View(write.request.command));
    std::optional<Error> refusal;
    if (command.handling().queue == kv::LeaderQueue::kNone && command.NeedsSpace())
      refusal = low_disk_.Refuse(command);
    if (refusal.has_value()) {
      refused.emplace_back(std::move(write), *std::move(refusal));
    } else {
      writes_.Add(std::move(write));
    }
  }
  // An answer may bring the next request, which must queue behind the others.
  for (auto& [write, error] : refused) {
    if (!write.answered()) write.Answer({.error = std::move(error), .result = {}});
  }
}

void ReplicaRequests::Queue(PendingWrite write, kv::LazyCommand& command) {
  const kv::LeaderQueue queue = command.handling().queue;
  write.priority = PriorityOf(write.request.context, command.handling());
  // A follower only forwards the write.
  if (shared_.IsLeader()) {
    CountServed([&command] { return command.Slot(); });
    context_.pacing.write_rounds.OnRequest();
    if (queue == kv::LeaderQueue::kTransactions) {
      return txns_.Take(std::move(write), std::move(command.Decoded()));
    }
    if (queue == kv::LeaderQueue::kLeaseLocks) {
      absl::StatusOr<kv::Command>& decoded = command.Decoded();
      if (!decoded.ok()) return write.Answer({.error = InvalidRequest(decoded.status())});
      return locks_.Add(std::move(write), std::get<kv::Lock>(std::move(decoded->operation)));
    }
  } else {
    has_queued_as_follower_ = true;
  }
  writes_.Add(std::move(write));
}

void ReplicaRequests::Read(PendingRead read) {
  if (std::optional<Error> refusal = Refuse(read.request.context, read.request.target)) {
    return read.Answer({.error = *std::move(refusal), .result = {}, .lag = {}});
  }
  if (read.request.context.principal != kNodePrincipal) {
    CountServed([&read] { return kv::SlotOf(read.request.read); });
  }
  const kv::ReadOperation& operation = read.request.read.operation;
  if (const auto* const list = std::get_if<kv::ListLockQueues>(&operation)) {
    const sharding::SlotRange& owned = shared_.applied.descriptor.slot_range;
    if (!shared_.IsLeader()) return read.Answer({.error = NotLeader(shared_.CurrentRoute())});
    if (owned.Contains(list->slots.first))
      return read.Answer({.result = locks_.List(*list, owned)});
    return read.Answer({.error = WrongShard(shared_.CurrentRoute())});
  }
  if (std::holds_alternative<kv::OpenSnapshot>(operation)) {
    if (shared_.IsLeader()) return txns_.OpenSnapshot(std::move(read));
    return read.Answer({.error = NotLeader(shared_.CurrentRoute())});
  }
  reads_.Add(std::move(read));
}

void ReplicaRequests::ProposeOrForwardWrites() {
  if (shared_.IsLeader() && std::exchange(has_queued_as_follower_, false)) AdmitAfterElection();
  if (low_disk_.HasJustFilled()) RefuseWaitingOnFullDisk();
  txns_.Turn(writes_.pending().has_waiting());
  writes_.ProposeOrForward();
}

void ReplicaRequests::OnApplied(std::vector<kv::EntryResult> results) {
  reads_.OnApplied();
  writes_.OnApplied();
  for (kv::EntryResult& result : results) {
    for (auto& [write, holder] : writes_.pending().Applied(std::move(result))) {
      // The waiters for a lock take turns.
      if (write.priority == WritePriority::kPlain) write.priority = WritePriority::kOrdered;
      txns_.waiters().Park(std::move(write), holder);
    }
  }
  txns_.OnApplied();
  if (writes_.pending().in_flight() == 0) context_.pacing.write_rounds.OnAnswered(shared_.shard);
}

void ReplicaRequests::WakeWaiters(const std::vector<std::string>& deleted_keys) {
  reads_.ReleaseParked(MonoTime::min());
  const sharding::ShardDescriptor& shard = shared_.applied.descriptor;
  const bool has_split = std::exchange(locks_shard_version_, shard.version) != shard.version;
  if (locks_.empty()) return;
  if (has_split) locks_.Fail(WrongShard(shared_.CurrentRoute()), shard.slot_range);
  for (const std::string& key : deleted_keys) locks_.OnDeleted(key);
}

void ReplicaRequests::Tick() {
  writes_.Tick();
  low_disk_.Tick();
  load_.Tick(shared_.Now());
  meter_.set_samples(context_.node.settings.split_load > 0);
  meter_.Tick(shared_.Now(), CurrentLeaderTerm());
  reads_.Tick();
  txns_.Tick();
  // A waiting lock would hold up the shutdown of a node that nobody takes over from.
  if (context_.node.phase == NodePhase::kStopping) locks_.Fail(ShuttingDown());
  reads_.RefuseIfBehind();
}

void ReplicaRequests::OnRoleChange() {
  reads_.OnRoleChange();
  if (writes_.pending().has_waiting() || reads_.pending().has_waiting()) shared_.RequestTurn();
}

void ReplicaRequests::OnLeadershipLost() {
  locks_.Fail(LeadershipLost(Outcome::kNotApplied));
  txns_.Fail(LeadershipLost(Outcome::kNotApplied));
  writes_.OnLeadershipLost();
  writes_.pending().FailProposed(LeadershipLost(Outcome::kUnknown));
}

void ReplicaRequests::FailAll(const Error& error) {
  Error unknown = error;
  unknown.outcome = Outcome::kUnknown;
  locks_.Fail(error);
  txns_.Fail(error);
  reads_.ReleaseParked(MonoTime::max());
  writes_.pending().FailProposed(unknown);
  writes_.pending().FailWaiting(error);
  reads_.pending().FailAll(error);
}

void ReplicaRequests::RefuseRetriedByForwarder() {
  for (PendingWrite& write : writes_.pending().TakeRetriedByForwarder()) {
    write.Answer({.error = NoLeader(), .result = {}});
  }
  for (PendingRead& read : reads_.pending().TakeRetriedByForwarder()) {
    read.Answer({.error = NoLeader(), .result = {}, .lag = {}});
  }
}

void ReplicaRequests::ArmDeadlineTimer() {
  std::optional<MonoTime> earliest = writes_.pending().EarliestDeadline();
  for (const auto other : {reads_.pending().EarliestDeadline(), locks_.EarliestDeadline(),
                           txns_.waiters().EarliestDeadline()}) {
    if (other.has_value()) earliest = std::min(earliest.value_or(*other), *other);
  }
  if (!earliest.has_value()) return;
  earliest = std::max(*earliest, no_expiry_before_);
  if (deadline_armed_for_.has_value() && *deadline_armed_for_ <= *earliest) return;
  context_.env.executor.Cancel(deadline_timer_);
  deadline_armed_for_ = earliest;
  deadline_timer_ =
      context_.env.executor.PostAt(*earliest, shared_.Alive([this] { OnDeadline(); }));
}

void ReplicaRequests::OnDeadline() {
  deadline_armed_for_.reset();
  // Expiry scans all waiting writes, so the pause before the next scan grows with their number.
  const size_t waiting = writes_.size() + txns_.waiters().size();
  no_expiry_before_ = shared_.Now() + std::chrono::microseconds(waiting);
  // After a timeout a client looks for another leader, which would only add forwarding to the load.
  const Error unproposed = writes_.IsOverloaded()
                               ? Overloaded("the shard is behind with other writes")
                               : DeadlineExceeded(Outcome::kNotApplied, WhyWaiting());
  writes_.pending().Expire(shared_.Now(), unproposed);
  reads_.pending().Expire(shared_.Now(), WhyWaiting());
  locks_.Expire(shared_.Now());
  txns_.waiters().Expire(shared_.Now());
  shared_.RequestTurn();
}

// Returns the reason that a caller gets at its deadline.
std::string_view ReplicaRequests::WhyWaiting() const {
  if (shared_.space.AwaitsFlush()) return "the disk is full, and a flush has yet to make room";
  if (shared_.HasLeader() && shared_.AwaitsFirstTick()) {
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
    return slot.has_value() && shared_.applied.descriptor.slot_range.Contains(*slot) ? slot
                                                                                     : std::nullopt;
  });
}

LeaderTerm ReplicaRequests::CurrentLeaderTerm() const {
  return {.term = shared_.IsLeader() ? shared_.core.term() : Term(),
          .shard_version = shared_.applied.descriptor.version};
}

}  // namespace flotilla::node
