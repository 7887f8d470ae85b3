// Identifies callers before their requests are read, and notes operators' changes in the audit log.
#ifndef FLOTILLA_SERVER_CORE_GRPC_ADMISSION_H_
#define FLOTILLA_SERVER_CORE_GRPC_ADMISSION_H_

#include <functional>
#include <memory>
#include <utility>

#include "grpcpp/support/status.h"
#include "server/core/grpc/call_info.h"
#include "server/core/rpc/server_calls.h"

namespace flotilla::server {

enum class Clearance {
  kUserOrUnknown,  // also anybody, while a new node cannot tell who is a user
  kUser,
  kAdministrator,           // by the last known policy
  kConfirmedAdministrator,  // by a policy that is recent enough to serve keys by
};

// Ends a call, and keeps its request and response alive until then.
using FinishCall = std::function<void(const grpc::Status&)>;

using AdmittedCall = std::function<void(const std::shared_ptr<AuthContext>&)>;

// Identifies the caller, and then either runs `handle` or finishes with the refusal.
void Admit(const std::shared_ptr<AuthContext>& auth, Clearance needed, const FinishCall& finish,
           AdmittedCall handle);
// Identifies the caller, and then either reads the request and runs `handle`, or finishes with the
// refusal. `finish` keeps the call alive.
void Admit(ServerCall& call, google::protobuf::Message* request, Guard* guard, Clearance needed,
           const FinishCall& finish, AdmittedCall handle);
void Admit(const auto& call, Guard* guard, Clearance needed, const FinishCall& finish,
           AdmittedCall handle) {
  Admit(*call, &call->request, guard, needed, finish, std::move(handle));
}

// For the calls on keys, whose refusal depends on the request: a write that is sent again may have
// been applied before. Identifies the caller, reads the request under that caller's limits, and
// runs `then` or ends the call.
void ReadKeysRequest(const std::shared_ptr<ServerCall>& call, google::protobuf::Message* request,
                     const std::shared_ptr<AuthContext>& auth, Task then);
// The status for a call whose message was refused. A failed login is the first thing to put right.
grpc::Status StatusOfUnread(const ServerCall& call, const AuthContext& auth);

// Returns a `finish` that writes an audit line first, unless the call was merely sent elsewhere or
// denied. The request must be free of secrets.
FinishCall Audited(std::shared_ptr<AuthContext> auth, std::string_view event,
                   const google::protobuf::Message& request, FinishCall finish);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GRPC_ADMISSION_H_
