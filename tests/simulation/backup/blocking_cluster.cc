#include "tests/simulation/backup/blocking_cluster.h"

#include <cstdint>

namespace flotilla::simulation {

namespace {

constexpr Duration kRequestTimeout = std::chrono::seconds(1);
constexpr Duration kAnswerPatience = std::chrono::milliseconds(1'200);

template <typename Reply>
Reply OrUnavailable(std::optional<Reply> reply) {
  if (reply.has_value()) return *std::move(reply);
  return {.error = {.code = absl::StatusCode::kUnavailable, .message = "no answer"}};
}

}  // namespace

void BlockingCluster::Post(NodeIndex node, std::function<void(node::Node&)> task) {
  if (run_.host->node(node) == nullptr) return;
  run_.host->machine(node).executor().Post(
      [this, node, run = std::move(task)] { run(*run_.host->node(node)); });
}

void BlockingCluster::AwaitAnswer(NodeIndex node, const std::function<bool()>& has_come) {
  constexpr Duration kLook = std::chrono::milliseconds(2);
  const Duration end = now() + kAnswerPatience;
  const uint64_t life = run_.host->machine(node).life();
  do {
    RunFor(kLook);
  } while (!failed() && !has_come() && now() < end && run_.host->node(node) != nullptr &&
           run_.host->machine(node).life() == life);
}

node::RequestContext BlockingCluster::NewContext(NodeIndex node) {
  return {.deadline = run_.host->machine(node).clock().Now() + kRequestTimeout};
}

node::WriteReply BlockingCluster::Write(NodeIndex node, const kv::Command& command, ShardId shard) {
  node::WriteRequest request{.context = NewContext(node),
                             .target = {.shard = shard},
                             .command = MakeBytes(kv::EncodeCommand(command))};
  if (kv::RoleOf(command.operation) == kv::Role::kInternal) {
    request.context.principal = node::kNodePrincipal;
  }
  return OrUnavailable(Call<node::WriteReply>(
      node, [request](node::Node& asked, const auto& done) { asked.Write(request, done); }));
}

node::ReadReply BlockingCluster::Read(NodeIndex node, const kv::ReadRequest& read, ShardId shard) {
  node::ReadRequest request{.context = NewContext(node), .target = {.shard = shard}, .read = read};
  if (!shard.is_none()) request.context.principal = node::kNodePrincipal;
  return OrUnavailable(Call<node::ReadReply>(
      node, [request](node::Node& asked, const auto& done) { asked.Read(request, done); }));
}

}  // namespace flotilla::simulation
