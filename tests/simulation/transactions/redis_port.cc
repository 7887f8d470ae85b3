#include "tests/simulation/transactions/redis_port.h"

#include <chrono>
#include <utility>

namespace flotilla::simulation {

void RedisPort::Send(const Connection& connection, std::vector<KeyWords> commands, OnReply done) {
  const NodeIndex node = connection.node;
  SimMachine& machine = run_.host->machine(node);
  Unanswered& sent = unanswered_[connection.number];
  sent = {{.node = node, .connection = connection.number, .commands = std::move(commands)},
          std::move(done)};
  KeyCall& call = sent.call;
  call.sent.clocks.fast = run_.world.now();
  if (run_.host->node(node) == nullptr || machine.life() != connection.life) {
    return Answer(call.connection, "-CLUSTERDOWN");
  }
  // Some deadlines pass in the middle of a commit.
  const std::chrono::milliseconds timeout(random_.Pick<int>({200, 1'500, 5'000, 5'000}));
  KeyPort& port =
      ports_.try_emplace(node, machine, *run_.host->node(node), run_.options.node.limits, timeout)
          .first->second;
  port.Send(call, [this, &machine, &call] {
    // The event in which a process dies runs to its end, but nothing leaves the machine.
    if (machine.running()) Answer(call.connection, call.replies.back());
  });
}

void RedisPort::OnDeath(NodeIndex node) {
  ports_.erase(node);
  std::vector<uint64_t> lost;
  for (const auto& [connection, sent] : unanswered_) {
    if (sent.call.node == node) lost.push_back(connection);
  }
  for (const uint64_t connection : lost) Answer(connection, "-UNKNOWN");
}

void RedisPort::Answer(uint64_t connection, const std::string& reply) {
  const auto answered = unanswered_.extract(connection);
  if (run_.record.tracing()) run_.record.Trace(answered.mapped().call.Describe());
  run_.world.Note(reply.size());
  run_.After({}, [done = std::move(answered.mapped().done), reply] { done(reply); });
}

}  // namespace flotilla::simulation
