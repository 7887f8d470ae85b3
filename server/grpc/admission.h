// Lets the calls of the services for operators in, and notes their changes in the audit log.
#ifndef FLOTILLA_SERVER_GRPC_ADMISSION_H_
#define FLOTILLA_SERVER_GRPC_ADMISSION_H_

#include <functional>
#include <memory>

#include "grpcpp/support/status.h"
#include "server/grpc/call_info.h"

namespace google::protobuf {
class Message;
}  // namespace google::protobuf

namespace flotilla::server {

enum class Clearance {
  kUser,
  kAdministrator,           // by the last known policy
  kConfirmedAdministrator,  // by a policy that is recent enough to serve keys by
};

// Ends a call, and keeps its request and response alive until then.
using FinishCall = std::function<void(const grpc::Status&)>;

// Identifies the caller, and then either runs `handle` or finishes with the refusal.
void Admit(const grpc::ServerContext& context, Guard* guard, Clearance needed,
           const FinishCall& finish,
           std::function<void(const std::shared_ptr<AuthContext>&)> handle);
void Admit(const std::shared_ptr<AuthContext>& auth, Clearance needed, const FinishCall& finish,
           std::function<void(const std::shared_ptr<AuthContext>&)> handle);

// Returns a `finish` that writes an audit line first, unless the call was merely sent elsewhere or
// denied. The request must be free of secrets.
FinishCall Audited(std::shared_ptr<AuthContext> auth, std::string_view event,
                   const google::protobuf::Message& request, FinishCall finish);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_GRPC_ADMISSION_H_
