// The one rule for whether a failed request may be sent again. Each layer that retries states what
// it is able and willing to do as a RetryPolicy:
//
//   node/requests/retry_queue.cc      the node, for requests that certainly had no effect
//   server/core/gateway/shard_caller.h     the gateway, which keeps sessions for its callers
//   client/calls/server_error.cc      the client library; tests/server/core/retry_policy_test.cc
//                                     checks that it follows this rule
#ifndef FLOTILLA_NODE_API_RETRY_POLICY_H_
#define FLOTILLA_NODE_API_RETRY_POLICY_H_

#include <algorithm>
#include <cstdint>

#include "base/backoff.h"
#include "node/api/reason.h"
#include "node/api/request.h"

namespace flotilla::node {

// Each flag after `is_idempotent` enables one Recovery. Every policy follows a named leader.
struct RetryPolicy {
  // A second attempt cannot take effect twice: the request is a read, or a write in a session.
  bool is_idempotent = false;
  bool leaves_node = false;
  bool reroutes = false;
  bool backs_off = false;
  bool awaits_rate_limit = false;
  bool opens_session_of_child = false;
  // A lost session takes the record of earlier attempts with it. So this is safe only while none of
  // them can have taken effect.
  bool replaces_session = false;
};

constexpr bool Allows(const RetryPolicy& policy, Recovery recovery) {
  switch (recovery) {
    case Recovery::kNone:
      return false;
    case Recovery::kFollowLeader:
      return true;
    case Recovery::kLeaveNode:
      return policy.leaves_node;
    case Recovery::kReroute:
      return policy.reroutes;
    case Recovery::kBackOff:
      return policy.backs_off;
    case Recovery::kAwaitRateLimit:
      return policy.awaits_rate_limit;
    case Recovery::kSessionOfChild:
      return policy.opens_session_of_child;
    case Recovery::kReplaceSession:
      return policy.replaces_session;
  }
  return false;
}

inline bool MayRetry(const Error& error, const RetryPolicy& policy) {
  if (error.outcome != Outcome::kNotApplied && !policy.is_idempotent) return false;
  return Allows(policy, FactsOf(error.reason).recovery);
}

// How long a server waits after `error`, if it has retried the request `retries` times before.
inline Duration RetryDelay(const Error& error, uint32_t retries) {
  return std::max(DoubledDelay({.min = 2ms, .max = 128ms}, retries), error.retry_after);
}

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_API_RETRY_POLICY_H_
