#include "tests/simulation/cluster/world/standstill_check.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include "node/node.h"

namespace flotilla::simulation {

namespace {

using std::chrono::seconds;

// The standstill lasts this many election timeouts. A follower without a leader campaigns after at
// most two.
constexpr int kStandstill = 6;
// This is a little more than BalancerOptions::down_after.
constexpr Duration kBalancerListens = seconds(6);
// This is a little more than the least number of spans over which a leader's load is averaged.
constexpr int kLoadSpans = 6;

}  // namespace

// A healthy majority must keep its leaders, however often a cut-off node campaigns. The balancer
// must finish moving replicas and splitting shards.
bool StandstillCheck::AwaitStandstill() {
  Duration end = run_.world.now() + run_.options.liveness_limit;
  Duration window =
      kStandstill * run_.options.node.tick * run_.options.node.raft.election_timeout_ticks;
  // A new leader of the metadata shard listens this long before it acts.
  if (run_.options.node.balance) window = std::max<Duration>(window, kBalancerListens);
  if (run_.options.steady_interval > Duration::zero()) {
    // The balancer needs this long to measure the load after a change.
    window += kLoadSpans * run_.options.node.load_span;
    end += 4 * window;
    asks_steadily_ = true;
    AskSteadily();
  }
  promptness_judge_.EndPromptness();
  Offices before;
  do {
    if (run_.world.now() >= end) run_.record.Fail("liveness: leaders or members change for ever");
    if (run_.record.failed()) return false;
    before = NewestOffices();
    runner_.RunUntil(run_.world.now() + window);
  } while (NewestOffices() != before || IsBalancing());
  return !run_.record.failed();
}

StandstillCheck::Offices StandstillCheck::NewestOffices() const {
  Offices newest;
  for (const NodeIndex node : supervisor_.core()) {
    for (const ShardId group : shards_.Groups()) {
      const auto replica = run_.host->ReplicaOf(node, group);
      if (!replica.has_value()) continue;
      const auto [known, added] =
          newest.try_emplace(group, replica->raft.term, replica->raft.configuration);
      if (known->second.first < replica->raft.term) {
        known->second = {replica->raft.term, replica->raft.configuration};
      }
    }
  }
  return newest;
}

bool StandstillCheck::IsBalancing() const {
  return std::any_of(supervisor_.core().begin(), supervisor_.core().end(), [this](NodeIndex node) {
    return run_.host->node(node) != nullptr &&
           !run_.host->node(node)->Status().metadata.under_way.empty();
  });
}

// Reads each key in turn at the leader of its shard, and ignores the answer.
void StandstillCheck::AskSteadily() {
  if (!asks_steadily_) return;
  run_.After(run_.options.steady_interval, [this] { AskSteadily(); });
  const std::vector<std::string> keys = run_.options.client.workload.AllKeys();
  const std::string& key = keys[asked_++ % keys.size()];
  const auto leader = run_.host->LeaderOf(shards_.ShardOf(key));
  node::Node* const node = leader.has_value() ? run_.host->node(*leader) : nullptr;
  if (node == nullptr) return;
  node::ReadRequest request;
  request.context.deadline = run_.host->machine(*leader).clock().Now() + std::chrono::seconds(1);
  request.read.operation = kv::Get{key};
  run_.host->machine(*leader).executor().Post(
      [node, request]() mutable { node->Read(std::move(request), [](const node::ReadReply&) {}); });
}

}  // namespace flotilla::simulation
