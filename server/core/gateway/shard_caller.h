// Calls shards on behalf of callers that keep no session themselves, and retries until a deadline.
// Every write runs in a session of the node's pool, so a retry after a leader's death takes effect
// once. The node finds the leaders, as it does for any caller.
#ifndef FLOTILLA_SERVER_CORE_GATEWAY_SHARD_CALLER_H_
#define FLOTILLA_SERVER_CORE_GATEWAY_SHARD_CALLER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <variant>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "base/recent_maximum.h"
#include "kv/command.h"
#include "node/api/retry_policy.h"
#include "server/core/gateway/gateway.h"
#include "server/core/gateway/session_pool.h"
#include "server/core/gateway/shard_ranges.h"

namespace flotilla::server {

// Deliberate faults (server/config/breakage.h).
struct BrokenPromises {
  bool stale_reads = false;
  bool no_sessions = false;
};

// How a port wants its calls to be made.
struct CallPolicy {
  // The kinds under which metrics and logs count the attempts.
  OperationKind read_kind;
  OperationKind write_kind;
  Duration timeout;  // for all attempts of a call together
  // A stale read is repeated as a linearizable one if the replica lags by more.
  Duration max_lag = std::chrono::seconds(1);
  // By default, RATE_LIMITED and SHUTTING_DOWN are returned without a retry.
  node::RetryPolicy retry = {.is_idempotent = true,
                             .reroutes = true,
                             .backs_off = true,
                             .opens_session_of_child = true,
                             .replaces_session = true};
  BrokenPromises broken;
};

// On whose behalf a shard is called. The policy outlives the call.
struct Caller {
  const CallPolicy& policy;
  AuthContext& auth;
  std::shared_ptr<JointAdmission> joint;  // null unless the call is one of several parts
  // A call that several commands share counts once for each, and ends at their deadline.
  size_t shared_by = 1;
  MonoTime deadline = MonoTime::max();
  uint32_t keyspace = 0;  // of the command or the read
  // Gets a value when the caller hangs up. After that, a write that expires in the queue of an
  // overloaded shard is not retried. Null if the write must be retried even then.
  const std::optional<MonoTime>* hung_up_at = nullptr;
};

// A process has one, for all ports. It lives on the node's executor, in a shared_ptr.
class ShardCaller final : public AnswerSink, public std::enable_shared_from_this<ShardCaller> {
 public:
  ShardCaller(const node::Node& node, Gateway& gateway)
      : AnswerSink(gateway.budget()), gateway_(gateway), ranges_(node) {}

  // `done` runs once, and later. An error's outcome covers all attempts.
  void Write(Caller caller, sharding::Slot slot, kv::Operation operation, node::WriteDone done);
  void Read(Caller caller, kv::ReadRequest read, node::ReadLevel level, node::ReadDone done);
  // Makes linearizable reads, a few hundred at a time, so that other callers are served meanwhile.
  // `take` gets each reply with the position of its read. Once it has returned false, no further
  // read begins. `done` follows the last reply. `reads` is not empty.
  using TakeReply = absl::AnyInvocable<bool(size_t position, node::ReadReply reply)>;
  void ReadAll(Caller caller, std::vector<kv::ReadOperation> reads, TakeReply take, Task done);

  Gateway& gateway() { return gateway_; }
  // Write may refresh the ranges, which invalidates references into them.
  ShardRanges& ranges() { return ranges_; }

 private:
  struct Attempts {
    const CallPolicy* policy;
    MonoTime deadline;
    std::shared_ptr<AuthContext> auth;
    std::shared_ptr<JointAdmission> joint;
    size_t shared_by = 1;
    uint32_t failed = 0;
    size_t timed_out = 0;  // these attempts count in `failed` too
  };
  struct WriteCall {
    sharding::Slot slot;
    // The ports count a command once in the input budget. So from its first attempt on, only the
    // bytes are kept, which the node shares.
    std::variant<kv::Command, SharedBytes> command;
    bool only_reads = false;
    node::WriteDone done;
    Attempts attempts;
    const std::optional<MonoTime>* hung_up_at = nullptr;
    MonoTime began_at;
    Duration extra_time{};  // for each attempt
    // An overloaded shard that refuses the attempt after this time has let it expire in its queue.
    MonoTime half_time = MonoTime::max();
    SessionPool::Ticket ticket;
    bool may_be_applied = false;
  };
  struct ReadCall {
    kv::ReadRequest read;
    node::ReadLevel level;
    node::ReadDone done;
    Attempts attempts;
  };
  struct ManyReads;
  struct Opening {
    std::shared_ptr<SessionPool::Session> session;
    TimerId overdue = 0;
  };
  using Sent = std::variant<std::unique_ptr<WriteCall>, std::unique_ptr<ReadCall>, Opening>;

  static Attempts BeginAttempts(Caller caller, MonoTime now);
  void ContinueReads(const std::shared_ptr<ManyReads>& many);
  void JoinSession(std::unique_ptr<WriteCall> write, MonoTime now);
  void Open(std::shared_ptr<SessionPool::Session> session, ShardId shard, MonoTime deadline);
  void Send(std::unique_ptr<WriteCall> write);
  void Send(std::unique_ptr<ReadCall> read);
  void Submit(OperationKind kind, ClientOperation operation, Sent sent);

  void OnAnswer(ClientAnswer answer) override;
  void OnReply(const Opening& opening, ClientAnswer& answer);
  void OnReply(std::unique_ptr<WriteCall> write, ClientAnswer& answer);
  void OnReply(std::unique_ptr<ReadCall> read, ClientAnswer& answer);
  MonoTime DeadlineOfAttempt(const WriteCall& write, MonoTime now) const;
  // Returns whether the write's caller has hung up, and if so records how long it has waited.
  bool NoteHangUp(const WriteCall& write);
  void RetryOrFail(std::unique_ptr<WriteCall> write, node::Error error);
  void Fail(std::unique_ptr<WriteCall> write, node::Error error);
  // Returns the time of the next attempt, or nullopt if the error is final.
  std::optional<MonoTime> NextAttempt(Attempts& attempts, const node::Error& error,
                                      bool may_be_applied);

  Gateway& gateway_;
  ShardRanges ranges_;
  SessionPool sessions_;
  // The longest time that a recent caller waited for a write before it hung up.
  RecentMaximum patience_;
  absl::flat_hash_map<uint64_t, Sent> sent_;  // by operation id
  uint64_t last_id_ = 0;
  std::vector<ClientOperation> unsubmitted_;
  MonoTime first_received_;  // when the oldest operation in `unsubmitted_` arrived
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GATEWAY_SHARD_CALLER_H_
