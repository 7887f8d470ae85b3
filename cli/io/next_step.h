// The "try:" line of an error: what the user can do about its cause.
#ifndef FLOTILLA_CLI_IO_NEXT_STEP_H_
#define FLOTILLA_CLI_IO_NEXT_STEP_H_

#include <string>
#include <string_view>

#include "flotilla/status.h"

namespace flotilla::cli {

// `command` is as in "shard split", or empty if it is not known.
std::string NextStepFor(const Status& status, std::string_view command);

// The step for a failure that the connection options have caused: the endpoints, TLS or
// credentials. It holds whatever the command is. Empty for any other failure.
std::string_view NextStepForConnection(const Status& status);

// Whether the client has refused a node because another cluster has taken over its address. Only
// the message says so: programs rely on the reason UNREACHABLE for this failure.
bool ReportsDifferentCluster(std::string_view message);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_IO_NEXT_STEP_H_
