#include "client/shell/any_node.h"

#include <algorithm>
#include <thread>
#include <utility>

#include "base/net/connect_error.h"
#include "client/admin/cluster_admin.h"
#include "client/calls/timeouts.h"
#include "client/endpoints.h"
#include "client/shell/grpc_cluster.h"
#include "client/shell/handles/forks.h"
#include <grpcpp/client_context.h>

namespace flotilla::client {

StatusOr<AnyNode> AnyNode::Of(std::string_view endpoints, const AdminOptions& options) {
  auto parsed = ParseEndpoints(endpoints);
  if (!parsed.ok()) return parsed.status();
  auto login = Login::Of(endpoints, options.credentials);
  if (!login.ok()) return login.status();
  return AnyNode{*std::move(parsed), *std::move(login), AtMostAYear(options.timeout)};
}

Status AnyNode::Call(const Try& call) const {
  if (IsForkedChild()) return ForkedStatus();
  const auto try_timeout = std::min<std::chrono::milliseconds>(timeout, std::chrono::seconds(8));
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  Status telling;
  auto next_diagnosis = std::chrono::steady_clock::now();
  for (size_t turn = 0;; ++turn) {
    const DialTarget target =
        AwaitTargets({endpoints[turn % endpoints.size()]}, try_timeout, try_timeout).front();
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + try_timeout);
    const uint64_t generation = login.generation();
    login.Sign(context);
    const grpc::Status answer = call(Dial(target, login), &context);
    if (answer.ok()) return Status();
    Status failure = TakeFailure(answer, target);
    if (failure.code() == StatusCode::kUnauthenticated && login.RenewSince(generation)) continue;
    if (!IsTransient(failure) && failure.code() != StatusCode::kUnknown) return failure;
    if (IsHandshakeError(failure.message()) && std::chrono::steady_clock::now() >= next_diagnosis) {
      if (Status mismatch = FindMismatch(); !mismatch.ok()) return mismatch;
      // The nodes may have been too busy to answer, or not have started yet.
      next_diagnosis = std::chrono::steady_clock::now() + std::chrono::seconds(2);
    }
    // The refusal of a node says more than the absence of another.
    if (telling.ok() || !answer.error_message().starts_with("failed to connect")) telling = failure;
    if (std::chrono::steady_clock::now() >= deadline) return telling;
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
}

Status AnyNode::FindMismatch() const {
  const auto limit = std::min<std::chrono::milliseconds>(timeout, std::chrono::seconds(1));
  for (const NodeStatus& node : AskAllNodes(endpoints, login, limit).nodes) {
    if (node.status.reason() == reason::kHandshakeFailed) return node.status;
  }
  return Status();
}

Status AnyNode::Change(const Try& call) const {
  bool may_be_applied = false;
  Status status =
      Call([&](const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context) {
        grpc::Status answer = call(channel, context);
        const bool broke = channel->GetState(/*try_to_connect=*/false) != GRPC_CHANNEL_READY &&
                           !answer.error_message().starts_with("failed to connect");
        may_be_applied |= broke || answer.error_code() == grpc::StatusCode::UNKNOWN ||
                          answer.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED;
        return answer;
      });
  if (status.ok() || !may_be_applied) return status;
  return Status({status.code(), status.message(), status.reason(), Outcome::kUnknown});
}

}  // namespace flotilla::client
