// What the logic of leases, locks and watches needs to make calls and to judge their results. All
// of that logic is single-threaded, so that the simulator and the fake client run it too.
#ifndef FLOTILLA_CLIENT_COORDINATION_CALL_RUNNER_H_
#define FLOTILLA_CLIENT_COORDINATION_CALL_RUNNER_H_

#include <functional>

#include "client/calls/operation.h"
#include "flotilla/status.h"

namespace flotilla::client {

// Starts a call, like ClientCore::Execute. The call's callback may run before this returns.
using CallRunner = std::function<void(Call)>;

// Whether the same request may succeed later or on another node, without an operator's help.
inline bool IsWorthRetrying(const Status& error) {
  switch (error.code()) {
    case StatusCode::kUnavailable:
      return error.reason() != reason::kHandshakeFailed;
    case StatusCode::kDeadlineExceeded:
    case StatusCode::kAborted:
      return true;
    case StatusCode::kResourceExhausted:
      return error.reason() != reason::kQuotaExceeded && error.reason() != reason::kDiskFull;
    default:
      return error.reason() == reason::kUnreachable || error.reason() == "REPLICA_FAILED" ||
             error.reason() == "WRONG_SHARD" || error.reason() == reason::kSessionUnknown;
  }
}

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_COORDINATION_CALL_RUNNER_H_
