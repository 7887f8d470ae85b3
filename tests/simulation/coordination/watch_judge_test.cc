#include "tests/simulation/coordination/watch_judge.h"

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::simulation {
namespace {

using std::chrono::seconds;
using ::testing::StartsWith;

class WatchChecker : public ::testing::Test {
 protected:
  // Applies one command, a second after the last one. Returns its events.
  std::vector<KeyChange> Apply(std::vector<KeyChange> changes) {
    AppliedCommand command{.time = now_ += seconds(1), .revision_before = revision_};
    for (KeyChange& change : changes) change.version = ++revision_;
    command.revision_after = revision_;
    command.clock_ms = now_ / std::chrono::milliseconds(1);
    command.changes = changes;
    history_.Add(command);
    return changes;
  }
  KeyChange Put(const std::string& key) { return Apply({{.key = key, .value = "v"}})[0]; }
  KeyChange Remove(const std::string& key, KeyChange::Type type = KeyChange::Type::kDelete) {
    return Apply({{.type = type, .key = key}})[0];
  }
  WatchJudge Open(bool initial_state) {
    return WatchJudge(history_, {"k", "l"}, initial_state, now_ += seconds(1));
  }
  WatchJudge Begin() {
    WatchJudge judge = Open(false);
    EXPECT_EQ(judge.OnResponse({}), "");
    return judge;
  }

  ChangeHistory history_;
  Duration now_{};
  uint64_t revision_ = 0;
};

TEST_F(WatchChecker, AcceptsSlotsInAnyOrderAndSkipsOtherKeys) {
  Put("k{a}");
  WatchJudge judge = Begin();
  const KeyChange first = Put("k{a}");
  Put("z{a}");
  const KeyChange other = Put("k{b}");
  const KeyChange last = Remove("k{a}");
  EXPECT_EQ(judge.OnResponse({.events = {other, first}}), "");
  EXPECT_NE(judge.Owed(now_ + seconds(1)), "");
  EXPECT_EQ(judge.OnResponse({.events = {last}}), "");
  EXPECT_EQ(judge.Owed(now_ + seconds(1)), "");
}

TEST_F(WatchChecker, FindsAMissedFirstChange) {
  WatchJudge judge = Begin();
  Put("k{a}");
  EXPECT_THAT(judge.OnResponse({.events = {Put("k{a}")}}), StartsWith("gap"));
}

TEST_F(WatchChecker, FindsEventsOutOfOrder) {
  WatchJudge judge = Begin();
  const KeyChange first = Put("k{a}1");
  EXPECT_THAT(judge.OnResponse({.events = {Put("k{a}2"), first}}), StartsWith("gap"));
}

TEST_F(WatchChecker, ResumesExactlyAtTheCursor) {
  WatchJudge judge = Begin();
  const KeyChange first = Put("k{a}");
  ASSERT_EQ(judge.OnResponse({.events = {first}}), "");
  const WatchJudge cursor = judge;
  const KeyChange second = Put("k{a}");
  ASSERT_EQ(judge.OnResponse({.events = {second}}), "");
  EXPECT_EQ(WatchJudge(cursor).OnResponse({.events = {second}}), "");
  EXPECT_THAT(WatchJudge(cursor).OnResponse({.events = {first}}), StartsWith("repeated"));
  EXPECT_THAT(WatchJudge(cursor).OnResponse({.events = {Put("k{a}")}}), StartsWith("gap"));
}

TEST_F(WatchChecker, FindsEventsThatDifferFromTheChange) {
  const WatchJudge judge = Begin();
  KeyChange event = Put("k{a}");
  event.value = "another";
  EXPECT_THAT(WatchJudge(judge).OnResponse({.events = {event}}), StartsWith("wrong event"));
  event.version += 1;
  EXPECT_THAT(WatchJudge(judge).OnResponse({.events = {event}}), StartsWith("invented"));
  EXPECT_THAT(WatchJudge(judge).OnResponse({.events = {Put("z")}}), StartsWith("outside"));
}

TEST_F(WatchChecker, FindsAPutThatHidesAnExpiry) {
  Put("k{a}");
  WatchJudge judge = Begin();
  const auto events = Apply({{.type = KeyChange::Type::kExpire, .key = "k{a}"}, {.key = "k{a}"}});
  EXPECT_EQ(WatchJudge(judge).OnResponse({.events = events}), "");
  EXPECT_THAT(judge.OnResponse({.events = {events[1]}}), StartsWith("wrong event"));
}

TEST_F(WatchChecker, FindsADividedCommand) {
  const WatchJudge judge = Begin();
  const auto batch = Apply({{.key = "k{a}1"}, {.key = "k{a}2"}});
  const KeyChange other = Put("k{b}");
  EXPECT_THAT(WatchJudge(judge).OnResponse({.events = {batch[0], other, batch[1]}}),
              StartsWith("not adjacent"));
  EXPECT_THAT(WatchJudge(judge).OnResponse({.events = {batch[0]}}), StartsWith("gap"));
  EXPECT_THAT(WatchJudge(judge).OnResponse({.events = {batch[0], Put("k{a}1")}}),
              StartsWith("gap"));
  WatchJudge in_parts = judge;
  EXPECT_EQ(in_parts.OnResponse({.events = {batch[0]}, .partial = true}), "");
  EXPECT_EQ(in_parts.OnResponse({.events = {batch[1]}}), "");
}

TEST_F(WatchChecker, InitialStateIsAStateSinceTheWatchWasOpened) {
  const KeyChange stale = Put("k{a}1");
  const KeyChange first = Put("k{a}1");
  const KeyChange second = Put("k{a}2");
  const WatchJudge judge = Open(true);
  const auto list = [&judge](std::vector<KeyChange> events) {
    return WatchJudge(judge).OnResponse({.events = std::move(events), .reset = true});
  };
  EXPECT_EQ(list({first, second}), "");
  EXPECT_THAT(list({first}), StartsWith("initial state"));
  EXPECT_THAT(list({stale, second}), StartsWith("initial state"));
  EXPECT_THAT(list({{.key = "k{a}3", .version = 1}}), StartsWith("invented"));
  EXPECT_THAT(WatchJudge(judge).OnResponse({.events = {first, second}}), StartsWith("flags"));
}

TEST_F(WatchChecker, EventsContinueTheInitialState) {
  const KeyChange listed = Put("k{a}");
  WatchJudge judge = Open(true);
  const KeyChange next = Put("k{a}");
  ASSERT_EQ(judge.OnResponse({.events = {listed}, .reset = true}), "");
  EXPECT_THAT(WatchJudge(judge).OnResponse({.events = {listed}}), StartsWith("repeated"));
  EXPECT_THAT(WatchJudge(judge).OnResponse({.events = {Put("k{a}")}}), StartsWith("gap"));
  ASSERT_EQ(judge.OnResponse({.events = {next}}), "");
  EXPECT_EQ(judge.CompareWith({{"k{a}", next.version}, {"z", 9}}), "");
  EXPECT_THAT(judge.CompareWith({{"k{a}", 9}}), StartsWith("final state"));
  EXPECT_THAT(judge.CompareWith({{"k{a}", next.version}, {"k{b}", 9}}), StartsWith("final state"));
}

TEST_F(WatchChecker, ListingLeavesOutAKeyOnlyAfterItsDeadline) {
  Apply({{.key = "k{a}", .deadline_ms = 2'500}});
  WatchJudge judge = Open(true);
  EXPECT_THAT(WatchJudge(judge).OnResponse({.reset = true}), StartsWith("initial state"));
  Put("z");
  EXPECT_EQ(judge.OnResponse({.reset = true}), "");
  EXPECT_EQ(judge.OnResponse({.events = {Remove("k{a}", KeyChange::Type::kExpire)}}), "");
}

TEST_F(WatchChecker, FindsALagThatHidesAChange) {
  WatchJudge judge = Begin();
  Put("k{a}");
  EXPECT_EQ(judge.OnResponse({.complete_until = now_}), "");
  EXPECT_THAT(judge.OnResponse({.complete_until = now_ + seconds(1)}), StartsWith("lag"));
}

TEST_F(WatchChecker, CompactedNeedsALossAfterTheCursor) {
  WatchJudge judge = Begin();
  ASSERT_EQ(judge.OnResponse({.complete_until = seconds(10)}), "");
  history_.Add(ChangeHistory::Loss{.up_to = seconds(9)});
  history_.Add(ChangeHistory::Loss{.range = {"m", "n"}, .up_to = seconds(11)});
  EXPECT_THAT(judge.OnCompacted(), StartsWith("compacted"));
  history_.Add(ChangeHistory::Loss{.range = {"k", "l"}, .up_to = seconds(11)});
  EXPECT_EQ(judge.OnCompacted(), "");
}

}  // namespace
}  // namespace flotilla::simulation
