#include "server/redis/shard_caller.h"

#include <algorithm>
#include <utility>

#include "node/api/errors.h"

namespace flotilla::server::redis {

namespace {

using node::Outcome;
using node::Reason;

// This stays below kv::SessionLimits, so that the retry of an old write always finds room.
constexpr size_t kWindow = 2048;
// The shard forgets a session after twice as long.
constexpr Duration kLongIdle = std::chrono::minutes(5);
constexpr Duration kFirstTryLimit = std::chrono::seconds(1);
constexpr Duration kLagMax = std::chrono::seconds(1);

bool IsFinal(Reason reason) {
  return reason == Reason::kInvalidRequest || reason == Reason::kPermissionDenied ||
         reason == Reason::kDiskFull || reason == Reason::kShuttingDown ||
         reason == Reason::kRateLimited || reason == Reason::kQuotaExceeded;
}

// Each try asks anew, since a retry or a long walk may outlast the credentials.
const std::string& CurrentUserOf(AuthContext& caller) {
  caller.Check();
  return caller.user();
}

size_t CommandsIn(const auto& operation) {
  const auto* call = std::get_if<Call>(&operation);
  return call == nullptr ? 1 : std::max<size_t>(1, call->commands.size());
}

}  // namespace

void ShardCaller::Write(Caller caller, sharding::Slot slot, kv::Operation operation,
                        node::WriteDone done) {
  auto write = std::make_unique<Writing>();
  write->slot = slot;
  write->command.operation = std::move(operation);
  write->done = std::move(done);
  write->tries = FirstTry(std::move(caller));
  Enter(std::move(write));
}

void ShardCaller::Read(Caller caller, kv::ReadRequest read, node::ReadLevel level,
                       node::ReadDone done) {
  Send(std::make_unique<Reading>(
      Reading{std::move(read), level, std::move(done), FirstTry(std::move(caller))}));
}

ShardCaller::Tries ShardCaller::FirstTry(Caller caller) const {
  return {.deadline = gateway_.clock().Now() + timeout_,
          .caller = caller.auth.shared_from_this(),
          .joint = std::move(caller.joint)};
}

void ShardCaller::Enter(std::unique_ptr<Writing> write) {
  const ShardId shard = topology_.RangeOf(write->slot).shard;
  if (shard.is_none()) return RetryOrFail(std::move(write), node::NoLeader());
  const MonoTime now = gateway_.clock().Now();
  std::shared_ptr<Session>& session = sessions_[shard];
  if (session == nullptr || now - session->used_at > kLongIdle) {
    session = std::make_shared<Session>();
    session->shard = shard;
    node::WriteRequest request{
        .context = {.deadline = now + std::min(timeout_, kFirstTryLimit)},
        .target = {.shard = shard},
        .command = MakeBytes(kv::EncodeCommand({.operation = kv::OpenSession()}))};
    Submit(OperationKind::kOpenSession, {.request = std::move(request)}, session);
  }
  session->used_at = now;
  session->waiting.push_back(std::move(write));
  Admit(session);
}

void ShardCaller::Admit(const std::shared_ptr<Session>& session) {
  while (session->token.has_value() && !session->waiting.empty() &&
         session->settled.size() < kWindow) {
    std::unique_ptr<Writing> write = std::move(session->waiting.front());
    session->waiting.pop_front();
    write->session = session;
    write->command.identity = {.session = session->token,
                               .sequence = session->acknowledged_below + session->settled.size()};
    session->settled.push_back(false);
    Send(std::move(write));
  }
}

void ShardCaller::Leave(Writing& write) {
  const std::shared_ptr<Session> session = std::move(write.session);
  if (session == nullptr) return;
  session->settled[write.command.identity.sequence - session->acknowledged_below] = true;
  for (; !session->settled.empty() && session->settled.front(); session->settled.pop_front())
    ++session->acknowledged_below;
  Admit(session);
}

void ShardCaller::Forget(const std::shared_ptr<Session>& session) {
  if (sessions_[session->shard] == session) sessions_.erase(session->shard);
}

void ShardCaller::Send(std::unique_ptr<Writing> write) {
  write->command.identity.acknowledged_below = write->session->acknowledged_below;
  if (broken_.no_sessions) write->command.identity.session.reset();
  // A forwarded write or its answer may get lost without a sign, so each try has a limit.
  const MonoTime limit =
      gateway_.clock().Now() + kFirstTryLimit * (1 + std::min(write->tries.failed, 2));
  node::WriteRequest request{.context = {.principal = CurrentUserOf(*write->tries.caller),
                                         .deadline = std::min(write->tries.deadline, limit)},
                             .command = MakeBytes(kv::EncodeCommand(write->command))};
  ClientOperation operation{.request = std::move(request),
                            .weight = CommandsIn(write->command.operation),
                            .joint = write->tries.joint};
  Submit(OperationKind::kRedisWrite, std::move(operation), std::move(write));
}

void ShardCaller::Send(std::unique_ptr<Reading> read) {
  if (broken_.stale_reads) read->level = node::ReadLevel::kStale;
  node::ReadRequest request{.context = {.principal = CurrentUserOf(*read->tries.caller),
                                        .deadline = read->tries.deadline},
                            .level = read->level,
                            .read = read->read};
  ClientOperation operation{.request = std::move(request),
                            .weight = CommandsIn(read->read.operation),
                            .joint = read->tries.joint};
  Submit(OperationKind::kRedisRead, std::move(operation), std::move(read));
}

void ShardCaller::Submit(OperationKind kind, ClientOperation operation, Sent sent) {
  if (unsubmitted_.empty()) {
    gateway_.executor().Post([self = shared_from_this()] {
      self->gateway_.Submit(std::exchange(self->unsubmitted_, {}), self);
    });
  }
  sent_.emplace(++last_id_, std::move(sent));
  operation.answer = {.id = last_id_, .kind = kind, .received = gateway_.clock().Now()};
  unsubmitted_.push_back(std::move(operation));
}

void ShardCaller::OnAnswer(ClientAnswer answer) {
  account().Release(answer.bytes);
  auto sent = sent_.extract(answer.context.id);
  std::visit([&](auto& what) { OnReply(std::move(what), answer); }, sent.mapped());
}

void ShardCaller::OnReply(const std::shared_ptr<Session>& session, ClientAnswer& answer) {
  const auto& reply = std::get<node::WriteReply>(answer.reply);
  if (const auto token = kv::DecodeSessionToken(reply.result.session_token); token.ok()) {
    session->token = *token;
    return Admit(session);
  }
  Forget(session);
  for (auto& write : std::exchange(session->waiting, {}))
    RetryOrFail(std::move(write), reply.error.ok() ? node::NoLeader() : reply.error);
}

void ShardCaller::OnReply(std::unique_ptr<Writing> write, ClientAnswer& answer) {
  auto& reply = std::get<node::WriteReply>(answer.reply);
  if (reply.error.ok()) {
    Leave(*write);
    return write->done(std::move(reply));
  }
  write->may_be_applied |= reply.error.outcome != Outcome::kNotApplied;
  // No try in such a session can have reached the key (kv::ResultCode::kSessionOfParent).
  if (reply.error.reason == Reason::kSessionOfParent) write->may_be_applied = false;
  if (reply.error.reason == Reason::kSessionUnknown) Forget(write->session);
  RetryOrFail(std::move(write), std::move(reply.error));
}

// Only a write that may have been applied keeps its session and number.
void ShardCaller::RetryOrFail(std::unique_ptr<Writing> write, node::Error error) {
  const bool is_untraceable = write->may_be_applied && error.reason == Reason::kSessionUnknown;
  const std::optional<MonoTime> next = is_untraceable ? std::nullopt : NextTry(write->tries, error);
  if (!write->may_be_applied || !next.has_value()) Leave(*write);
  if (!next.has_value()) {
    error.outcome = write->may_be_applied ? Outcome::kUnknown : Outcome::kNotApplied;
    return gateway_.executor().Post(
        [write = std::move(write), error = std::move(error)] { write->done({.error = error}); });
  }
  gateway_.executor().PostAt(*next,
                             [self = shared_from_this(), write = std::move(write)]() mutable {
                               if (write->may_be_applied) return self->Send(std::move(write));
                               self->topology_.Refresh();
                               self->Enter(std::move(write));
                             });
}

void ShardCaller::OnReply(std::unique_ptr<Reading> read, ClientAnswer& answer) {
  auto& reply = std::get<node::ReadReply>(answer.reply);
  if (reply.lag > kLagMax && !broken_.stale_reads) {
    read->level = node::ReadLevel::kLinearizable;
    return Send(std::move(read));
  }
  const std::optional<MonoTime> next =
      reply.error.ok() ? std::nullopt : NextTry(read->tries, reply.error);
  if (!next.has_value()) return read->done(std::move(reply));
  gateway_.executor().PostAt(*next, [self = shared_from_this(), read = std::move(read)]() mutable {
    self->Send(std::move(read));
  });
}

std::optional<MonoTime> ShardCaller::NextTry(Tries& tries, const node::Error& error) {
  const Duration backoff = std::chrono::milliseconds(2 << std::min(tries.failed++, 6));
  const MonoTime next = gateway_.clock().Now() + std::max(backoff, error.retry_after);
  return IsFinal(error.reason) || !tries.caller->refusal().ok() || next >= tries.deadline
             ? std::nullopt
             : std::optional(next);
}

Reply ToReply(const node::Error& error) {
  if (error.outcome != Outcome::kNotApplied)
    return Error("UNKNOWN the write may have taken effect: " + error.message);
  switch (error.reason) {
    case Reason::kInvalidRequest:
      return Error("ERR " + error.message);
    case Reason::kPermissionDenied:
      return Error("NOPERM " + error.message);
    case Reason::kUnauthenticated:
      return Error("NOAUTH Authentication required.");
    case Reason::kRateLimited:
      return Error(
          "RATELIMIT " + error.message + "; retry after " +
          std::to_string(std::chrono::ceil<std::chrono::milliseconds>(error.retry_after).count()) +
          " ms");
    case Reason::kQuotaExceeded:
      return Error("QUOTA " + error.message);
    case Reason::kDiskFull:
      return Error("OOM " + error.message);
    case Reason::kOverloaded:
      return Error("TRYAGAIN " + error.message);
    default:
      return Error("CLUSTERDOWN " + error.message);
  }
}

}  // namespace flotilla::server::redis
