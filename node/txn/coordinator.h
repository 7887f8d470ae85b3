// Runs the transactions across shards whose home slot this replica leads (decision 38): it begins
// each, has the other shards prepare, and decides by their votes. The finisher does the rest.
//
// The first attempt asks all shards at once. Two such attempts may wait for each other, so their
// prepares give up quickly. The second attempt takes the shards in the order of their slots, which
// cannot deadlock, and so waits for its locks. With only one other shard, both do.
#ifndef FLOTILLA_NODE_TXN_COORDINATOR_H_
#define FLOTILLA_NODE_TXN_COORDINATOR_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "base/clock.h"
#include "base/lifetime.h"
#include "kv/commands/txn_operations.h"
#include "kv/txn_tally.h"
#include "node/requests/pending_request.h"
#include "node/txn/finisher.h"
#include "node/txn/txn_context.h"
#include "node/txn/txn_lock_waiters.h"

namespace flotilla::node {

// Divides the answer to a shared commit among its callers. The result is empty if it has failed.
std::vector<kv::CommandResult> DivideAnswer(kv::CommandResult answer,
                                            const std::vector<uint32_t>& shares);

class Coordinator {
 public:
  Coordinator(const TxnContext& context, TxnLockWaiters& waiters, Finisher& finisher)
      : context_(context), waiters_(waiters), finisher_(finisher) {}

  // `body` is that of the BeginTxn in `write`. A shared commit has no session of its own, and
  // `callers` has the identity for each of its shares.
  void Run(PendingWrite write, kv::TxnBody body, bool has_session,
           std::vector<kv::WriteIdentity> callers = {});
  // Whether the transaction waits for votes.
  bool IsPreparing(const kv::TxnId& id) const { return preparing_.contains(id); }
  // Fails those transactions, which nobody can commit any more.
  void Fail(const Error& error);

 private:
  struct Call {
    PendingWrite write;
    kv::TxnBody body;
    bool has_session = false;
    std::vector<kv::WriteIdentity> callers{};
    bool is_retry = false;
  };
  struct Attempt {
    std::unique_ptr<Call> call;
    kv::TxnTally tally;
    Duration extra_time{};  // for its size
    MonoTime give_up_at;
    // The deadline of every prepare, by which each shard knows when the voting is over.
    MonoTime voting_ends_at{};
    std::vector<sharding::SlotRange> unvoted;
    std::vector<sharding::SlotRange> maybe_locked{};
    bool is_in_order = false;
    size_t awaited = 0;
    std::optional<Error> failure{};
  };

  void Begin(std::unique_ptr<Call> call);
  void OnBegun(std::unique_ptr<Call> call, WriteReply reply);
  void Prepare(const kv::TxnId& id, Attempt& attempt);
  void SendPrepares(const kv::TxnId& id, std::vector<sharding::SlotRange> shards, Duration wait);
  void OnVote(const kv::TxnId& id, const sharding::SlotRange& asked, WriteReply reply);
  void Decide(const kv::TxnId& id, Attempt attempt);
  void OnDecided(std::unique_ptr<Call> call, kv::CommandResult answer, WriteReply reply);
  void RetryOrFail(std::unique_ptr<Call> call, Error error);

  const TxnContext& context_;
  TxnLockWaiters& waiters_;
  Finisher& finisher_;
  std::map<kv::TxnId, Attempt> preparing_;
  Lifetime lifetime_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_TXN_COORDINATOR_H_
