#include "tests/simulation/faults/fault_chain.h"

#include <memory>
#include <vector>

#include "tests/simulation/cluster/quiet_world.h"
#include <gtest/gtest.h>

namespace flotilla::simulation {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// One machine, whose process begins again only because a chain has it so.
class FaultChainTest : public ::testing::Test {
 protected:
  void TearDown() override { chain_.reset(); }

  void Run(const FaultChainOptions& options, Duration time) {
    chain_ =
        std::make_unique<FaultChain>(FaultChain::World{.world = quiet_.world,
                                                       .network = quiet_.network,
                                                       .machines = quiet_.machines,
                                                       .nemesis = quiet_.nemesis,
                                                       .faults = quiet_.faults,
                                                       .record = quiet_.record,
                                                       .restart = [this](NodeIndex) { Start(); }},
                                     options);
    Start();
    quiet_.faults.Start();
    quiet_.world.RunFor(time);
  }

  void Start() {
    quiet_.machines.front()->Start([this] {
      deaths_.push_back(quiet_.world.now());
      if (chain_ != nullptr) chain_->OnDeath(0);
    });
  }

  // Its machines die last, and say so.
  std::vector<Duration> deaths_;
  QuietWorld quiet_{1};
  std::unique_ptr<FaultChain> chain_;
};

TEST_F(FaultChainTest, AMachineThatHasJustBegunAgainIsHitAgain) {
  Run({.interval = seconds(10), .pause_mean = milliseconds(10)}, seconds(200));
  ASSERT_GT(deaths_.size(), 2u);
  size_t soon = 0;
  for (size_t i = 1; i < deaths_.size(); ++i) {
    if (deaths_[i] - deaths_[i - 1] < seconds(1)) ++soon;
  }
  EXPECT_GT(soon, 0u);
  EXPECT_TRUE(quiet_.record.marks().contains("nemesis.chained"));
}

TEST_F(FaultChainTest, AStepWaitsForItsLine) {
  Run({.interval = seconds(1), .pause_mean = milliseconds(1), .whole_nodes = true}, seconds(20));
  const size_t before = deaths_.size();
  for (int i = 0; i < 1'000; ++i) {
    chain_->OnLine(0, "role_changed");
    chain_->OnLine(0, "snapshot_installed");
    quiet_.world.RunFor(milliseconds(10));
  }
  EXPECT_GT(deaths_.size(), before);
}

TEST_F(FaultChainTest, WithoutAnIntervalThereIsNone) {
  Run({}, seconds(200));
  EXPECT_TRUE(deaths_.empty());
  EXPECT_EQ(quiet_.faults.count(), 0u);
}

}  // namespace
}  // namespace flotilla::simulation
