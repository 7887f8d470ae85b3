#include "tests/simulation/machine/sim_transport.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/simulation/machine/sim_machine.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::simulation {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::ElementsAre;

// A process that remembers what it was sent. Its hello and its address are its machine's number.
class Process : public node::PeerEvents {
 public:
  Process(SimWorld& world, SimNetwork& network, NodeIndex self)
      : network_(network), self_(self), machine_(world, network, self, {}) {
    Start();
  }

  void Restart() {
    machine_.PowerOff({});
    inbox_.clear();
    Start();
  }

  SimTransport& transport() { return *transport_; }
  const std::vector<std::string>& inbox() const { return inbox_; }
  int stalls() const { return stalls_; }

  absl::StatusOr<std::string> OnExchange(std::string_view) override { return LocalHello(); }
  absl::StatusOr<NodeId> OnHandshake(std::string_view hello) override {
    return NodeOf(static_cast<NodeIndex>(std::stoi(std::string(hello))));
  }
  std::string LocalHello() override { return std::to_string(self_); }
  void OnPeerMessage(NodeId, node::PeerChannel, std::string_view bytes) override {
    inbox_.emplace_back(bytes);
  }
  void OnPeerConnected(NodeId) override {}
  void OnPeerLost(NodeId) override {}
  void OnPeerStalled(NodeId) override { ++stalls_; }

 private:
  void Start() {
    machine_.Start([this] { transport_.reset(); });
    transport_ = std::make_unique<SimTransport>(
        network_, self_, machine_.clock(), machine_.executor(),
        [](const std::string& address) { return static_cast<NodeIndex>(std::stoi(address)); });
    transport_->Attach(*this);
  }

  SimNetwork& network_;
  const NodeIndex self_;
  SimMachine machine_;
  std::unique_ptr<SimTransport> transport_;
  std::vector<std::string> inbox_;
  int stalls_ = 0;
};

class SimTransportTest : public ::testing::Test {
 protected:
  SimTransportTest() {
    network_.SetFilter([this](NodeIndex from, NodeIndex, Channel channel, std::string& bytes) {
      if (from == 0) sent_.emplace_back(channel, bytes);
      return true;
    });
    sender_.transport().SetPeer(NodeOf(1), "1");
    world_.RunFor(milliseconds(50));
    Send("once");
    EXPECT_THAT(receiver_.inbox(), ElementsAre("once"));
  }

  void Send(std::string bytes, node::PeerChannel channel = node::PeerChannel::kUrgent) {
    sender_.transport().Send(NodeOf(1), channel, std::move(bytes));
    world_.RunFor(milliseconds(50));
  }

  // As the network does with old messages. The first is the dial.
  void Repeat(size_t count) {
    const auto old = sent_;
    for (size_t i = 0; i < count; ++i) network_.Send(0, 1, old[i].first, old[i].second);
    world_.RunFor(milliseconds(50));
  }

  SimWorld world_{1};
  SimNetwork network_{world_, 2};
  Process sender_{world_, network_, 0};
  Process receiver_{world_, network_, 1};
  std::vector<std::pair<Channel, std::string>> sent_;
};

TEST_F(SimTransportTest, WhatABrokenConnectionDeliveredIsNotDeliveredAgain) {
  network_.BreakConnection(0, 1);
  world_.RunFor(milliseconds(50));
  Repeat(sent_.size());
  EXPECT_THAT(receiver_.inbox(), ElementsAre("once"));
}

TEST_F(SimTransportTest, ARepeatedDialDoesNotPassForTheConnectionThatIsGone) {
  receiver_.Restart();
  Repeat(1);
  Send("into the void");  // which tells the sender
  world_.RunFor(seconds(1));
  Send("heard");
  EXPECT_THAT(receiver_.inbox(), ElementsAre("heard"));
}

TEST_F(SimTransportTest, ALargeMessageHoldsUpItsChannelUntilTheLimitIsLifted) {
  const std::string large(200, 'x');
  network_.LimitSize(0, 1, {.bytes = 100});
  Send(large, node::PeerChannel::kAppend);
  Send("behind", node::PeerChannel::kAppend);
  Send("beside");
  world_.RunFor(seconds(5));
  EXPECT_THAT(receiver_.inbox(), ElementsAre("once", "beside"));
  network_.LiftSizeLimits();
  world_.RunFor(seconds(10));
  EXPECT_THAT(receiver_.inbox(), ElementsAre("once", "beside", large, "behind"));
  EXPECT_EQ(sender_.stalls(), 0);
}

TEST_F(SimTransportTest, AStalledConnectionIsGivenUpWithAllThatItHolds) {
  network_.LimitSize(0, 1, {.bytes = 100});
  Send(std::string(200, 'x'), node::PeerChannel::kAppend);
  Send("behind", node::PeerChannel::kAppend);
  world_.RunFor(seconds(11));
  Send("anew", node::PeerChannel::kAppend);
  EXPECT_THAT(receiver_.inbox(), ElementsAre("once", "anew"));
  EXPECT_EQ(sender_.stalls(), 1);
}

}  // namespace
}  // namespace flotilla::simulation
