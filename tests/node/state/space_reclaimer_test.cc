#include "node/state/space_reclaimer.h"

#include <array>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "node/node.h"
#include "node/state/sweep_pace.h"
#include "tests/node/failing_engine.h"
#include "tests/node/replica/snapshot_rig.h"
#include "tests/support/map_engine.h"
#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

using std::chrono::milliseconds;

using Kind = ReclaimResult::Kind;
using Parts = std::vector<std::string>;

// Has the parts "", "b" and "c", each with 1,000 live bytes, and notes which it has rewritten.
class EngineInParts : public FailingEngine {
 public:
  EngineInParts(std::string name, std::array<uint64_t, 3> garbage, Parts& parts)
      : FailingEngine(nullptr, kOk), name_(std::move(name)), garbage_(garbage), parts_(parts) {}

  absl::StatusOr<storage::SpaceUse> MeasureSpace() const override {
    if (!error.ok()) return error;
    const uint64_t garbage = garbage_[0] + garbage_[1] + garbage_[2];
    return storage::SpaceUse{.bytes = 3'000 + garbage, .garbage_bytes = garbage};
  }
  absl::StatusOr<storage::SpaceUse> MeasurePart(const std::string& from) const override {
    const uint64_t garbage = garbage_.at(NumberOf(from));
    return storage::SpaceUse{1'000 + garbage, garbage, Behind(from)};
  }
  std::optional<std::string> ReclaimSpace(const std::string& from) override {
    if (lacks_room) return from;
    parts_.push_back(name_ + from);
    if (!keeps_garbage) garbage_.at(NumberOf(from)) = 0;
    return Behind(from);
  }

  bool lacks_room = false;
  bool keeps_garbage = false;
  absl::Status error;

 private:
  static size_t NumberOf(const std::string& from) {
    return from.empty() ? 0 : static_cast<size_t>(from[0] - 'a');
  }
  static std::optional<std::string> Behind(const std::string& from) {
    if (from == "c") return std::nullopt;
    return from.empty() ? "b" : "c";
  }

  static inline const absl::Status kOk;
  const std::string name_;
  std::array<uint64_t, 3> garbage_;
  Parts& parts_;
};

class SpaceReclaimerTest : public ::testing::Test {
 protected:
  SpaceReclaimerTest() {
    machine_.Start([this] { reclaimer_.reset(); });
    reclaimer_ = std::make_unique<SpaceReclaimer>(machine_.clock(), machine_.sequences(),
                                                  machine_.executor());
  }
  ~SpaceReclaimerTest() override { machine_.Kill(); }

  std::shared_ptr<EngineInParts> NewEngine(const std::string& name,
                                           std::array<uint64_t, 3> garbage = {900, 900, 900}) {
    return std::make_shared<EngineInParts>(name, garbage, parts_);
  }
  void Add(SpaceReclaimer::State state, GarbageLimit limit = {}) {
    reclaimer_->Add(std::move(state), limit,
                    [this](const ReclaimResult& result) { ends_.push_back(result.kind); });
  }
  Kind RunPass(const std::shared_ptr<EngineInParts>& engine, GarbageLimit limit = {}) {
    ends_.clear();
    Add([&] { return engine; }, limit);
    rig_.world().RunFor(std::chrono::seconds(1));
    return ends_.at(0);
  }

  NodeRig rig_{8};
  simulation::SimMachine& machine_ = rig_.machine(1);
  std::unique_ptr<SpaceReclaimer> reclaimer_;
  Parts parts_;
  std::vector<Kind> ends_;
};

TEST_F(SpaceReclaimerTest, StatesTakeTurns) {
  auto one = NewEngine("1");
  auto two = NewEngine("2");
  Add([&] { return one; });
  Add([&] { return two; });
  rig_.world().RunFor(std::chrono::seconds(1));
  EXPECT_EQ(parts_, (Parts{"1", "2", "1b", "2b", "1c", "2c"}));
  EXPECT_EQ(ends_, (std::vector{Kind::kReclaimed, Kind::kReclaimed}));
}

TEST_F(SpaceReclaimerTest, AStateWithinItsLimitIsNotRewritten) {
  const GarbageLimit limit{.slack_bytes = 100, .for_writes_bytes = 200};
  EXPECT_EQ(RunPass(NewEngine("1", {1'800, 0, 0}), limit), Kind::kWithinLimit);
  EXPECT_EQ(RunPass(NewEngine("2", {1'801, 0, 0}), limit), Kind::kReclaimed);
  EXPECT_EQ(parts_, Parts{"2"});
}

TEST_F(SpaceReclaimerTest, OnlyPartsWithMuchGarbageAreRewritten) {
  EXPECT_EQ(RunPass(NewEngine("1", {100, 5'000, 0})), Kind::kReclaimed);
  EXPECT_EQ(parts_, Parts{"1b"});
}

TEST_F(SpaceReclaimerTest, OnAFullDiskLittleGarbageIsEnough) {
  EXPECT_EQ(RunPass(NewEngine("1", {0, 0, 50}), {.is_urgent = true}), Kind::kReclaimed);
  EXPECT_EQ(parts_, Parts{"1c"});
}

// Somebody may hold it still, to close it.
TEST_F(SpaceReclaimerTest, AStateThatIsUsedNoMoreIsLeftAlone) {
  auto one = NewEngine("1");
  auto two = NewEngine("2");
  bool in_use = true;
  Add([&] { return in_use ? one : nullptr; });
  Add([&] { return two; });
  in_use = false;
  rig_.world().RunFor(std::chrono::seconds(1));
  EXPECT_EQ(parts_, (Parts{"2", "2b", "2c"}));
  EXPECT_EQ(one.use_count(), 1);
}

TEST_F(SpaceReclaimerTest, AStateThatLacksRoomDelaysNoOther) {
  auto one = NewEngine("1");
  auto two = NewEngine("2");
  one->lacks_room = true;
  Add([&] { return one; });
  Add([&] { return two; });
  rig_.world().RunFor(std::chrono::seconds(1));
  EXPECT_EQ(parts_, (Parts{"2", "2b", "2c"}));
  EXPECT_EQ(ends_, (std::vector{Kind::kPutOff, Kind::kReclaimed}));
}

TEST_F(SpaceReclaimerTest, ALongStepIsFollowedByABoundedPause) {
  HeldSequences sequences(machine_.sequences());
  reclaimer_ = std::make_unique<SpaceReclaimer>(machine_.clock(), sequences, machine_.executor());
  auto engine = NewEngine("1");
  sequences.Hold(SequenceSource::Use::kBulk);
  Add([&] { return engine; });
  rig_.world().RunFor(std::chrono::minutes(1));
  EXPECT_TRUE(ends_.empty());
  sequences.Release(SequenceSource::Use::kBulk);
  rig_.world().RunFor(std::chrono::seconds(11));
  EXPECT_EQ(ends_, std::vector{Kind::kReclaimed});
}

TEST_F(SpaceReclaimerTest, APassThatAchievesNothingSaysSo) {
  auto engine = NewEngine("1");
  engine->keeps_garbage = true;
  EXPECT_EQ(RunPass(engine), Kind::kInVain);
  engine->error = absl::UnavailableError("no descriptor");
  EXPECT_EQ(RunPass(engine), Kind::kPutOff);
}

TEST(SweepPaceTest, PagesAreAsLargeAsTakesAFewMilliseconds) {
  SweepPace pace;
  const auto took = [&pace](Duration time) { pace.OnApplied(MonoTime(), MonoTime() + time, 1000); };
  for (int i = 0; i < 20; ++i) took(milliseconds(1));
  EXPECT_EQ(pace.rows(), kv::SweepShard().rows);
  const uint32_t most = pace.rows();
  took(milliseconds(4));
  EXPECT_EQ(pace.rows(), most);
  took(milliseconds(100));
  EXPECT_EQ(pace.rows(), most / 2);
  for (int i = 0; i < 20; ++i) took(milliseconds(100));
  EXPECT_GT(pace.rows(), 0u);
  EXPECT_LE(pace.rows(), most / 10);
}

TEST(SweepPaceTest, SlowPagesComeLessOftenButSeveralTimesASecond) {
  SweepPace pace;
  const MonoTime began = MonoTime() + std::chrono::hours(1);
  EXPECT_TRUE(pace.IsDue(began));
  pace.OnApplied(began, began + milliseconds(4), 1000);
  EXPECT_FALSE(pace.IsDue(began + milliseconds(99)));
  EXPECT_TRUE(pace.IsDue(began + milliseconds(100)));
  pace.OnApplied(began, began + milliseconds(80), 1000);
  EXPECT_TRUE(pace.IsDue(began + milliseconds(150)));
}

TEST(SweepPaceTest, AQuietShardIsSweptInLargePagesWithoutPauses) {
  SweepPace pace;
  for (int i = 0; i < 20; ++i) pace.OnApplied(MonoTime(), MonoTime() + milliseconds(8), 10);
  EXPECT_EQ(pace.rows(), kv::SweepShard().rows);
  EXPECT_TRUE(pace.IsDue(MonoTime() + milliseconds(8)));
}

}  // namespace
}  // namespace flotilla::node
