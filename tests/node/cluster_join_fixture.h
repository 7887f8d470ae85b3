// Nodes that exchange hellos over a simulated network.
#ifndef FLOTILLA_TESTS_NODE_CLUSTER_JOIN_FIXTURE_H_
#define FLOTILLA_TESTS_NODE_CLUSTER_JOIN_FIXTURE_H_

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "node/cluster_join.h"
#include "node/peer/address_codec.h"
#include "node/state/recovery_marks.h"
#include "tests/node/fake_transport.h"
#include "tests/node/joiner.h"
#include "tests/simulation/machine/sim_disk.h"
#include "tests/simulation/machine/sim_world.h"
#include <gtest/gtest.h>

namespace flotilla::node {

class ClusterJoinTest : public testing::Test {
 protected:
  simulation::SimDisk& DiskOf(uint64_t id) {
    auto& disk = disks_[id];
    if (disk == nullptr) {
      disk = std::make_unique<simulation::SimDisk>(id);
    }
    return *disk;
  }
  Joiner& Start(uint64_t id, const std::vector<uint64_t>& join = {1, 2, 3}, uint32_t initial = 3,
                const kv::Limits& limits = {}) {
    std::vector<std::string> addresses;
    for (const uint64_t other : join) addresses.push_back(AddressOf(other));
    nodes_[id].reset();
    nodes_[id] = std::make_unique<Joiner>(world_, DiskOf(id), id, addresses, initial, limits);
    return *nodes_[id];
  }
  // Starts a node with the identity of another, at the address of `place`.
  Joiner& StartCopy(Identity identity, uint64_t place, std::vector<std::string> join = {}) {
    Wipe(place);
    Random random(place);
    const NodeId node = identity.node;
    EXPECT_TRUE(DataDir::Open(DiskOf(place), "/data", node, random)
                    .value()
                    ->SaveIdentity(std::move(identity))
                    .ok());
    nodes_[place] = std::make_unique<Joiner>(world_, DiskOf(place), node.value(), std::move(join),
                                             3, kv::Limits(), place);
    return *nodes_[place];
  }
  Identity Recovered(uint64_t id) {
    Identity identity = nodes_[id]->identity();
    identity.cluster = RecoveredClusterId(identity.cluster, 0);
    return identity;
  }
  void FormAndServe() {
    for (const uint64_t id : {1, 2, 3}) Start(id);
    Run();
    for (auto& [id, node] : nodes_) node->connected = true;
    Run();
  }
  // Tells all nodes what the metadata shard lists: these nodes, each at the address of its id.
  void List(const std::vector<uint64_t>& ids) {
    for (auto& [place, node] : nodes_) {
      node->listed.clear();
      for (const uint64_t id : ids) node->listed[NodeId(id)] = AddressOf(id);
    }
  }
  // The places of the nodes that have stopped.
  std::set<uint64_t> Stopped() const {
    std::set<uint64_t> places;
    for (const auto& [place, node] : nodes_) {
      if (!node->failure.ok()) places.insert(place);
    }
    return places;
  }
  void Kill(uint64_t id) { nodes_.erase(id); }
  void Wipe(uint64_t id) {
    Kill(id);
    disks_.erase(id);
  }
  // Another machine at this address bootstraps a cluster of its own.
  void ReplaceByStranger(uint64_t id) {
    Wipe(id);
    cut_ = {id};
    Start(id, {id}, 1);
    Run();
    cut_.clear();
  }

  // Carries hellos between live nodes that are not cut off, for this long.
  void Run(Duration time = std::chrono::seconds(3)) {
    const Duration end = world_.now() + time;
    while (world_.now() < end) {
      world_.RunFor(std::chrono::milliseconds(5));
      std::vector<uint64_t> ids;
      for (const auto& [id, node] : nodes_) ids.push_back(id);
      for (const uint64_t id : ids) Carry(id);
      DeliverDue();
    }
  }
  void Carry(uint64_t from) {
    std::vector<FakeTransport::PendingExchange> exchanges;
    std::swap(exchanges, nodes_[from]->transport.exchanges);
    for (FakeTransport::PendingExchange& exchange : exchanges) {
      under_way_.push_back({world_.now() + round_trip_, from, std::move(exchange)});
    }
  }
  void DeliverDue() {
    std::vector<UnderWay> all = std::exchange(under_way_, {});
    for (UnderWay& one : all) {
      if (one.due > world_.now()) {
        under_way_.push_back(std::move(one));
      } else if (nodes_.contains(one.from)) {
        Deliver(one.from, one.exchange);
      }
    }
  }
  void Deliver(uint64_t from, FakeTransport::PendingExchange& exchange) {
    absl::StatusOr<std::string> reply = absl::UnavailableError("nobody listens");
    for (auto& [id, node] : nodes_) {
      if (AddressOf(id) != exchange.address || cut_.contains(id) || cut_.contains(from)) continue;
      const absl::StatusOr<Hello> hello = DecodeHello(exchange.hello);
      ASSERT_TRUE(hello.ok());
      const absl::StatusOr<Hello> answer = node->join().OnExchange(*hello);
      reply = answer.ok() ? absl::StatusOr<std::string>(EncodeHello(*answer))
                          : absl::StatusOr<std::string>(answer.status());
    }
    exchange.done(std::move(reply));
  }
  bool OneClusterOf(const std::vector<uint64_t>& ids) {
    std::set<ClusterId> clusters;
    for (const uint64_t id : ids) clusters.insert(nodes_[id]->identity().cluster);
    return clusters.size() == 1 && !clusters.begin()->is_none();
  }

  simulation::SimWorld world_{42};
  std::map<uint64_t, std::unique_ptr<simulation::SimDisk>> disks_;
  std::map<uint64_t, std::unique_ptr<Joiner>> nodes_;
  std::set<uint64_t> cut_;
  Duration round_trip_{0};
  struct UnderWay {
    Duration due;
    uint64_t from;
    FakeTransport::PendingExchange exchange;
  };
  std::vector<UnderWay> under_way_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_TESTS_NODE_CLUSTER_JOIN_FIXTURE_H_
