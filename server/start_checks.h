// The reasons to refuse a start that depend on neither the data directory nor the ports. So
// --check-config can look for them while the node is running.
#ifndef FLOTILLA_SERVER_START_CHECKS_H_
#define FLOTILLA_SERVER_START_CHECKS_H_

#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "server/config/server_options.h"
#include "server/network/sockets/certificate.h"
#include "server/process/failure.h"

namespace flotilla::server {

// Returns the failure with which a start would end. It creates and changes no file. `warnings` gets
// the flaws that a start would only log.
std::optional<Failure> CheckStart(const ServerOptions& options, std::vector<Failure>* warnings);

// One warning for each advertised host that the certificate lacks. They do not prevent a start,
// because clients may reach the node by another name, such as a load balancer's.
std::vector<Failure> UncertifiedHosts(const ServerOptions& options,
                                      const NodeCertificate& certificate);

// A new data directory must stay empty until the node has formatted it, so only an audit log
// elsewhere can be checked beforehand.
bool AuditsOutsideDataDir(const ServerOptions& options);
Failure CannotAudit(const absl::Status& why);
Failure CannotUseTls(const absl::Status& why);
Failure CannotUseCollectorCa(const absl::Status& why);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_START_CHECKS_H_
