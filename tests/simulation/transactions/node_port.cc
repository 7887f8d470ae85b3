#include "tests/simulation/transactions/node_port.h"

#include <chrono>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "node/api/authorizer.h"

namespace flotilla::simulation {

void NodePort::Write(const kv::Command& command,
                     const std::function<void(const node::WriteReply&)>& done) {
  node::WriteRequest request{.command = MakeBytes(kv::EncodeCommand(command))};
  if (kv::RoleOf(command.operation) == kv::Role::kInternal) {
    request.context.principal = node::kNodePrincipal;
  }
  // Some deadlines pass in the middle of a commit.
  const bool is_short = run_.safety_phase && random_.Chance(1, 10);
  const uint64_t timeout_ms = is_short ? random_.Between(1, 100) : random_.Between(500, 3'000);
  Send(std::move(request), std::chrono::milliseconds(timeout_ms), done);
}

void NodePort::Read(const kv::ReadOperation& read,
                    const std::function<void(const node::ReadReply&)>& done) {
  node::ReadRequest request{.read = {.operation = read}};
  Duration timeout = std::chrono::milliseconds(random_.Between(200, 2'000));
  if (std::holds_alternative<kv::OpenSnapshot>(read)) {
    request.context.principal = node::kNodePrincipal;
    timeout += run_.safety_phase ? Duration::zero() : std::chrono::seconds(3);
  } else if (std::holds_alternative<kv::ScanView>(read)) {
    request.context.principal = node::kNodePrincipal;
    request.level = node::ReadLevel::kStale;
  }
  Send(std::move(request), timeout, done);
}

template <typename Request, typename Reply>
void NodePort::Send(Request request, Duration timeout,
                    const std::function<void(const Reply&)>& done) {
  const uint64_t number = calls_++;
  const auto node = static_cast<NodeIndex>(random_.Below(run_.host->size()));
  unanswered_[number] = {.node = node,
                         .fail = [done](const node::Error& error) { done({.error = error}); }};
  const auto answer = [this, node, number, done](Reply reply) {
    // The event in which a process dies runs to its end, but nothing leaves the machine.
    if (!run_.host->machine(node).running() || !unanswered_.contains(number)) return;
    unanswered_.erase(number);
    if (reply.error.ok()) ++acknowledged_;
    run_.After({}, [done, given = std::move(reply)] { done(given); });
  };
  const auto serve = [this, node, timeout, answer, sent = std::move(request)]() mutable {
    sent.context.deadline = run_.host->machine(node).clock().Now() + timeout;
    if constexpr (std::is_same_v<Request, node::WriteRequest>) {
      run_.host->node(node)->Write(std::move(sent), answer);
    } else {
      run_.host->node(node)->Read(std::move(sent), answer);
    }
  };
  const bool is_delayed = run_.safety_phase && random_.Chance(1, 50);
  const Duration delay = random_.Exponential(std::chrono::microseconds(is_delayed ? 300'000 : 50));
  run_.After(delay, [this, node, number, serve] {
    if (run_.host->node(node) == nullptr) return Break(number, node::Outcome::kNotApplied);
    unanswered_.at(number).has_arrived = true;
    run_.host->machine(node).executor().Post(serve);
  });
}

void NodePort::OnEnding(NodeIndex node) {
  std::vector<uint64_t> lost;
  for (const auto& [number, call] : unanswered_) {
    if (call.node == node && call.has_arrived) lost.push_back(number);
  }
  for (const uint64_t number : lost) Break(number, node::Outcome::kUnknown);
}

void NodePort::Break(uint64_t number, node::Outcome outcome) {
  run_.After({}, [fail = std::move(unanswered_.extract(number).mapped().fail), outcome] {
    fail({.code = absl::StatusCode::kUnavailable, .outcome = outcome, .message = "node down"});
  });
}

}  // namespace flotilla::simulation
