#include "node/state/space_reclaimer.h"

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "node/node.h"
#include "node/replica/shard_splitter.h"
#include "tests/node/failing_engine.h"
#include "tests/node/replica/snapshot_rig.h"
#include "tests/support/map_engine.h"
#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

using std::chrono::milliseconds;

// Has three parts, and notes which were asked for.
class EngineInParts : public FailingEngine {
 public:
  EngineInParts(std::string name, std::vector<std::string>& parts)
      : FailingEngine(nullptr, kOk), name_(std::move(name)), parts_(parts) {}

  std::optional<std::string> ReclaimSpace(const std::string& from) override {
    if (parts_.size() == busy_at) return from;
    parts_.push_back(name_ + from);
    if (from == "c") return std::nullopt;
    return from.empty() ? "b" : "c";
  }

  // After so many parts of all it is no time for more.
  size_t busy_at = SIZE_MAX;

 private:
  static inline const absl::Status kOk;
  const std::string name_;
  std::vector<std::string>& parts_;
};

class SpaceReclaimerTest : public ::testing::Test {
 protected:
  SpaceReclaimerTest() {
    machine_.Start([this] { reclaimer_.reset(); });
    reclaimer_ = std::make_unique<SpaceReclaimer>(machine_.clock(), machine_.sequences(),
                                                  machine_.executor());
  }
  ~SpaceReclaimerTest() override { machine_.Kill(); }

  std::shared_ptr<EngineInParts> NewEngine(const std::string& name) {
    return std::make_shared<EngineInParts>(name, parts_);
  }

  NodeRig rig_{8};
  simulation::SimMachine& machine_ = rig_.machine(1);
  std::unique_ptr<SpaceReclaimer> reclaimer_;
  std::vector<std::string> parts_;
};

TEST_F(SpaceReclaimerTest, OneStateIsDoneAfterTheOther) {
  auto one = NewEngine("1");
  auto two = NewEngine("2");
  reclaimer_->Add([&] { return one; });
  reclaimer_->Add([&] { return two; });
  rig_.world().RunFor(std::chrono::seconds(1));
  EXPECT_EQ(parts_, (std::vector<std::string>{"1", "1b", "1c", "2", "2b", "2c"}));
}

// Somebody may hold it still, to close it.
TEST_F(SpaceReclaimerTest, AStateThatIsUsedNoMoreIsLeftAlone) {
  auto one = NewEngine("1");
  auto two = NewEngine("2");
  bool in_use = true;
  reclaimer_->Add([&] { return in_use ? one : nullptr; });
  reclaimer_->Add([&] { return two; });
  in_use = false;
  rig_.world().RunFor(std::chrono::seconds(1));
  EXPECT_EQ(parts_, (std::vector<std::string>{"1", "2", "2b", "2c"}));
  EXPECT_EQ(one.use_count(), 1);
}

TEST_F(SpaceReclaimerTest, WhatCannotBeDoneNowIsDoneLater) {
  auto engine = NewEngine("1");
  engine->busy_at = 1;
  reclaimer_->Add([&] { return engine; });
  rig_.world().RunFor(std::chrono::minutes(1));
  EXPECT_EQ(parts_, (std::vector<std::string>{"1"}));
  engine->busy_at = SIZE_MAX;
  rig_.world().RunFor(std::chrono::seconds(11));
  EXPECT_EQ(parts_, (std::vector<std::string>{"1", "1b", "1c"}));
}

TEST_F(SpaceReclaimerTest, AStateThatMustWaitLetsTheOthersGoFirst) {
  auto one = NewEngine("1");
  auto two = NewEngine("2");
  one->busy_at = 0;
  reclaimer_->Add([&] { return one; });
  reclaimer_->Add([&] { return two; });
  rig_.world().RunFor(std::chrono::seconds(11));
  EXPECT_EQ(parts_, (std::vector<std::string>{"2", "2b", "2c", "1", "1b", "1c"}));
}

TEST(SweepPaceTest, PagesAreAsLargeAsTakesAFewMilliseconds) {
  SweepPace pace;
  for (int i = 0; i < 20; ++i) pace.Took(milliseconds(1));
  EXPECT_EQ(pace.rows(), kv::SweepShard().rows);
  const uint32_t most = pace.rows();
  pace.Took(milliseconds(4));
  EXPECT_EQ(pace.rows(), most);
  pace.Took(milliseconds(100));
  EXPECT_EQ(pace.rows(), most / 2);
  for (int i = 0; i < 20; ++i) pace.Took(milliseconds(100));
  EXPECT_GT(pace.rows(), 0u);
  EXPECT_LE(pace.rows(), most / 10);
}

}  // namespace
}  // namespace flotilla::node
