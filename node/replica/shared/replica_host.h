// What a replica asks of the node that hosts it. NodeImpl::Host is the implementation. All calls
// happen on the node's executor.
#ifndef FLOTILLA_NODE_REPLICA_SHARED_REPLICA_HOST_H_
#define FLOTILLA_NODE_REPLICA_SHARED_REPLICA_HOST_H_

#include <string>

#include "base/ids.h"
#include "node/txn/txn_context.h"

namespace flotilla::node {

struct ReplicaStart;

class ReplicaHost : public ShardRouter {
 public:
  // Makes sure that a turn follows, which submits the log and flushes the outbox.
  virtual void ScheduleTurn() = 0;
  // Also has the shard's Replica::Turn run in that turn.
  virtual void RequestTurn(ShardId shard) = 0;

  // Whether there are connections for a request to that node and for its reply.
  virtual bool CanAsk(NodeId node) const = 0;
  // The node's advertised client address, or empty if it is unknown.
  virtual std::string ClientAddressOf(NodeId node) const = 0;
  // The id of the disk that the node has now, or none while that is uncertain.
  virtual Incarnation IncarnationOf(NodeId node) const = 0;

  // Whether this node has a replica of the shard, or has removed this one. This replica does not
  // count while it is empty. A split makes the child's replica only while this is false.
  virtual bool IsSettled(ShardId shard, ReplicaId replica) const = 0;
  // Whether this node's replica of the shard is damaged, or has failed otherwise.
  virtual bool HasFailed(ShardId shard) const = 0;
  // Records a child's first state in the log, runs the child, and gives the waiting parent a turn.
  // With `campaign`, a child without a leader asks for votes at once. Returns false, and drops the
  // state, if the child is settled, is starting or is installing a snapshot.
  virtual bool RunChild(ReplicaStart start, ShardId parent, bool campaign) = 0;

  // Whether the node has gone back in time, and its replica of the shard has yet to catch up.
  virtual bool MustAbstain(ShardId shard) const = 0;
  virtual void OnCaughtUp(ShardId shard) = 0;

  // The host may destroy the replica in response to these two, but only in a later task.
  //
  // The group has removed the replica. The host drops it and writes its tombstone.
  virtual void OnRemoved(ShardId shard, ReplicaId replica) = 0;
  // The replica has stopped itself; Replica::failure says why. Called once.
  virtual void OnFailed(ShardId shard, ReplicaId replica) = 0;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_SHARED_REPLICA_HOST_H_
