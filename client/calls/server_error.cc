#include "client/calls/server_error.h"

#include <array>
#include <cstddef>

namespace flotilla::client {

namespace {

constexpr std::array<std::string_view, 29> kReasonNames = {
    "UNSPECIFIED",     "INVALID_REQUEST",    "NOT_LEADER",          "NO_LEADER",
    "WRONG_SHARD",     "OVERLOADED",         "DISK_FULL",           "DEADLINE_EXCEEDED",
    "LEADERSHIP_LOST", "SESSION_UNKNOWN",    "SHUTTING_DOWN",       "PERMISSION_DENIED",
    "REPLICA_FAILED",  "NOT_READY",          "NOT_A_NUMBER",        "NUMBER_OVERFLOW",
    "VALUE_TOO_LARGE", "SEQUENCE_FORGOTTEN", "SESSION_WINDOW_FULL", "INTERNAL",
    "UNSUPPORTED",     "SESSION_OF_PARENT",  "UNAUTHENTICATED",     "RATE_LIMITED",
    "QUOTA_EXCEEDED",  "LEASE_NOT_FOUND",    "COMPACTED",           "TXN_CONFLICT",
    "SNAPSHOT_LOST",
};

Remedy RemedyForCode(StatusCode code) {
  switch (code) {
    case StatusCode::kUnavailable:
      return Remedy::kTryElsewhere;
    case StatusCode::kResourceExhausted:
    case StatusCode::kAborted:
    case StatusCode::kDeadlineExceeded:
      return Remedy::kTryLater;
    default:
      return Remedy::kGiveUp;
  }
}

}  // namespace

std::string ToString(Reason reason) {
  const auto number = static_cast<size_t>(reason);
  if (number < kReasonNames.size()) return std::string(kReasonNames[number]);
  return "REASON_" + std::to_string(static_cast<int>(reason));
}

Remedy RemedyFor(const ServerError& error) {
  switch (error.reason) {
    case Reason::kNotLeader:
      return Remedy::kFollowRoute;
    case Reason::kNoLeader:
    case Reason::kShuttingDown:
    case Reason::kNotReady:
    case Reason::kReplicaFailed:
    // The node timed out waiting for a leader or a majority, and may be partitioned from both.
    case Reason::kDeadlineExceeded:
      return Remedy::kTryElsewhere;
    case Reason::kWrongShard:
      return Remedy::kRefreshRoutes;
    case Reason::kSessionOfParent:
      return Remedy::kNewSession;
    case Reason::kOverloaded:
    case Reason::kRateLimited:
    case Reason::kSessionWindowFull:
    case Reason::kLeadershipLost:
    case Reason::kTxnConflict:
      return Remedy::kTryLater;
    // A full disk stays full until an operator acts, so the call fails at once.
    case Reason::kDiskFull:
    case Reason::kInvalidRequest:
    case Reason::kSessionUnknown:
    case Reason::kPermissionDenied:
    case Reason::kUnauthenticated:
    case Reason::kQuotaExceeded:
    case Reason::kNotANumber:
    case Reason::kNumberOverflow:
    case Reason::kValueTooLarge:
    case Reason::kSequenceForgotten:
    case Reason::kInternal:
    case Reason::kUnsupported:
    case Reason::kLeaseNotFound:
    case Reason::kCompacted:
    case Reason::kSnapshotLost:
      return Remedy::kGiveUp;
    case Reason::kNone:
      break;
  }
  return RemedyForCode(error.code);
}

bool IsAnswer(Reason reason) {
  return reason == Reason::kNotANumber || reason == Reason::kNumberOverflow ||
         reason == Reason::kValueTooLarge;
}

}  // namespace flotilla::client
