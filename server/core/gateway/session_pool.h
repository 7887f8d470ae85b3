// The sessions in which this node writes on behalf of its callers: one for each shard, opened at
// the first write. A write that keeps its session and sequence number through all attempts takes
// effect at most once. The pool only keeps the books; ShardCaller sends the requests.
#ifndef FLOTILLA_SERVER_CORE_GATEWAY_SESSION_POOL_H_
#define FLOTILLA_SERVER_CORE_GATEWAY_SESSION_POOL_H_

#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "base/clock.h"
#include "base/ids.h"
#include "kv/command.h"
#include "node/api/request.h"

namespace flotilla::server {

// Lives on the node's executor.
class SessionPool {
 public:
  struct Session;
  // One write's place in a session.
  struct Ticket {
    std::shared_ptr<Session> session;  // null: the write has no place
    uint64_t sequence = 0;
    uint64_t position = 0;  // in the session's window
  };
  // Gets a ticket, or the reason why the session could not be opened. If it gets neither, the
  // session is blocked, and the write must call Acquire again.
  using Admitted = absl::AnyInvocable<void(Ticket, const node::Error&)>;

  // Runs `admitted` once the shard has an open session with room, possibly at once. If this returns
  // a session, the caller must send kv::OpenSession to the shard and pass the reply to OnOpened.
  [[nodiscard]] std::shared_ptr<Session> Acquire(ShardId shard, MonoTime now, Admitted admitted);
  // After a failure the next Acquire returns the same session, so several requests may be under way
  // for it. The first success counts, however late it comes.
  static void OnOpened(const std::shared_ptr<Session>& session, const node::WriteReply& reply);

  // The identity for the write's next attempt.
  static kv::WriteIdentity IdentityOf(const Ticket& ticket);
  // The write will not be sent again under this ticket. Empties the ticket.
  static void Release(Ticket& ticket);
  // Later writes open a new session.
  void Discard(const Session& session);

 private:
  // Exchanges a blocked session for a spare, or for null if a new one may be opened.
  void Switch(std::shared_ptr<Session>& session, MonoTime now);

  std::map<ShardId, std::shared_ptr<Session>> sessions_;
  std::map<ShardId, std::vector<std::shared_ptr<Session>>> spares_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GATEWAY_SESSION_POOL_H_
