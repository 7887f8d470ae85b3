#include "tests/simulation/overload/loading_client.h"

#include <chrono>
#include <string>
#include <utility>

#include "client/calls/result_as.h"
#include "client/coordination/lease_start.h"
#include "tests/simulation/cluster/cluster_host.h"

namespace flotilla::simulation {

namespace {

constexpr uint64_t kLoadedSlots = 128;

std::string HashTagOf(uint64_t number) { return "{" + std::to_string(number % kLoadedSlots) + "}"; }

// A simulated disk takes a twelfth of the writes of a slow real one, so the windows shrink alike.
client::CoreOptions ScaledCoreOptions(NodeIndex nodes, size_t max_unanswered) {
  client::CoreOptions options;
  for (NodeIndex node = 0; node < nodes; ++node) options.endpoints.push_back(ClientEndpoint(node));
  options.link.max_unanswered = max_unanswered;
  options.link.max_batch_operations = 64;
  options.sessions.window = 640;
  return options;
}

}  // namespace

LoadingClient::LoadingClient(SimWorld& world, SimNetwork& network, RunRecord& record,
                             NodeIndex self, NodeIndex nodes, size_t max_unanswered)
    : world_(world), record_(record), machine_(world, network, self, {}) {
  machine_.Start([this] {
    channel_->Silence();
    lease_.reset();
    core_.reset();
    lease_core_.reset();
  });
  channel_ = std::make_unique<SimKvChannel>(network, self, machine_.clock(), machine_.executor(),
                                            MachineAt, record);
  Random random = machine_.ProcessRandom();
  for (auto* core : {&core_, &lease_core_}) {
    *core = std::make_unique<client::ClientCore>(ScaledCoreOptions(nodes, max_unanswered),
                                                 machine_.clock(), machine_.executor(),
                                                 random.Split(), *channel_);
  }
}

void LoadingClient::Execute(client::Call call) {
  call.deadline = machine_.clock().Now() + timeout_;
  machine_.executor().Post(
      [this, call = std::move(call)]() mutable { core_->Execute(std::move(call)); });
}

void LoadingClient::Write() {
  const std::string tag = HashTagOf(counts_.sent++);
  client::Call call;
  call.operation = client::Batch{{Mutation::Put(tag + "value", std::string(kValueBytes, 'x')),
                                  Mutation::Increment(tag + "count", 1)}};
  call.done = [this](const StatusOr<client::Result>& result) {
    if (result.ok()) {
      ++counts_.succeeded;
    } else if (result.status().outcome() == Outcome::kNotApplied) {
      ++counts_.not_applied;
    }
    if (has_waiting_callers_ || (repeats_ && !result.ok())) return Write();
    --counts_.open;
  };
  Execute(std::move(call));
}

double LoadingClient::RateDuring(const std::function<void()>& run) {
  const Duration began_at = world_.now();
  const uint64_t before = counts_.succeeded;
  run();
  return static_cast<double>(counts_.succeeded - before) /
         std::chrono::duration<double>(world_.now() - began_at).count();
}

double LoadingClient::RunCallers(uint64_t callers, Duration time) {
  has_waiting_callers_ = true;
  for (; counts_.open < callers; ++counts_.open) Write();
  world_.RunFor(time / 3);
  const double rate = RateDuring([&] { world_.RunFor(time * 2 / 3); });
  has_waiting_callers_ = false;
  while (counts_.open > 0) world_.RunFor(10ms);
  return rate;
}

double LoadingClient::Offer(double per_second, Duration time) {
  constexpr int kStepsPerSecond = 100;
  return RateDuring([&] {
    double due = 0;
    for (const Duration end = world_.now() + time; world_.now() < end;) {
      due += per_second / kStepsPerSecond;
      const auto writes = static_cast<uint64_t>(due);
      due -= static_cast<double>(writes);
      for (uint64_t made = 0; made < writes; ++made, ++counts_.open) Write();
      world_.RunFor(Duration(1s) / kStepsPerSecond);
    }
  });
}

Duration LoadingClient::TimeOneWrite() {
  const Duration began_at = world_.now();
  for (const uint64_t before = counts_.succeeded; counts_.succeeded == before;) {
    if (world_.now() - began_at > 1min) break;
    if (counts_.open == 0) {
      ++counts_.open;
      Write();
    }
    world_.RunFor(1ms);
  }
  return world_.now() - began_at;
}

void LoadingClient::HoldLease(std::chrono::milliseconds ttl) {
  const client::CallRunner run = [this](client::Call call) {
    lease_core_->Execute(std::move(call));
  };
  const auto fail = [this](const Status& why) {
    record_.Fail("a lease is lost: " + why.ToString());
  };
  auto keep = [this, run, fail](StatusOr<client::GrantedLease> lease) {
    if (!lease.ok()) return fail(lease.status());
    lease_.emplace(machine_.clock(), machine_.executor(), run, *std::move(lease), fail);
  };
  machine_.executor().Post([this, run, keep, ttl] {
    client::StartByGrant({"lease" + std::to_string(machine_.node()), ttl},
                         {&machine_.clock(), run, machine_.clock().Now() + 10s, "", keep});
  });
  while (!lease_.has_value() && !record_.failed()) world_.RunFor(10ms);
}

std::optional<uint64_t> LoadingClient::ReadTotal() {
  client::BatchGet counters;
  for (uint64_t slot = 0; slot < kLoadedSlots; ++slot)
    counters.keys.push_back(HashTagOf(slot) + "count");
  std::optional<StatusOr<BatchGetResult>> read;
  client::Call call;
  call.operation = std::move(counters);
  call.done = [&read](StatusOr<client::Result> result) {
    read = client::ResultAs<BatchGetResult>(std::move(result));
  };
  Execute(std::move(call));
  while (!read.has_value()) world_.RunFor(10ms);
  if (!read->ok()) return std::nullopt;
  uint64_t total = 0;
  for (const auto& entry : (*read)->entries) total += entry ? std::stoull(entry->value) : 0;
  return total;
}

}  // namespace flotilla::simulation
