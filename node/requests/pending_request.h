// An accepted, unanswered request with its callback. The same value is used wherever the request
// waits: at a replica, for another node's reply, or for a retry.
#ifndef FLOTILLA_NODE_REQUESTS_PENDING_REQUEST_H_
#define FLOTILLA_NODE_REQUESTS_PENDING_REQUEST_H_

#include <cstdint>

#include "base/ids.h"
#include "node/api/request.h"
#include "node/requests/request_budget.h"

namespace flotilla::node {

class RetryQueue;

// The retry state of a request whose caller leaves routing to the node.
struct RetryState {
  // Takes a refused request back if a retry may succeed. If null, the caller gets every refusal and
  // does its own routing.
  RetryQueue* queue = nullptr;
  uint32_t tries = 0;  // that were refused
  // In the search for a snapshot's view: the last try at which a member was down or not serving.
  uint32_t last_inconclusive_try = 0;
  // From the last refusal: the node to try next, and whether the request reached the wrong shard.
  NodeId hint;
  bool misplaced = false;
};

// Decides which writes go first while a leader has more than it can propose.
enum class WritePriority : uint8_t {
  kLease,    // renews or ends a lease
  kOrdered,  // keeps its place among the others of this priority
  kPlain,    // a client's write, which later ones may overtake
};

struct PendingWrite {
  WriteRequest request;
  WriteDone done;
  RequestBudget::Permit permit = {};
  RetryState retry = {};
  Milestones milestones = {};
  // It may spend the whole budget of its entry, which would get the commands behind it refused.
  bool ends_entry = false;
  // Its callback takes kv::ResultCode::kLocked. Any other write then waits for the lock.
  bool handles_locks = false;
  uint8_t locks_met = 0;
  WritePriority priority = WritePriority::kOrdered;
  ShardId shard = {};  // for the reply's milestones; the router sets it

  bool answered() const { return done == nullptr; }
  bool is_abandoned() const {
    return request.context.is_abandoned != nullptr && *request.context.is_abandoned;
  }
  // Call once. Frees the permit before the callback, which may send another request.
  void Answer(WriteReply reply);
};

struct PendingRead {
  ReadRequest request;
  ReadDone done;
  RequestBudget::Permit permit = {};
  RetryState retry = {};
  Milestones milestones = {};
  ShardId shard = {};  // as above

  bool answered() const { return done == nullptr; }
  // As above.
  void Answer(ReadReply reply);
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REQUESTS_PENDING_REQUEST_H_
