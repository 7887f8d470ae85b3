// Calls shards on behalf of all Redis connections of a node, and retries until a deadline.
//
// Every write belongs to a session, of which the node keeps one for each shard. So a retry after a
// leader's death takes effect once. The node finds the leaders, as for any caller.
#ifndef FLOTILLA_SERVER_REDIS_SHARD_CALLER_H_
#define FLOTILLA_SERVER_REDIS_SHARD_CALLER_H_

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <variant>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "kv/command.h"
#include "server/gateway/gateway.h"
#include "server/redis/topology.h"
#include "server/redis/vocabulary.h"

namespace flotilla::server::redis {

// Deliberate faults (server/config/breakage.h).
struct BrokenPromises {
  bool stale_reads = false;
  bool no_sessions = false;
};

// On whose behalf a shard is called.
struct Caller {
  AuthContext& auth;
  std::shared_ptr<JointAdmission> joint;  // null unless the call is one of several parts
};

// Lives on the node's executor, in a shared_ptr.
class ShardCaller final : public AnswerSink, public std::enable_shared_from_this<ShardCaller> {
 public:
  ShardCaller(Gateway& gateway, Topology& topology, Duration timeout, BrokenPromises broken)
      : AnswerSink(gateway.budget()),
        gateway_(gateway),
        topology_(topology),
        timeout_(timeout),
        broken_(broken) {}

  // `done` runs once, and later. An error's outcome covers all tries.
  void Write(Caller caller, sharding::Slot slot, kv::Operation operation, node::WriteDone done);
  // A stale read becomes a linearizable one where the replica is more than a second behind.
  void Read(Caller caller, kv::ReadRequest read, node::ReadLevel level, node::ReadDone done);

 private:
  struct Writing;
  struct Session {
    ShardId shard;
    std::optional<kv::SessionToken> token;  // nullopt while it is being opened
    uint64_t acknowledged_below = 1;
    std::deque<bool> settled;                      // by sequence number, from acknowledged_below on
    std::deque<std::unique_ptr<Writing>> waiting;  // for the token, or for room
    MonoTime used_at;
  };
  struct Tries {
    MonoTime deadline;
    std::shared_ptr<AuthContext> caller;
    std::shared_ptr<JointAdmission> joint;
    int failed = 0;
  };
  struct Writing {
    sharding::Slot slot;
    kv::Command command;
    node::WriteDone done;
    Tries tries;
    std::shared_ptr<Session> session;  // while it has a sequence number
    bool may_be_applied = false;
  };
  struct Reading {
    kv::ReadRequest read;
    node::ReadLevel level;
    node::ReadDone done;
    Tries tries;
  };
  using Sent =
      std::variant<std::unique_ptr<Writing>, std::unique_ptr<Reading>, std::shared_ptr<Session>>;

  void Enter(std::unique_ptr<Writing> write);
  void Admit(const std::shared_ptr<Session>& session);
  void Leave(Writing& write);
  void Forget(const std::shared_ptr<Session>& session);
  void Send(std::unique_ptr<Writing> write);
  void Send(std::unique_ptr<Reading> read);
  Tries FirstTry(Caller caller) const;
  void Submit(OperationKind kind, ClientOperation operation, Sent sent);

  void OnAnswer(ClientAnswer answer) override;
  void OnReply(const std::shared_ptr<Session>& session, ClientAnswer& answer);
  void OnReply(std::unique_ptr<Writing> write, ClientAnswer& answer);
  void OnReply(std::unique_ptr<Reading> read, ClientAnswer& answer);
  void RetryOrFail(std::unique_ptr<Writing> write, node::Error error);
  // Returns nullopt if the error is final.
  std::optional<MonoTime> NextTry(Tries& tries, const node::Error& error);

  Gateway& gateway_;
  Topology& topology_;
  const Duration timeout_;
  const BrokenPromises broken_;
  std::map<ShardId, std::shared_ptr<Session>> sessions_;
  absl::flat_hash_map<uint64_t, Sent> sent_;
  uint64_t last_id_ = 0;
  std::vector<ClientOperation> unsubmitted_;
};

// Clients repeat a command after CLUSTERDOWN and TRYAGAIN, so only one without effect gets those.
Reply ToReply(const node::Error& error);

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_REDIS_SHARD_CALLER_H_
