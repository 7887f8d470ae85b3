#include "tests/simulation/cluster/world/library_clients.h"

#include <algorithm>
#include <chrono>
#include <string>

#include "sharding/shard_descriptor.h"
#include "tests/simulation/machine/sim_network.h"

namespace flotilla::simulation {

namespace {

using std::chrono::milliseconds;

constexpr int64_t kTrueRate = 1'000'000;

}  // namespace

void LibraryClients::StartClients() {
  idle_client_.workers = 1;
  idle_client_.workload.idle_mean = milliseconds(500);
  for (size_t i = 0; i < run_.options.clients; ++i) {
    const auto self = static_cast<NodeIndex>(run_.options.machines() + i);
    for (NodeIndex node = 0; node < run_.options.machines(); ++node) {
      run_.network.SetLink(self, node, run_.options.client_links);
      run_.network.SetLink(node, self, run_.options.client_links);
    }
    const bool idle = run_.options.has_idle_client && i + 1 == run_.options.clients;
    clients_.push_back(std::make_unique<SimClient>(idle ? idle_client_ : run_.options.client,
                                                   client_surroundings_, self,
                                                   [this, i] { OnClientDeath(i); }));
    const auto wrong =
        static_cast<int64_t>(client_random_.Between(0, 2 * run_.options.client_clock_error_ppm));
    clients_.back()->machine().clock().SetRate(
        kTrueRate + wrong - static_cast<int64_t>(run_.options.client_clock_error_ppm));
    clients_.back()->Start();
  }
}

void LibraryClients::DisturbClient(Random& random) {
  const auto index = static_cast<size_t>(random.Below(run_.options.clients));
  const auto node = static_cast<NodeIndex>(random.Below(run_.options.machines()));
  const Duration time = random.Exponential(run_.options.client_fault_mean);
  const uint64_t fault = random.Below(10);
  const auto begin = [&](const std::string& what) {
    return run_.faults.Begin("client " + std::to_string(index) + " " + what) && !clients_.empty();
  };
  const auto self = static_cast<NodeIndex>(run_.options.machines() + index);
  if (fault == 0 && begin("powered off")) {
    clients_[index]->machine().PowerOff({});
  } else if (fault == 1 && begin("killed")) {
    clients_[index]->machine().Kill();
  } else if (fault == 2 && begin("leaves")) {
    clients_[index]->Leave();
  } else if (fault >= 3 && fault <= 4 && begin("disconnected from " + std::to_string(node))) {
    run_.network.BreakConnection(self, node);
  } else if (fault >= 5 && fault <= 6 && begin("held up at " + std::to_string(node))) {
    run_.network.Clog(self, node, run_.world.now() + time);
    run_.network.Clog(node, self, run_.world.now() + time);
  } else if (fault >= 7) {
    const bool all = random.Chance(1, 3);
    const uint64_t ways = random.Between(1, 3);
    const std::string from = all ? "everyone" : std::to_string(node);
    if (begin("cut off from " + from)) {
      CutClient(self, all ? std::nullopt : std::optional(node), ways, time);
    }
  }
}

// Clients reach the whole core. They may also reach nodes outside it, and must find out that those
// nodes are cut off.
void LibraryClients::HealClients() {
  for (const auto& client : clients_) {
    const NodeIndex self = client->machine().node();
    client->machine().clock().SetRate(kTrueRate);
    for (NodeIndex node = 0; node < run_.options.machines(); ++node) {
      const bool cut = !supervisor_.IsInCore(node) && client_random_.Chance(1, 2);
      run_.network.SetLink(self, node, LinkOptions());
      run_.network.SetLink(node, self, LinkOptions());
      run_.network.Block(self, node, cut);
      run_.network.Block(node, self, cut);
    }
    if (!client->running()) client->Start();
  }
}

bool LibraryClients::AwaitFinalCalls() {
  if (!AwaitClients()) return false;
  for (size_t i = 0; i < clients_.size(); ++i) clients_[i]->DoAll(FinalCallsOf(i));
  return AwaitClients();
}

bool LibraryClients::AwaitFinalReads() {
  if (!AwaitClients()) return false;
  for (size_t i = 0; i < clients_.size(); ++i) clients_[i]->DoAll(FinalReadsOf(i));
  return AwaitClients();
}

void LibraryClients::StopClients() {
  for (const auto& client : clients_) client->Stop();
}

void LibraryClients::AbandonCalls() {
  for (const auto& client : clients_) client->Abandon();
}

SimClient::Surroundings LibraryClients::MakeSurroundings() const {
  SimClient::Surroundings surroundings{.world = run_.world,
                                       .network = run_.network,
                                       .record = run_.record,
                                       .history = run_.history,
                                       .next_process = run_.next_process,
                                       .endpoints = {},
                                       .resolver = MachineAt};
  for (NodeIndex node = 0; node < run_.options.machines(); ++node) {
    surroundings.endpoints.push_back(ClientEndpoint(node));
  }
  return surroundings;
}

// Cuts the client off from `one` node, or from all if `one` is empty. In `ways`, 1 blocks what the
// client sends, 2 what it receives, and 3 both.
void LibraryClients::CutClient(NodeIndex client, std::optional<NodeIndex> one, uint64_t ways,
                               Duration time) {
  const auto block = [this, client, one, ways](bool blocked) {
    for (NodeIndex node = 0; node < run_.options.machines(); ++node) {
      if (one.has_value() && node != *one) continue;
      if ((ways & 1) != 0) run_.network.Block(client, node, blocked);
      if ((ways & 2) != 0) run_.network.Block(node, client, blocked);
    }
  };
  block(true);
  run_.After(time, [this, block] {
    if (run_.safety_phase) block(false);
  });
}

void LibraryClients::OnClientDeath(size_t client) {
  Duration downtime{};
  // A client that was about to leave may end after the safety phase.
  if (run_.safety_phase) {
    Random random =
        run_.world.Stream("client downtime", clients_[client]->machine().life() << 32 | client);
    downtime = random.Exponential(run_.options.client_fault_mean);
  }
  run_.After(downtime, [this, client] {
    if (!clients_[client]->running()) clients_[client]->Start();
  });
}

bool LibraryClients::AwaitClients() {
  if (run_.record.failed()) return false;
  StopClients();
  const auto busy = [](const auto& client) { return !client->resting(); };
  const Duration end = run_.world.now() + run_.options.liveness_limit;
  while (!run_.record.failed() && std::any_of(clients_.begin(), clients_.end(), busy)) {
    if (run_.world.now() >= end) {
      run_.record.Fail("liveness: requests are not answered although a majority is healthy; " +
                       convergence_.WhatMembersLack());
      break;
    }
    runner_.RunUntil(run_.world.now() + milliseconds(100));
  }
  return !run_.record.failed();
}

std::vector<SimClientWorker::Demand> LibraryClients::FinalCallsOf(size_t client) const {
  using Kind = SimClientWorker::Demand::Kind;
  std::vector<SimClientWorker::Demand> calls = FinalReadsOf(client);
  for (const Kind kind :
       {Kind::kBatch, Kind::kTransaction, Kind::kScan, Kind::kReadMany, Kind::kDeleteRange}) {
    calls.push_back({.kind = kind, .key = ""});
  }
  const WorkloadOptions& workload = run_.options.client.workload;
  std::vector<std::string> writable = workload.registers;
  writable.insert(writable.end(), workload.counters.begin(), workload.counters.end());
  writable.insert(writable.end(), workload.lists.begin(), workload.lists.end());
  for (const sharding::ShardDescriptor& shard : shards_.all()) {
    const auto here = std::find_if(writable.begin(), writable.end(), [&](const std::string& key) {
      return shards_.ShardOf(key) == shard.shard;
    });
    if (here != writable.end()) calls.push_back({.kind = Kind::kWrite, .key = *here});
  }
  return calls;
}

std::vector<SimClientWorker::Demand> LibraryClients::FinalReadsOf(size_t client) const {
  std::vector<SimClientWorker::Demand> reads;
  const std::vector<std::string> keys = run_.options.client.workload.AllKeys();
  for (size_t i = client; i < keys.size(); i += clients_.size()) reads.push_back({.key = keys[i]});
  return reads;
}

}  // namespace flotilla::simulation
