// The reasons to refuse a start that depend on neither the data directory nor the ports. So
// --check-config can look for them while the node is running.
#ifndef FLOTILLA_SERVER_START_CHECKS_H_
#define FLOTILLA_SERVER_START_CHECKS_H_

#include <optional>

#include "absl/status/status.h"
#include "server/config/server_options.h"
#include "server/process/failure.h"

namespace flotilla::server {

// Returns the failure with which a start would end. It creates and changes no file.
std::optional<Failure> CheckStart(const ServerOptions& options);

// A new data directory must stay empty until the node has formatted it, so only an audit log
// elsewhere can be checked beforehand.
bool AuditsOutsideDataDir(const ServerOptions& options);
Failure CannotAudit(const absl::Status& why);
Failure CannotUseTls(const absl::Status& why);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_START_CHECKS_H_
