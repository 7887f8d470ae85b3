// A watch across failures, against nodes whose responses each test gives by hand.
#include "client/coordination/resuming_watch.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tests/client/virtual_time.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::client {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class ScriptedNodes final : public WatchChannel {
 public:
  struct Opened {
    std::string endpoint;
    WatchRequest request;
    WatchStreamEvents* events = nullptr;  // null: the stream was destroyed
    bool is_reading = true;
  };

  std::unique_ptr<WatchStream> Open(const std::string& endpoint, const WatchRequest& request,
                                    WatchStreamEvents& events) override {
    opened.push_back({endpoint, request, &events});
    return std::make_unique<Handle>(opened, opened.size() - 1);
  }
  void RetireConnections() override { ++retirements; }

  std::vector<Opened> opened;
  int retirements = 0;

 private:
  class Handle final : public WatchStream {
   public:
    Handle(std::vector<Opened>& all, size_t index) : all_(all), index_(index) {}
    ~Handle() override { all_[index_].events = nullptr; }
    void Read() override { all_[index_].is_reading = true; }

   private:
    std::vector<Opened>& all_;
    const size_t index_;
  };
};

class ResumingWatchTest : public ::testing::Test {
 protected:
  void Start() {
    watch_.emplace(time_, time_, router_, options_, [this](StatusOr<WatchUpdate> update) {
      if (!update.ok()) return errors_.push_back(update.status());
      updates_.push_back(*std::move(update));
      if (keeps_up_) watch_->Read();
    });
  }
  ScriptedNodes::Opened& last() { return nodes_.opened.back(); }
  void Respond(WatchBatch batch, Duration elapsed = {}) {
    ASSERT_TRUE(last().events != nullptr && std::exchange(last().is_reading, false));
    last().events->OnResponse({std::move(batch), elapsed});
  }
  static WatchBatch At(const char* cursor, size_t events = 0, bool partial = false) {
    return {std::vector<WatchEvent>(events), cursor, true, partial};
  }
  void AwaitNextStream() {
    const size_t before = nodes_.opened.size();
    ASSERT_TRUE(time_.RunUntil([&] { return nodes_.opened.size() > before; }));
  }
  static Status Broken() { return Status(StatusCode::kUnavailable, "reset", reason::kUnreachable); }
  void Break() {
    last().events->OnEnd(Broken());
    AwaitNextStream();
  }

  VirtualTime time_;
  const MonoTime start_ = time_.Now();
  ScriptedNodes nodes_;
  std::vector<std::string> known_ = {"a"};
  WatchRouter router_{{.endpoints = {"a"},
                       .known_endpoints = [this] { return known_; },
                       .discover =
                           [this] {
                             known_ = {"a", "b", "c"};
                           }},
                      time_,
                      nodes_};
  ResumingWatch::Options options_;
  bool keeps_up_ = true;
  std::optional<ResumingWatch> watch_;
  std::vector<WatchUpdate> updates_;
  std::vector<Status> errors_;
};

TEST_F(ResumingWatchTest, ResumesFromItsCursorOnADiscoveredNode) {
  Start();
  Respond(At("1"));
  Respond(At("2", 1));
  Break();
  EXPECT_EQ(last().endpoint, "b");
  EXPECT_EQ(last().request.cursor, "2");
  EXPECT_TRUE(errors_.empty());
}

TEST_F(ResumingWatchTest, RefreshesShareTheStreamAfterTheOneThatIsCatchingUp) {
  Start();
  Respond({.cursor = "1", .synced = true, .lag = milliseconds(500)});
  time_.RunFor(milliseconds(5));
  watch_->Refresh();
  watch_->Refresh();
  EXPECT_EQ(nodes_.opened.size(), 1);
  const WatchBatch current{.cursor = "2", .synced = true, .lag = milliseconds(3)};
  Respond(current, milliseconds(3));
  EXPECT_EQ(updates_.back().complete_at, start_);
  time_.RunFor(milliseconds(5));
  Respond(current, milliseconds(3));
  EXPECT_EQ(updates_.back().complete_at, start_ + milliseconds(5));
  EXPECT_EQ(nodes_.opened.size(), 2);
}

TEST_F(ResumingWatchTest, EveryOtherAttemptGoesToAConfiguredEndpointWithGrowingDelays) {
  Start();
  Respond(At("1"));
  std::string endpoints;
  for (int i = 0; i < 10; ++i) {
    Break();
    endpoints += last().endpoint;
  }
  EXPECT_EQ(endpoints, "bacabacaba");
  EXPECT_GT(time_.Now() - start_, seconds(1));
}

TEST_F(ResumingWatchTest, WatchesThatFailTogetherMoveTogether) {
  ResumingWatch other(time_, time_, router_, options_, [](const auto&) {});
  Start();
  Respond(At("1"));
  nodes_.opened[0].events->OnEnd(Broken());
  nodes_.opened[1].events->OnEnd(Broken());
  time_.RunFor(milliseconds(10));
  ASSERT_EQ(nodes_.opened.size(), 4);
  EXPECT_EQ(nodes_.opened[2].endpoint + nodes_.opened[3].endpoint, "bb");
  EXPECT_EQ(nodes_.retirements, 1);
}

TEST_F(ResumingWatchTest, LeavesANodeThatMissesItsProgressReport) {
  Start();
  Respond(At("1"));
  AwaitNextStream();
  EXPECT_EQ(last().endpoint, "b");
  EXPECT_EQ(std::chrono::floor<seconds>(time_.Now() - start_), seconds(12));
}

TEST_F(ResumingWatchTest, ALargeResponseOnASlowNetworkArrivesInTheEnd) {
  options_.request.progress_interval = milliseconds(500);
  Start();
  for (size_t streams = 0; std::exchange(streams, nodes_.opened.size()) != nodes_.opened.size();) {
    ASSERT_LT(streams, 10);
    Respond(At("1"));
    time_.RunUntil([&] { return nodes_.opened.size() > streams; }, seconds(6));
  }
  EXPECT_EQ(nodes_.opened.size(), 3);
}

TEST_F(ResumingWatchTest, ASlowConsumerStopsTheReadingAndIsNoSilence) {
  keeps_up_ = false;
  Start();
  Respond(At("1"));
  time_.RunFor(seconds(100));
  EXPECT_FALSE(last().is_reading);
  watch_->Read();
  time_.RunFor(seconds(11));
  EXPECT_TRUE(last().is_reading);
  EXPECT_EQ(nodes_.opened.size(), 1);
}

TEST_F(ResumingWatchTest, OnlyTheFirstResponseHasATimeoutByDefault) {
  Start();
  ASSERT_TRUE(time_.RunUntil([&] { return !errors_.empty(); }));
  EXPECT_EQ(time_.Now() - start_, seconds(5));
  EXPECT_EQ(errors_.at(0).reason(), reason::kUnreachable);
  Start();
  Respond(At("1"));
  time_.RunFor(seconds(600));
  EXPECT_EQ(errors_.size(), 1);
}

TEST_F(ResumingWatchTest, TheResumeTimeoutCountsFromTheFirstFailure) {
  options_.resume_timeout = seconds(7);
  Start();
  Respond(At("1"));
  time_.RunFor(seconds(1));
  Break();
  ASSERT_TRUE(time_.RunUntil([&] { return !errors_.empty(); }));
  EXPECT_EQ(time_.Now() - start_, seconds(8));
}

TEST_F(ResumingWatchTest, CompactionEndsTheWatchOrListsAgain) {
  const Status compacted(StatusCode::kOutOfRange, "gone", reason::kCompacted);
  options_.request.cursor = "old";
  Start();
  last().events->OnEnd(compacted);
  EXPECT_EQ(errors_.at(0).reason(), reason::kCompacted);
  options_.list_if_compacted = true;
  Start();
  last().events->OnEnd(compacted);
  EXPECT_TRUE(last().request.initial_state && last().request.cursor.empty());
  EXPECT_EQ(errors_.size(), 1);
}

TEST_F(ResumingWatchTest, AFullNodeRefusesANewWatchButNotOneThatResumes) {
  const Status full(StatusCode::kResourceExhausted, "full", reason::kQuotaExceeded);
  Start();
  last().events->OnEnd(full);
  EXPECT_EQ(errors_.size(), 1);
  Start();
  Respond(At("1"));
  Break();
  last().events->OnEnd(full);
  AwaitNextStream();
  EXPECT_EQ(errors_.size(), 1);
}

TEST_F(ResumingWatchTest, WholeCommandsResumeFromBeforeAPartialResponse) {
  options_.whole_commands = true;
  Start();
  Respond(At("1"));
  Respond(At("2", 3, /*partial=*/true));
  Break();
  EXPECT_EQ(last().request.cursor, "1");
  Respond(At("2", 3, /*partial=*/true));
  Respond(At("3", 1));
  ASSERT_EQ(updates_.size(), 2);
  EXPECT_EQ(updates_[1].batch.events.size(), 4);
}

TEST_F(ResumingWatchTest, AResponseThatWaitedInABufferIsNotFresh) {
  Start();
  time_.Skip(seconds(9));
  Respond({.cursor = "1", .synced = true, .lag = milliseconds(100)}, /*elapsed=*/seconds(1));
  EXPECT_EQ(updates_.at(0).complete_at, start_ + milliseconds(999 - 100));
}

TEST_F(ResumingWatchTest, ANewStreamEndsTheGrowthOfTheAllowanceForClockRates) {
  options_.request.progress_interval = milliseconds(500);
  Start();
  while (nodes_.opened.size() == 1 && time_.Now() - start_ < seconds(600)) {
    time_.RunFor(milliseconds(500));
    Respond(At("1"), time_.Now() - start_);
  }
  EXPECT_EQ(time_.Now() - start_, milliseconds(500'500));
  EXPECT_EQ(last().endpoint + last().request.cursor, "a1");
}

}  // namespace
}  // namespace flotilla::client
