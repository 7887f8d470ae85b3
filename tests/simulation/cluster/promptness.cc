#include "tests/simulation/cluster/promptness.h"

#include <algorithm>
#include <utility>

#include "kv/command.h"

namespace flotilla::simulation {

namespace {

using std::chrono::milliseconds;

// An answer is waited for so long; then another node is asked as well.
constexpr Duration kPromptAnswer = std::chrono::seconds(1);
// Without a hint of the server.
constexpr Duration kPause = milliseconds(10);

// Goes all the way through the log and the disks, and changes nothing.
SharedBytes WriteOfNothing(const std::string& key) {
  kv::Command command;
  command.operation = kv::CompareAndSwap{
      .condition = {.kind = kv::Condition::Kind::kVersion, .key = key, .version = UINT64_MAX},
      .value = ""};
  return MakeBytes(kv::EncodeCommand(command));
}

}  // namespace

void Promptness::Start(Duration interval, Duration between_writes) {
  between_writes_ = between_writes;
  const bool runs = std::exchange(interval_, interval) != Duration::zero();
  if (!runs) Begin();
}

void Promptness::Begin() {
  if (interval_ == Duration::zero()) return;
  const uint64_t id = next_id_++;
  const bool writes = id % 2 == 0 && world_.now() >= last_write_ + between_writes_;
  if (writes) last_write_ = world_.now();
  waiting_[id] = {.key = keys_[id / 2 % keys_.size()], .writes = writes, .begun = world_.now()};
  Ask(id);
  world_.After(interval_, EventKind::kWorld, kWorldNode, [this] { Begin(); });
}

void Promptness::Ask(uint64_t id) {
  Request& request = waiting_.at(id);
  const uint64_t attempt = ++request.attempt;
  const NodeIndex machine = request.asked = random_.Pick(healthy_());
  AskLater(id, attempt, kPromptAnswer + milliseconds(100));
  node::Node* const node = host_.node(machine);
  if (node == nullptr) return AskLater(id, attempt, kPause);
  node::RequestContext context;
  context.deadline = host_.machine(machine).clock().Now() + kPromptAnswer;
  const auto answer = [this, id, attempt](const auto& reply) {
    OnAnswer(id, attempt, reply.error);
  };
  if (request.writes) {
    node::WriteRequest write{
        .context = context, .target = {}, .command = WriteOfNothing(request.key)};
    host_.machine(machine).executor().Post([node, write = std::move(write), answer]() mutable {
      node->Write(std::move(write), answer);
    });
    return;
  }
  node::ReadRequest read;
  read.context = context;
  read.read.operation = kv::Get{request.key};
  host_.machine(machine).executor().Post(
      [node, read = std::move(read), answer]() mutable { node->Read(std::move(read), answer); });
}

void Promptness::OnDeath(NodeIndex machine) {
  for (const auto& [id, request] : waiting_) {
    if (request.asked == machine) AskLater(id, request.attempt, kPause);
  }
}

// Unless there is an answer by then, or another node was asked.
void Promptness::AskLater(uint64_t id, uint64_t attempt, Duration delay) {
  world_.After(delay, EventKind::kWorld, kWorldNode, [this, id, attempt] {
    const auto request = waiting_.find(id);
    if (request != waiting_.end() && request->second.attempt == attempt) Ask(id);
  });
}

void Promptness::OnAnswer(uint64_t id, uint64_t attempt, const node::Error& error) {
  const auto request = waiting_.find(id);
  if (request == waiting_.end()) return;
  if (!error.ok()) return AskLater(id, attempt, std::max(error.retry_after, kPause));
  over_.push_back(WaitOf(request->second));
  waiting_.erase(request);
}

Promptness::Wait Promptness::WaitOf(const Request& request) const {
  return {.time = world_.now() - request.begun,
          .begun = request.begun,
          .what = (request.writes ? "a write of " : "a read of ") + request.key};
}

Promptness::Wait Promptness::Longest(Duration from, Duration to) const {
  Wait longest;
  const auto take = [&longest, from, to](const Wait& wait) {
    if (wait.begun >= to) return;
    const Duration time = wait.begun + wait.time - std::max(wait.begun, from);
    if (time > longest.time) longest = {.time = time, .begun = wait.begun, .what = wait.what};
  };
  std::for_each(over_.begin(), over_.end(), take);
  for (const auto& [id, request] : waiting_) {
    take(WaitOf(request));
  }
  return longest;
}

}  // namespace flotilla::simulation
