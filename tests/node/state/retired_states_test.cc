#include "node/state/retired_states.h"

#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "node/node.h"
#include "tests/node/replica/snapshot_rig.h"
#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class RetiredStatesTest : public ::testing::Test {
 protected:
  RetiredStatesTest() {
    machine_.Start([this] { retired_.reset(); });
    retired_ =
        std::make_unique<RetiredStates>(machine_.disk(), machine_.sequences(), machine_.executor());
    EXPECT_TRUE(machine_.disk().CreateDir("/state").ok());
  }
  ~RetiredStatesTest() override { machine_.Kill(); }

  // Notes when it is destroyed.
  std::shared_ptr<void> NewState() {
    return {nullptr, [this](void*) { closed_ = true; }};
  }
  void Tick() {
    retired_->Tick();
    rig_.world().RunFor(milliseconds(100));
  }
  bool HasDir() { return machine_.disk().Exists("/state").value(); }

  NodeRig rig_{8};
  simulation::SimMachine& machine_ = rig_.machine(1);
  std::unique_ptr<RetiredStates> retired_;
  bool closed_ = false;
};

TEST_F(RetiredStatesTest, WhatIsStillSharedIsClosedLater) {
  std::shared_ptr<void> state = NewState();
  retired_->Close("/state", state);
  Tick();
  EXPECT_FALSE(closed_);
  EXPECT_TRUE(retired_->IsOpen("/state"));
  state.reset();
  Tick();
  EXPECT_TRUE(closed_);
  EXPECT_FALSE(retired_->IsOpen("/state"));
}

TEST_F(RetiredStatesTest, ADirGoesWhenNothingInItIsOpen) {
  std::shared_ptr<void> state = NewState();
  retired_->Close("/state", state);
  retired_->RemoveDir("/state");
  Tick();
  EXPECT_TRUE(HasDir());
  state.reset();
  Tick();
  EXPECT_FALSE(HasDir());
}

TEST_F(RetiredStatesTest, ADirOfWhichNothingIsKnownGoesAtOnce) {
  retired_->RemoveDir("/state");
  rig_.world().RunFor(milliseconds(100));
  EXPECT_FALSE(HasDir());
}

TEST_F(RetiredStatesTest, ADirIsOpenWhileOneBelowItIs) {
  retired_->Close("/state/7", NewState());
  EXPECT_TRUE(retired_->IsOpen("/state"));
  EXPECT_FALSE(retired_->IsOpen("/state/70"));
  EXPECT_FALSE(retired_->IsOpen("/stat"));
}

TEST(RetiredReplica, AStateThatASnapshotReplacedStaysWhileItIsRead) {
  NodeRig rig(8, 3, 3, TinyLog);
  const uint64_t follower = LeaveAFollowerBehind(rig);
  rig.Start(follower);
  rig.sequences(follower).Hold(SequenceSource::Use::kRead);
  rig.Read(follower, {.operation = kv::Get{.key = "k0"}}, ReadLevel::kStale, milliseconds(1));
  ASSERT_TRUE(rig.RunUntil([&] { return rig.Converged(); }));
  rig.world().RunFor(seconds(1));
  EXPECT_EQ(ShardDirs(rig, follower).size(), 2u);
  rig.sequences(follower).Release(SequenceSource::Use::kRead);
  rig.world().RunFor(seconds(1));
  EXPECT_EQ(ShardDirs(rig, follower).size(), 1u);
}

}  // namespace
}  // namespace flotilla::node
