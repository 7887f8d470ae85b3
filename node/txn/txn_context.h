// What the parts of node/txn/ use of their replica and of the cluster. The replica owns it, and all
// calls happen on the node's executor.
#ifndef FLOTILLA_NODE_TXN_TXN_CONTEXT_H_
#define FLOTILLA_NODE_TXN_TXN_CONTEXT_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "base/clock.h"
#include "base/ids.h"
#include "kv/applied_state.h"
#include "kv/command.h"
#include "kv/read.h"
#include "node/api/environment.h"
#include "node/api/node_metrics.h"
#include "node/api/request.h"
#include "node/requests/pending_request.h"
#include "node/requests/request_budget.h"
#include "sharding/slot.h"

namespace flotilla::node {

// Reaches any shard through this node's router. `done` may run before the call returns.
class ShardRouter {
 public:
  virtual ~ShardRouter() = default;
  virtual void Write(WriteRequest request, WriteDone done) = 0;
  virtual void Read(ReadRequest request, ReadDone done) = 0;
  // Returns the slots of the shard that this node takes for the slot's owner, or null. During a
  // split they may lack the slot.
  virtual const sharding::SlotRange* SlotRangeWith(sharding::Slot slot) const = 0;

  // Returns one slot range for each shard that has any of the ascending `slots`, as far as this
  // node knows the shards. Each begins at one of those slots.
  std::vector<sharding::SlotRange> DivideByShard(
      const std::vector<sharding::SlotRange>& slots) const;
};

struct TxnContext {
  const kv::AppliedState& applied;
  const uint32_t& cluster_version;
  NodeEnvironment& env;
  NodeMetrics& metrics;
  ShardRouter& router;
  RequestBudget& parked;  // for the requests that wait for locks anywhere on this node

  // Returns none unless the replica leads.
  std::function<Term()> leader_term;
  std::function<void()> request_turn;
  // These queue a request at the replica, and answer it later. The read has had its read index.
  std::function<void(PendingWrite)> propose;
  std::function<void(PendingRead)> read_again;
  // Takes room for so many bytes of log, or returns the refusal of a nearly full disk.
  std::function<std::optional<Error>(uint64_t)> take_room;

  MonoTime Now() const { return env.clock.Now(); }
  bool IsLeader() const { return !leader_term().is_none(); }

  // Proposes a command of the node's own to this shard. It fails unless the replica leads.
  void ProposeStep(kv::Operation step, MonoTime deadline, WriteDone done) const;
  // These go to the owner of the slot that they address.
  void SendStep(kv::Operation step, MonoTime deadline, WriteDone done) const;
  void SendPrepare(kv::PrepareTxn prepare, MonoTime deadline, WriteDone done,
                   const WriteRequest& begin) const;
  void SendRead(kv::ReadOperation read, MonoTime deadline, ReadDone done) const;
};

// Returns a copy of a waiting request that goes to this replica's log or nowhere.
PendingWrite AttemptOf(const PendingWrite& write, WriteDone done);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_TXN_TXN_CONTEXT_H_
