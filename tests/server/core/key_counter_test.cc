#include "server/core/redis/key_counter.h"

#include <cmath>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "tests/server/fake_node.h"
#include "tests/simulation/machine/sim_clock.h"
#include "tests/simulation/machine/sim_executor.h"
#include "tests/simulation/machine/sim_world.h"

namespace flotilla::server::redis {
namespace {

// The shards have equal slot ranges. Every fourth key expires, and reading a key takes 0.1 ms.
class KeyCounterTest : public ::testing::Test {
 protected:
  KeyCounterTest() {
    node_.on_read = [this](const node::ReadRequest& request, node::ReadDone done) {
      if (is_silent_) return;
      kv::ReadResult page = PageFor(std::get<kv::ScanPage>(request.read.operation));
      rows_read_ += std::ssize(page.rows);
      const MonoTime end = clock_.Now() + std::ssize(page.rows) * std::chrono::microseconds(100);
      executor_.PostAt(end, [page = std::move(page), done = std::move(done)]() mutable {
        done({.result = std::move(page)});
      });
    };
  }
  ~KeyCounterTest() override { executor_.Stop(); }

  kv::ReadResult PageFor(const kv::ScanPage& page) const {
    const int keys = keys_[page.slots->first.value * keys_.size() / sharding::kSlotCount];
    kv::ReadResult result{.applied = LogIndex(applied_), .slot_range = page.slots};
    int next = page.from.empty() ? 0 : std::stoi(page.from);
    for (; next < keys && result.rows.size() < page.max_rows; ++next)
      result.rows.emplace_back(kv::Row{.expire_unix_ms = next % 4 == 0 ? 1U : 0U});
    if (next < keys) result.resume_key = std::to_string(next);
    return result;
  }
  void Store(size_t shards, int keys_in_each) {
    keys_.assign(shards, keys_in_each);
    ++applied_;
  }
  // Returns the estimate at the time of the answer, or -1.
  int64_t AskAndRun(Duration time = std::chrono::minutes(5)) {
    std::vector<ShardRange> ranges;
    const size_t width = sharding::kSlotCount / keys_.size();
    for (size_t first = 0; first < sharding::kSlotCount; first += width)
      ranges.push_back({.slot_range = {{static_cast<uint16_t>(first)},
                                       {static_cast<uint16_t>(first + width - 1)}}});
    answer_.reset();
    executor_.Post([&] { counter_.Update(ranges, [this] { answer_ = counter_.Estimate({}); }); });
    world_.RunFor(time);
    return answer_.has_value() ? std::llround(answer_->keys) : -1;
  }

  simulation::SimWorld world_{1};
  simulation::SimClock clock_{world_};
  simulation::SimExecutor executor_{world_, clock_, 0, {}, Random(1)};
  FakeNode node_;
  KeyCounter counter_{node_, executor_, clock_};
  std::vector<int> keys_ = std::vector<int>(16, 2000);
  uint64_t applied_ = 1;
  int64_t rows_read_ = 0;
  bool is_silent_ = false;
  std::optional<KeyCounts> answer_;
};

TEST_F(KeyCounterTest, TheFirstAnswerNeedsOnlyAFewShards) {
  ASSERT_EQ(AskAndRun(), 32'000);
  EXPECT_EQ(answer_->expiring, 8000);
  EXPECT_LT(rows_read_, 8000);
}

TEST_F(KeyCounterTest, FollowsOverwritesDeletesAndSplits) {
  AskAndRun();
  Store(16, 2000);
  EXPECT_EQ(AskAndRun(), 32'000);
  Store(16, 1200);
  EXPECT_EQ(AskAndRun(), 19'200);
  Store(32, 600);
  EXPECT_EQ(AskAndRun(), 19'200);
}

TEST_F(KeyCounterTest, OneFullShardDoesNotInflateTheOthers) {
  keys_.back() = 10'000;
  EXPECT_EQ(AskAndRun(), 40'000);
}

TEST_F(KeyCounterTest, AnUnchangedStoreIsCountedExactlyAndOnlyOnce) {
  keys_.front() = 2345;
  for (int i = 0; i < 6; ++i) AskAndRun();
  rows_read_ = 0;
  EXPECT_EQ(AskAndRun(), 32'345);
  EXPECT_LT(rows_read_, 1000);
}

TEST_F(KeyCounterTest, FrequentCallsTakeATwentiethOfTheTime) {
  for (int second = 0; second < 100; ++second) {
    Store(16, 2000);
    AskAndRun(std::chrono::seconds(1));
  }
  EXPECT_LT(rows_read_, 65'000);
}

TEST_F(KeyCounterTest, SilentShardsKeepTheirLastCounts) {
  AskAndRun();
  is_silent_ = true;
  EXPECT_EQ(AskAndRun(std::chrono::seconds(3)), 32'000);
}

TEST_F(KeyCounterTest, ShardsThatNeverAnsweredHaveNoCount) {
  is_silent_ = true;
  EXPECT_EQ(AskAndRun(), -1);
}

}  // namespace
}  // namespace flotilla::server::redis
