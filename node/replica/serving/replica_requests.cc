#include "node/replica/serving/replica_requests.h"

#include <algorithm>
#include <functional>
#include <span>
#include <utility>
#include <variant>

#include "kv/command.h"
#include "kv/redis/rewritten_bytes.h"
#include "node/api/errors.h"

namespace flotilla::node {

namespace {

// A rewrite of this size always passes, because the key of a delete can be as long.
constexpr uint64_t kAsSmallAsADelete = 4 << 10;

// Returns Redis commands that read the same values as the gets of both branches.
std::vector<kv::redis::Call> GetsAmong(std::span<const kv::SimpleOperation> then,
                                       std::span<const kv::SimpleOperation> otherwise = {}) {
  kv::redis::Call gets{.is_transaction = true};
  for (const auto& branch : {then, otherwise}) {
    for (const kv::SimpleOperation& operation : branch) {
      if (const auto* read = std::get_if<kv::ReadKey>(&operation))
        gets.commands.push_back({"get", read->key});
    }
  }
  return kv::redis::RewritesBySlot(gets);
}

// The coordinator measures the answer of a transaction across shards. One within the shard commits
// at once, and so must be measured beforehand.
std::vector<kv::redis::Call> CallsToMeasure(const kv::Command& command,
                                            const sharding::SlotRange& owned) {
  const kv::Operation& operation = command.operation;
  if (const auto* call = std::get_if<kv::redis::Call>(&operation))
    return kv::redis::RewritesBySlot(*call);
  if (const auto* batch = std::get_if<kv::Batch>(&operation)) return GetsAmong(batch->operations);
  if (const auto* txn = std::get_if<kv::Txn>(&operation))
    return GetsAmong(txn->then, txn->otherwise);
  const auto* const begin = std::get_if<kv::BeginTxn>(&operation);
  const auto is_owned = [&owned](sharding::SlotRange slots) { return owned.Contains(slots.last); };
  if (begin == nullptr || !std::ranges::all_of(begin->body.Slots(), is_owned)) return {};
  if (!begin->body.operations.empty() && command.identity.session.has_value())
    return GetsAmong(begin->body.operations);
  return kv::redis::RewritesBySlot(begin->body.call);
}

bool HasRedisCommands(const kv::Operation& operation) {
  const auto* const begin = std::get_if<kv::BeginTxn>(&operation);
  return begin != nullptr ? !begin->body.call.commands.empty()
                          : std::holds_alternative<kv::redis::Call>(operation);
}

bool StoresGetsInSession(const kv::Command& command, std::span<const kv::redis::Call> to_measure) {
  if (!command.identity.session.has_value()) return false;
  if (const auto* begin = std::get_if<kv::BeginTxn>(&command.operation))
    return !GetsAmong(begin->body.operations).empty();
  return !HasRedisCommands(command.operation) && !to_measure.empty();
}

// Adds up the values that a delete only compares or looks for, if they are longer than any key.
// They could fill the log faster than it is trimmed, and leave no room for the flush that frees it.
uint64_t BytesOfLongOperands(const kv::Command& command, const kv::Limits& limits) {
  if (command.keyspace == kv::kSystemKeyspace) return 0;
  uint64_t bytes = 0;
  const auto add = [&](const std::string& operand) {
    if (operand.size() > limits.max_key_bytes) bytes += operand.size();
  };
  const auto add_all = [&](std::span<const kv::Condition> conditions, const kv::redis::Call& call) {
    for (const kv::Condition& condition : conditions) add(condition.value);
    for (const kv::redis::Words& words : call.commands) {
      // BytesRewrittenBy counts the member of a move.
      if (!words.empty() && words[0] != "smove") std::ranges::for_each(words, add);
    }
  };
  if (const auto* call = std::get_if<kv::redis::Call>(&command.operation)) add_all({}, *call);
  if (const auto* txn = std::get_if<kv::Txn>(&command.operation)) add_all(txn->conditions, {});
  if (const auto* begin = std::get_if<kv::BeginTxn>(&command.operation))
    add_all(begin->body.conditions, begin->body.call);
  if (const auto* prepare = std::get_if<kv::PrepareTxn>(&command.operation))
    add_all(prepare->body.conditions, prepare->body.call);
  return bytes;
}

// A transaction that has waited for a leader must not reach the log without a coordinator.
void TakeStepsAfterElection(PendingWrites& writes, Transactions& txns) {
  for (PendingWrite& write : writes.TakeWaiting()) {
    kv::LazyCommand command(View(write.request.command));
    if (command.handling().queue == kv::LeaderQueue::kTransactions && !write.handles_locks) {
      txns.Take(std::move(write), std::move(command.Decoded()));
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
      writes_(shared, split_at),
      locks_(context_.env.clock, context_.env.authorizer,
             std::bind_front(&ReplicaWrites::Add, &writes_)),
      txns_(MakeTxnContext(), Random(~seed)),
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
          .take_room =
              [this](uint64_t bytes) {
                return context_.node.disk_low ? TakeRoomToRewrite(bytes) : std::nullopt;
              }};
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
  if (!refusal.has_value() && shared_.IsLeader()) {
    const bool full = context_.log.Status().disk_full || shared_.applier.waits_for_space();
    if (full || (context_.node.disk_low && command.NeedsSpace())) {
      refusal = DiskFull();
    } else if (context_.log.Status().overloaded) {
      refusal = Overloaded("the log's disk is behind");
    } else if (writes_.IsBackedUp()) {
      refusal = Overloaded("the storage engine is behind with its compactions");
    }
    const bool is_overloaded = refusal.has_value() && refusal->reason == Reason::kOverloaded;
    if (is_overloaded && command.handling().passes_overload) refusal.reset();
  }
  if (refusal.has_value()) return write.Answer({.error = *std::move(refusal), .result = {}});
  if (context_.node.disk_low && shared_.IsLeader())
    return AdmitOnLowDisk(std::move(write), command);
  Queue(std::move(write), command);
}

// On a low disk, a write that sets expiries or reads waits for a look at its keys. A MULTI or a
// transaction across slots that only reads leaves its session, which would store the answer.
void ReplicaRequests::AdmitOnLowDisk(PendingWrite write, kv::LazyCommand& command) {
  absl::StatusOr<kv::Command>& decoded = command.Decoded();
  if (!decoded.ok()) return Queue(std::move(write), command);
  if (kv::OnlyReads(decoded->operation)) {
    std::optional<Error> refusal = TakeRoomToRewrite(View(write.request.command).size());
    if (refusal.has_value()) return write.Answer({.error = *std::move(refusal), .result = {}});
    decoded->identity = {};
    write.request.command = MakeBytes(kv::EncodeCommand(*decoded));
    return Queue(std::move(write), command);
  }
  std::vector<kv::redis::Call> calls =
      CallsToMeasure(*decoded, shared_.applied.descriptor.slot_range);
  // Short answers pass the measurement below, but they add up in sessions and free nothing.
  if (StoresGetsInSession(*decoded, calls)) {
    std::optional<Error> refusal = TakeRoomToRewrite(kAsSmallAsADelete + 1);
    if (refusal.has_value()) return write.Answer({.error = *std::move(refusal), .result = {}});
  }
  uint64_t bytes = BytesOfLongOperands(*decoded, shared_.applied.limits);
  if (calls.empty()) {
    std::optional<Error> refusal = TakeRoomToRewrite(bytes);
    if (refusal.has_value()) return write.Answer({.error = *std::move(refusal), .result = {}});
    return Queue(std::move(write), command);
  }
  // The answer to a native get repeats its key.
  if (!HasRedisCommands(decoded->operation)) bytes = View(write.request.command).size();
  MeasureRewrites(std::move(write), std::move(calls), bytes);
}

// The calls take turns, so that only one reply is in memory and a hopeless write stops early.
void ReplicaRequests::MeasureRewrites(PendingWrite write, std::vector<kv::redis::Call> calls,
                                      uint64_t bytes) {
  const uint64_t now_ms = kv::UnixMillis(context_.env.clock.WallNow());
  PendingRead read;
  read.request.context.principal = kNodePrincipal;
  read.request.context.deadline = write.request.context.deadline;
  read.request.level = ReadLevel::kStale;
  read.request.read.keyspace = kv::KeyspaceOf(View(write.request.command));
  read.request.read.operation = kv::redis::TrialReadFor(calls.back(), now_ms);
  // Every read is answered, and one that outlasts the replica gets an error.
  read.done = [this, now_ms, bytes, left = std::move(calls),
               held = std::move(write)](ReadReply reply) mutable {
    if (!reply.error.ok()) return held.Answer({.error = std::move(reply.error), .result = {}});
    std::vector<kv::redis::Reply> replies;
    for (std::optional<kv::Row>& row : reply.result.rows) replies.push_back(std::move(row->value));
    const std::optional<uint64_t> more = kv::redis::BytesRewrittenBy(left.back(), replies, now_ms);
    if (!more.has_value()) return held.Answer({.error = DiskFull(), .result = {}});
    bytes += *more;
    left.pop_back();
    if (!left.empty() && bytes <= std::max(kAsSmallAsADelete, context_.node.rewrite_bytes_max)) {
      return MeasureRewrites(std::move(held), std::move(left), bytes);
    }
    std::optional<Error> refusal = TakeRoomToRewrite(bytes);
    if (refusal.has_value()) return held.Answer({.error = *std::move(refusal), .result = {}});
    kv::LazyCommand admitted(View(held.request.command));
    Queue(std::move(held), admitted);
  };
  Read(std::move(read));
}

// A few bytes of command can write a whole value again, and so take the room that deletes need.
std::optional<Error> ReplicaRequests::TakeRoomToRewrite(uint64_t bytes) {
  if (bytes <= kAsSmallAsADelete) return std::nullopt;
  if (bytes > context_.node.rewrite_bytes_max) return DiskFull();
  if (context_.TakeRoomToRewrite(bytes)) return std::nullopt;
  return Overloaded("the disk is nearly full, so large requests are admitted slowly");
}

void ReplicaRequests::Queue(PendingWrite write, kv::LazyCommand& command) {
  const kv::LeaderQueue queue = command.handling().queue;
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
  } else if (queue == kv::LeaderQueue::kTransactions) {
    has_untaken_steps_ = true;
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
  if (has_untaken_steps_ && shared_.IsLeader()) {
    has_untaken_steps_ = false;
    TakeStepsAfterElection(writes_.pending(), txns_);
  }
  txns_.Turn(writes_.pending().has_waiting());
  writes_.ProposeOrForward();
}

void ReplicaRequests::OnApplied(std::vector<kv::EntryResult> results) {
  reads_.OnApplied();
  writes_.MarkStage(Stage::kApplied, shared_.applied.index);
  for (kv::EntryResult& result : results) {
    for (auto& [write, holder] : writes_.pending().Applied(std::move(result))) {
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
  if (deadline_armed_for_.has_value() && *deadline_armed_for_ <= *earliest) return;
  context_.env.executor.Cancel(deadline_timer_);
  deadline_armed_for_ = earliest;
  deadline_timer_ =
      context_.env.executor.PostAt(*earliest, shared_.Alive([this] { OnDeadline(); }));
}

void ReplicaRequests::OnDeadline() {
  deadline_armed_for_.reset();
  writes_.pending().Expire(shared_.Now(), WhyWaiting());
  reads_.pending().Expire(shared_.Now(), WhyWaiting());
  locks_.Expire(shared_.Now());
  txns_.waiters().Expire(shared_.Now());
  shared_.RequestTurn();
}

// Returns the reason that a caller gets at its deadline.
std::string_view ReplicaRequests::WhyWaiting() const {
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
