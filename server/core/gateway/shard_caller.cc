#include "server/core/gateway/shard_caller.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "base/limit.h"
#include "node/api/errors.h"

namespace flotilla::server {

namespace {

// A forwarded write or its answer may get lost without a sign, so each attempt has a time limit.
// The limit grows with each attempt that reaches it, because commits may just be slow.
constexpr std::array<Duration, 4> kAttemptLimits = {
    std::chrono::seconds(1), std::chrono::seconds(2), std::chrono::seconds(8),
    std::chrono::seconds(32)};
// A client whose timeout ends together with an attempt has hung up this much later.
constexpr Duration kTimeToHangUp = std::chrono::milliseconds(100);
// A client that hangs up sooner has not waited for its reply at all.
constexpr Duration kShortestTimeout = std::chrono::milliseconds(50);

size_t CommandsIn(const kv::Operation& operation) {
  const auto* call = std::get_if<kv::redis::Call>(&operation);
  if (const auto* begin = std::get_if<kv::BeginTxn>(&operation)) call = &begin->body.call;
  return call == nullptr ? 1 : std::max<size_t>(1, call->commands.size());
}

size_t CommandsIn(const kv::ReadOperation& operation) {
  const auto* read = std::get_if<kv::redis::ReadCall>(&operation);
  return read == nullptr ? 1 : std::max<size_t>(1, read->call.commands.size());
}

}  // namespace

void ShardCaller::Write(Caller caller, sharding::Slot slot, kv::Operation operation,
                        node::WriteDone done) {
  auto write = std::make_unique<WriteCall>();
  write->slot = slot;
  write->only_reads = kv::OnlyReads(operation);
  write->command = kv::Command{.keyspace = caller.keyspace, .operation = std::move(operation)};
  write->done = std::move(done);
  const MonoTime now = gateway_.clock().Now();
  write->hung_up_at = caller.hung_up_at;
  write->began_at = now;
  write->attempts = BeginAttempts(std::move(caller), now);
  JoinSession(std::move(write), now);
}

void ShardCaller::Read(Caller caller, kv::ReadRequest read, node::ReadLevel level,
                       node::ReadDone done) {
  read.keyspace = caller.keyspace;
  Send(std::make_unique<ReadCall>(
      ReadCall{std::move(read), level, std::move(done),
               BeginAttempts(std::move(caller), gateway_.clock().Now())}));
}

struct ShardCaller::ManyReads {
  Caller caller;
  std::shared_ptr<AuthContext> auth;  // keeps that of the caller alive
  std::vector<kv::ReadOperation> reads;
  TakeReply take;
  Task done;
  size_t begun = 0;
  size_t answered = 0;
};

void ShardCaller::ReadAll(Caller caller, std::vector<kv::ReadOperation> reads, TakeReply take,
                          Task done) {
  std::shared_ptr<AuthContext> auth = caller.auth.shared_from_this();
  ContinueReads(std::make_shared<ManyReads>(ManyReads{
      std::move(caller), std::move(auth), std::move(reads), std::move(take), std::move(done)}));
}

void ShardCaller::ContinueReads(const std::shared_ptr<ManyReads>& many) {
  FLOTILLA_LIMIT(size_t, kReadsAtOnce, 512, 2);
  if (many->answered == many->reads.size()) return many->done();
  while (many->begun < std::min(many->reads.size(), many->answered + kReadsAtOnce)) {
    const size_t position = many->begun++;
    Read(many->caller, {.operation = std::move(many->reads[position])},
         node::ReadLevel::kLinearizable, [this, many, position](node::ReadReply reply) {
           ++many->answered;
           if (!many->take(position, std::move(reply))) many->reads.resize(many->begun);
           ContinueReads(many);
         });
  }
}

ShardCaller::Attempts ShardCaller::BeginAttempts(Caller caller, MonoTime now) {
  return {.policy = &caller.policy,
          .deadline = std::min(caller.deadline, now + caller.policy.timeout),
          .auth = caller.auth.shared_from_this(),
          .joint = std::move(caller.joint),
          .shared_by = caller.shared_by};
}

void ShardCaller::JoinSession(std::unique_ptr<WriteCall> write, MonoTime now) {
  // A session would store the values that were read.
  if (write->only_reads) return Send(std::move(write));
  ranges_.Refresh(now);
  const ShardId shard = ranges_.Find(write->slot).shard;
  if (shard.is_none()) return RetryOrFail(std::move(write), node::NoLeader());
  const MonoTime deadline = write->attempts.deadline;
  auto admitted = [this, write = std::move(write)](SessionPool::Ticket ticket,
                                                   const node::Error& error) mutable {
    if (!error.ok()) return RetryOrFail(std::move(write), error);
    if (ticket.session == nullptr) return JoinSession(std::move(write), gateway_.clock().Now());
    write->ticket = std::move(ticket);
    Send(std::move(write));
  };
  auto to_open = sessions_.Acquire(shard, now, std::move(admitted));
  if (to_open != nullptr) Open(std::move(to_open), shard, deadline);
}

// The request may be slow or lost. So it stays under way until the deadline, while the waiting
// writes give up after a second, and their retry sends another one.
void ShardCaller::Open(std::shared_ptr<SessionPool::Session> session, ShardId shard,
                       MonoTime deadline) {
  const TimerId overdue =
      gateway_.executor().PostAt(gateway_.clock().Now() + kAttemptLimits[0], [session] {
        SessionPool::OnOpened(
            session, {.error = node::DeadlineExceeded(node::Outcome::kNotApplied,
                                                      "the shard is slow or has no majority")});
      });
  node::WriteRequest request{
      .context = {.deadline = deadline},
      .target = {.shard = shard},
      .command = MakeBytes(kv::EncodeCommand({.operation = kv::OpenSession()}))};
  Submit(kKindOf<kv::OpenSession>, {.request = std::move(request)},
         Opening{std::move(session), overdue});
}

// Redis clients do not tell their timeouts. But an overloaded shard must know them, or it would
// serve each write just after its caller has given up. So they are inferred (decision 60).
MonoTime ShardCaller::DeadlineOfAttempt(const WriteCall& write, MonoTime now) const {
  const Attempts& attempts = write.attempts;
  const MonoTime deadline =
      std::min(attempts.deadline,
               now + kAttemptLimits[std::min(attempts.timed_out, kAttemptLimits.size() - 1)] +
                   write.extra_time);
  const MonoTime likely_end = write.began_at + patience_.At(now);
  const bool may_give_up = write.hung_up_at != nullptr && likely_end > now;
  return may_give_up ? std::min(deadline, likely_end) : deadline;
}

bool ShardCaller::NoteHangUp(const WriteCall& write) {
  if (write.hung_up_at == nullptr || !write.hung_up_at->has_value()) return false;
  const Duration waited = **write.hung_up_at - write.began_at;
  if (waited >= kShortestTimeout) patience_.Add(waited, gateway_.clock().Now());
  return true;
}

void ShardCaller::Send(std::unique_ptr<WriteCall> write) {
  const Attempts& attempts = write->attempts;
  const SharedBytes* const sent = std::get_if<SharedBytes>(&write->command);
  absl::StatusOr<kv::Command> command = sent != nullptr
                                            ? kv::DecodeCommand(View(*sent))
                                            : std::get<kv::Command>(std::move(write->command));
  if (!command.ok()) return RetryOrFail(std::move(write), node::InvalidRequest(command.status()));
  if (write->ticket.session != nullptr) command->identity = SessionPool::IdentityOf(write->ticket);
  if (attempts.policy->broken.no_sessions) command->identity.session.reset();
  node::WriteRequest request{.context = {}, .command = MakeBytes(kv::EncodeCommand(*command))};
  write->command = request.command;
  if (sent == nullptr && std::holds_alternative<kv::BeginTxn>(command->operation)) {
    write->extra_time = kv::ExtraTimeForTxn(View(request.command).size());
    // It leaves time for a second attempt.
    write->attempts.deadline += 2 * write->extra_time;
  }
  const MonoTime now = gateway_.clock().Now();
  request.context.deadline = DeadlineOfAttempt(*write, now);
  write->half_time = now + (request.context.deadline - now) / 2;
  ClientOperation operation{.request = std::move(request),
                            .weight = std::max(attempts.shared_by, CommandsIn(command->operation)),
                            .joint = attempts.joint,
                            .auth = attempts.auth.get()};
  Submit(attempts.policy->write_kind, std::move(operation), std::move(write));
}

void ShardCaller::Send(std::unique_ptr<ReadCall> read) {
  const Attempts& attempts = read->attempts;
  if (attempts.policy->broken.stale_reads) read->level = node::ReadLevel::kStale;
  node::ReadRequest request{
      .context = {.deadline = attempts.deadline}, .level = read->level, .read = read->read};
  ClientOperation operation{
      .request = std::move(request),
      .weight = std::max(attempts.shared_by, CommandsIn(read->read.operation)),
      .joint = attempts.joint,
      .auth = attempts.auth.get()};
  Submit(attempts.policy->read_kind, std::move(operation), std::move(read));
}

// The operations of one turn of the executor reach the gateway together.
void ShardCaller::Submit(OperationKind kind, ClientOperation operation, Sent sent) {
  if (unsubmitted_.empty()) {
    gateway_.executor().Post([self = shared_from_this()] {
      self->gateway_.Submit(std::exchange(self->unsubmitted_, {}), self);
    });
    first_received_ = gateway_.clock().Now();
  }
  sent_.emplace(++last_id_, std::move(sent));
  operation.answer = {.id = last_id_, .kind = kind, .received = first_received_};
  unsubmitted_.push_back(std::move(operation));
}

void ShardCaller::OnAnswer(ClientAnswer answer) {
  account().Release(answer.bytes);
  auto sent = sent_.extract(answer.context.id);
  std::visit([&](auto& what) { OnReply(std::move(what), answer); }, sent.mapped());
}

void ShardCaller::OnReply(const Opening& opening, ClientAnswer& answer) {
  gateway_.executor().Cancel(opening.overdue);
  SessionPool::OnOpened(opening.session, std::get<node::WriteReply>(answer.reply));
}

void ShardCaller::OnReply(std::unique_ptr<WriteCall> write, ClientAnswer& answer) {
  auto& reply = std::get<node::WriteReply>(answer.reply);
  if (reply.error.ok()) {
    NoteHangUp(*write);
    SessionPool::Release(write->ticket);
    return write->done(std::move(reply));
  }
  write->may_be_applied |= reply.error.outcome != node::Outcome::kNotApplied;
  // No attempt in such a session can have reached the key (kv::ResultCode::kSessionOfParent).
  if (reply.error.reason == node::Reason::kSessionOfParent) write->may_be_applied = false;
  // A write in doubt keeps all later answers in its session. Once they fill it, the other writes
  // need a new one.
  const bool is_stuck = write->may_be_applied && node::IsSessionFull(reply.error);
  if (is_stuck || reply.error.reason == node::Reason::kSessionUnknown)
    sessions_.Discard(*write->ticket.session);
  RetryOrFail(std::move(write), std::move(reply.error));
}

// Only a write that may have been applied keeps its session and sequence number.
void ShardCaller::RetryOrFail(std::unique_ptr<WriteCall> write, node::Error error) {
  const MonoTime half_time = std::exchange(write->half_time, MonoTime::max());
  const bool has_expired =
      error.reason == node::Reason::kOverloaded && gateway_.clock().Now() >= half_time;
  if (has_expired) {
    // Each attempt begins at the end of the queue, so short ones alone would starve some writes.
    ++write->attempts.timed_out;
    error.retry_after = std::max(error.retry_after, kTimeToHangUp);
  }
  const std::optional<MonoTime> next = NextAttempt(write->attempts, error, write->may_be_applied);
  if (!next.has_value()) return Fail(std::move(write), std::move(error));
  if (!write->may_be_applied) SessionPool::Release(write->ticket);
  gateway_.executor().PostAt(*next, [this, self = shared_from_this(), write = std::move(write),
                                     error = std::move(error), has_expired]() mutable {
    if (NoteHangUp(*write) && has_expired) return Fail(std::move(write), std::move(error));
    write->may_be_applied ? Send(std::move(write))
                          : JoinSession(std::move(write), gateway_.clock().Now());
  });
}

void ShardCaller::Fail(std::unique_ptr<WriteCall> write, node::Error error) {
  SessionPool::Release(write->ticket);
  error.outcome = write->may_be_applied ? node::Outcome::kUnknown : node::Outcome::kNotApplied;
  gateway_.executor().Post(
      [write = std::move(write), error = std::move(error)] { write->done({.error = error}); });
}

void ShardCaller::OnReply(std::unique_ptr<ReadCall> read, ClientAnswer& answer) {
  auto& reply = std::get<node::ReadReply>(answer.reply);
  const CallPolicy& policy = *read->attempts.policy;
  if (reply.lag > policy.max_lag && !policy.broken.stale_reads) {
    read->level = node::ReadLevel::kLinearizable;
    return Send(std::move(read));
  }
  if (reply.error.ok()) return read->done(std::move(reply));
  const std::optional<MonoTime> next =
      NextAttempt(read->attempts, reply.error, /*may_be_applied=*/false);
  if (!next.has_value()) return read->done(std::move(reply));
  gateway_.executor().PostAt(*next, [self = shared_from_this(), read = std::move(read)]() mutable {
    self->Send(std::move(read));
  });
}

std::optional<MonoTime> ShardCaller::NextAttempt(Attempts& attempts, const node::Error& error,
                                                 bool may_be_applied) {
  node::RetryPolicy policy = attempts.policy->retry;
  if (may_be_applied) policy.replaces_session = false;
  if (!node::MayRetry(error, policy) || !attempts.auth->refusal().ok()) return std::nullopt;
  if (error.reason == node::Reason::kDeadlineExceeded || node::IsNoVote(error))
    ++attempts.timed_out;
  const MonoTime next = gateway_.clock().Now() + node::RetryDelay(error, attempts.failed++);
  return next < attempts.deadline ? std::optional(next) : std::nullopt;
}

}  // namespace flotilla::server
