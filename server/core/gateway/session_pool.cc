#include "server/core/gateway/session_pool.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <utility>

#include "base/limit.h"
#include "node/api/errors.h"
#include "sharding/session_window.h"

namespace flotilla::server {

struct SessionPool::Session {
  // This stays below the number of results that a session keeps (kv::SessionLimits).
  FLOTILLA_LIMIT(size_t, kWindow, 2048, 2);
  // The shard forgets a session after twice as long.
  FLOTILLA_LIMIT(Duration, kIdleLimit, 5min, 500ms);

  bool HasRoom() const { return token.has_value() && window.HasRoom(); }

  ShardId shard;
  std::optional<kv::SessionToken> token;  // nullopt while the session is being opened
  bool is_requested = false;              // a kv::OpenSession has been sent since the last failure
  sharding::SessionWindow window{kWindow};
  std::deque<Admitted> waiting;  // for the token, or for room
  MonoTime used_at;
};

namespace {

SessionPool::Ticket IssueTicket(const std::shared_ptr<SessionPool::Session>& session) {
  const uint64_t sequence = session->window.next_sequence();
  return {session, sequence, session->window.Admit(sequence)};
}

void AdmitWaiting(const std::shared_ptr<SessionPool::Session>& session) {
  while (!session->waiting.empty() && session->HasRoom()) {
    SessionPool::Admitted admitted = std::move(session->waiting.front());
    session->waiting.pop_front();
    admitted(IssueTicket(session), {});
  }
}

}  // namespace

std::shared_ptr<SessionPool::Session> SessionPool::Acquire(ShardId shard, MonoTime now,
                                                           Admitted admitted) {
  std::shared_ptr<Session>& session = sessions_[shard];
  if (session != nullptr && session->window.IsBlocked()) Switch(session, now);
  if (session == nullptr || now - session->used_at > Session::kIdleLimit) {
    session = std::make_shared<Session>();
    session->shard = shard;
  }
  session->used_at = now;
  if (session->waiting.empty() && session->HasRoom()) {
    admitted(IssueTicket(session), {});
    return nullptr;
  }
  session->waiting.push_back(std::move(admitted));
  if (session->token.has_value() || std::exchange(session->is_requested, true)) return nullptr;
  return session;
}

void SessionPool::Switch(std::shared_ptr<Session>& session, MonoTime now) {
  std::vector<std::shared_ptr<Session>>& spares = spares_[session->shard];
  std::erase_if(spares,
                [now](const auto& one) { return now - one->used_at > Session::kIdleLimit; });
  if (const auto spare = std::ranges::find_if(spares, &Session::HasRoom); spare != spares.end()) {
    session.swap(*spare);
  } else if (spares.size() < sharding::kMaxSpareSessions) {
    spares.push_back(std::exchange(session, nullptr));
  }
}

void SessionPool::OnOpened(const std::shared_ptr<Session>& session, const node::WriteReply& reply) {
  if (session->token.has_value()) return;
  if (const auto token = kv::DecodeSessionToken(reply.result.session_token); token.ok()) {
    session->token = *token;
    return AdmitWaiting(session);
  }
  session->is_requested = false;
  const node::Error error = reply.error.ok() ? node::NoLeader() : reply.error;
  for (Admitted& admitted : std::exchange(session->waiting, {})) admitted({}, error);
}

kv::WriteIdentity SessionPool::IdentityOf(const Ticket& ticket) {
  return {.session = ticket.session->token,
          .sequence = ticket.sequence,
          .acknowledged_below = ticket.session->window.acknowledged_below()};
}

void SessionPool::Release(Ticket& ticket) {
  const std::shared_ptr<Session> session = std::move(ticket.session);
  if (session == nullptr) return;
  const bool was_blocked = session->window.IsBlocked();
  session->window.End(ticket.position);
  AdmitWaiting(session);
  if (was_blocked || !session->window.IsBlocked()) return;
  for (Admitted& admitted : std::exchange(session->waiting, {})) admitted({}, {});
}

void SessionPool::Discard(const Session& session) {
  std::erase_if(spares_[session.shard], [&](const auto& one) { return one.get() == &session; });
  const auto found = sessions_.find(session.shard);
  if (found != sessions_.end() && found->second.get() == &session) sessions_.erase(found);
}

}  // namespace flotilla::server
