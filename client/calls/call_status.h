// Builds the Status of a failed call: what failed, why, and the outcome of a write.
#ifndef FLOTILLA_CLIENT_CALLS_CALL_STATUS_H_
#define FLOTILLA_CLIENT_CALLS_CALL_STATUS_H_

#include <string_view>

#include "client/calls/pending_call.h"
#include "client/calls/server_error.h"
#include "flotilla/status.h"

namespace flotilla::client {

// If one operation of a batch or transaction has failed, the detail "failed" describes it.
Status StatusOf(const PendingCall& call, const ServerError& error, Outcome outcome);

// The status of a call whose deadline has passed. `endpoints` lists the known nodes.
Status TimeoutStatus(const PendingCall& call, std::string_view endpoints);

// The status of a call that ended because the client was closed.
Status ClosedStatus(const PendingCall& call);

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_CALLS_CALL_STATUS_H_
