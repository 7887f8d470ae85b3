#include "server/core/grpc/call_info.h"

#include <chrono>

#include "base/limit.h"

namespace flotilla::server {
namespace {

// Far deadlines, "none" among them, would overflow the node's clock.
constexpr Duration kLongest = std::chrono::hours(24);

}  // namespace

std::shared_ptr<AuthContext> AuthContextOf(const ServerCall& rpc, Guard* guard, CallLength length) {
  const bool matters =
      guard != nullptr && (length == CallLength::kStream || guard->policy().has_users());
  return std::make_shared<AuthContext>(
      guard, matters ? rpc.transport().Credentials() : CallerCredentials());
}

CallInfo InfoOf(const ServerCall& rpc, const Clock& clock) {
  CallInfo call;
  call.now = clock.Now();
  const Duration wait = rpc.transport().TimeLeft();
  call.deadline =
      wait > kLongest ? MonoTime::max() : node::AnswerBy(call.now + wait, call.now, kWayToCaller);
  call.request_id = rpc.transport().Header("x-request-id").value_or("");
  call.traceparent = rpc.transport().Header("traceparent").value_or("");
  return call;
}

}  // namespace flotilla::server
