// The reasons for which a node refuses a request, and the facts about each. A new reason needs a
// value here and in flotilla/v1/error.proto, and a row in FactsOf. node/api/retry_policy.h decides
// by the row whether the request is retried.
#ifndef FLOTILLA_NODE_API_REASON_H_
#define FLOTILLA_NODE_API_REASON_H_

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace flotilla::node {

// Peers exchange these numbers, so new values go at the end. The public API has other numbers.
enum class Reason : uint8_t {
  kNone = 0,
  kInvalidRequest,    // INVALID_ARGUMENT
  kNotLeader,         // UNAVAILABLE: go to `route`
  kNoLeader,          // UNAVAILABLE: an election is going on, or there is no majority
  kWrongShard,        // FAILED_PRECONDITION: refresh the map, `route` says what this node knows
  kOverloaded,        // RESOURCE_EXHAUSTED: retry after
  kDiskFull,          // RESOURCE_EXHAUSTED
  kDeadlineExceeded,  // DEADLINE_EXCEEDED
  kLeadershipLost,    // ABORTED: the proposal may or may not survive
  kSessionUnknown,    // FAILED_PRECONDITION: register a new session
  kShuttingDown,      // UNAVAILABLE: another node will serve
  kPermissionDenied,  // PERMISSION_DENIED
  kReplicaFailed,     // DATA_LOSS or UNAVAILABLE: this node cannot serve the shard, others can
  kNotReady,          // UNAVAILABLE: the node has not joined a cluster yet
  kSessionOfParent,   // FAILED_PRECONDITION: register a session here and write again
  kUnauthenticated,   // UNAUTHENTICATED: credentials are missing or wrong
  kRateLimited,       // RESOURCE_EXHAUSTED: the user is too fast; retry after
  kQuotaExceeded,     // RESOURCE_EXHAUSTED: the user has too much data or too many connections
  kLeaseNotFound,     // NOT_FOUND
  kCompacted,         // OUT_OF_RANGE: the history of a watch is gone
  kTxnConflict,       // ABORTED: other transactions held the locks; retry after
  kSnapshotLost,      // OUT_OF_RANGE: no replica has the view of a snapshot read
};

// What must happen before another attempt can succeed.
enum class Recovery : uint8_t {
  kNone,            // a retry cannot help; the caller or an operator must act
  kFollowLeader,    // the request goes to the leader that the refusal names
  kLeaveNode,       // the request avoids the node that refused it
  kReroute,         // the shard or its leader is looked up again
  kBackOff,         // the cluster's load drops
  kAwaitRateLimit,  // the user's rate limit admits requests again
  kSessionOfChild,  // after a split, the write moves to a session of the new shard
  kReplaceSession,  // the write moves to a new session, because the shard has lost the old one
};

struct ReasonFacts {
  std::string_view name;  // in metrics and on the console
  int public_number;      // in flotilla.v1.Reason
  Recovery recovery;
};

// The facts of a number that this release does not know. A newer peer may send one.
inline constexpr ReasonFacts kUnknownReason = {"UNKNOWN", 19, Recovery::kNone};

constexpr ReasonFacts FactsOf(Reason reason) {
  switch (reason) {
    case Reason::kNone:
      return {"NONE", kUnknownReason.public_number, Recovery::kNone};
    case Reason::kInvalidRequest:
      return {"INVALID_REQUEST", 1, Recovery::kNone};
    case Reason::kNotLeader:
      return {"NOT_LEADER", 2, Recovery::kFollowLeader};
    case Reason::kNoLeader:
      return {"NO_LEADER", 3, Recovery::kReroute};
    case Reason::kWrongShard:
      return {"WRONG_SHARD", 4, Recovery::kReroute};
    case Reason::kOverloaded:
      return {"OVERLOADED", 5, Recovery::kBackOff};
    case Reason::kDiskFull:
      return {"DISK_FULL", 6, Recovery::kNone};
    case Reason::kDeadlineExceeded:
      return {"DEADLINE_EXCEEDED", 7, Recovery::kBackOff};
    case Reason::kLeadershipLost:
      return {"LEADERSHIP_LOST", 8, Recovery::kReroute};
    case Reason::kSessionUnknown:
      return {"SESSION_UNKNOWN", 9, Recovery::kReplaceSession};
    case Reason::kShuttingDown:
      return {"SHUTTING_DOWN", 10, Recovery::kLeaveNode};
    case Reason::kPermissionDenied:
      return {"PERMISSION_DENIED", 11, Recovery::kNone};
    case Reason::kReplicaFailed:
      return {"REPLICA_FAILED", 12, Recovery::kReroute};
    case Reason::kNotReady:
      return {"NOT_READY", 13, Recovery::kReroute};
    case Reason::kSessionOfParent:
      return {"SESSION_OF_PARENT", 21, Recovery::kSessionOfChild};
    case Reason::kUnauthenticated:
      return {"UNAUTHENTICATED", 22, Recovery::kNone};
    case Reason::kRateLimited:
      return {"RATE_LIMITED", 23, Recovery::kAwaitRateLimit};
    case Reason::kQuotaExceeded:
      return {"QUOTA_EXCEEDED", 24, Recovery::kNone};
    case Reason::kLeaseNotFound:
      return {"LEASE_NOT_FOUND", 25, Recovery::kNone};
    case Reason::kCompacted:
      return {"COMPACTED", 26, Recovery::kNone};
    case Reason::kTxnConflict:
      return {"TXN_CONFLICT", 27, Recovery::kBackOff};
    case Reason::kSnapshotLost:
      return {"SNAPSHOT_LOST", 28, Recovery::kNone};
  }
  return kUnknownReason;
}

constexpr std::string_view ToString(Reason reason) { return FactsOf(reason).name; }

// The values of Reason are 0 to kReasonCount - 1.
inline constexpr size_t kReasonCount = [] {
  size_t count = 0;
  while (ToString(static_cast<Reason>(count)) != kUnknownReason.name) ++count;
  return count;
}();

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_API_REASON_H_
