// A ClusterJoin on a simulated disk, with a listener whose answers a test sets.
#ifndef FLOTILLA_TESTS_NODE_JOINER_H_
#define FLOTILLA_TESTS_NODE_JOINER_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/cluster_join.h"
#include "tests/node/fake_transport.h"
#include "tests/simulation/machine/sim_clock.h"
#include "tests/simulation/machine/sim_disk.h"
#include "tests/simulation/machine/sim_executor.h"
#include "tests/simulation/machine/sim_sequence.h"
#include "tests/simulation/machine/sim_world.h"
#include <gtest/gtest.h>

namespace flotilla::node {

inline std::string AddressOf(uint64_t id) { return "n" + std::to_string(id) + ":6171"; }

// One process of a node; its disk outlives it.
class Joiner : public ClusterJoin::Listener {
 public:
  Joiner(simulation::SimWorld& world, simulation::SimDisk& disk, uint64_t id,
         std::vector<std::string> join, uint32_t initial_nodes, const kv::Limits& limits = {},
         uint64_t place = 0)
      : clock_(world),
        executor_(world, clock_, static_cast<simulation::NodeIndex>(id), {}, Random(id)),
        sequences_(world, static_cast<simulation::NodeIndex>(id), {}, Random(id)) {
    // Every process of a node draws anew, as a real one does.
    Random random(world.Stream("joiner", world.events() * 100 + id));
    auto dir = DataDir::Open(disk, "/data", NodeId(id), random);
    EXPECT_TRUE(dir.ok()) << dir.status();
    dir_ = *std::move(dir);
    Hello hello;
    hello.self = {NodeId(id), dir_->identity().incarnation, AddressOf(place == 0 ? id : place),
                  "client"};
    hello.initial_nodes = initial_nodes;
    hello.plan = {.shards = 1, .limits = limits, .session_limits = {}};
    hello.join = std::move(join);
    std::sort(hello.join.begin(), hello.join.end());
    file_ =
        std::make_unique<PeerFile>("/data", *dir_, disk, clock_, executor_, sequences_, logger_);
    rollback_ = std::make_unique<RollbackWatch>(*file_, logger_, random.Split());
    join_ =
        std::make_unique<ClusterJoin>(std::move(hello), std::nullopt, *dir_, *file_, *rollback_,
                                      clock_, executor_, transport, logger_, random.Split(), *this);
    join_->Start();
  }

  void OnJoined() override { ++joined; }
  void OnPeerAddress(const NodeAddress& peer) override { addresses[peer.node] = peer; }
  bool IsConnected(NodeId peer) const override { return connected && !except.contains(peer); }
  void OnPeerRemoved(NodeId peer) override { addresses.erase(peer); }
  bool SharesShardWith(NodeId peer) const override { return in_groups.contains(peer); }
  std::map<NodeId, std::string> ListedAddresses() const override { return listed; }
  Incarnation ListedIncarnation(NodeId node) const override {
    return disks.contains(node) ? disks.at(node) : Incarnation();
  }
  void OnJoinFailed(absl::Status status) override { failure = status; }
  void OnClusterVersion(uint32_t) override {}
  void OnWentBack() override {}
  void OnWitnessesHeard() override {}

  ClusterJoin& join() { return *join_; }
  const Identity& identity() const { return dir_->identity(); }

  FakeTransport transport;
  bool connected = false;   // to all whom it knows
  std::set<NodeId> except;  // but not to these
  std::set<NodeId> in_groups;
  // What the metadata shard says.
  std::map<NodeId, std::string> listed;
  std::map<NodeId, Incarnation> disks;
  int joined = 0;
  absl::Status failure;
  std::map<NodeId, NodeAddress> addresses;

 private:
  simulation::SimClock clock_;
  simulation::SimExecutor executor_;
  simulation::SimSequenceSource sequences_;
  NullLogger logger_;
  std::unique_ptr<DataDir> dir_;
  std::unique_ptr<PeerFile> file_;
  std::unique_ptr<RollbackWatch> rollback_;
  std::unique_ptr<ClusterJoin> join_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_TESTS_NODE_JOINER_H_
