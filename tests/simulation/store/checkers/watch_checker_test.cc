// The checker of watches must notice each broken rule.
#include "tests/simulation/store/checkers/watch_checker.h"

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::simulation::store {

namespace {

using ::testing::StartsWith;

class WatchCheckerTest : public ::testing::Test {
 protected:
  WatchCheckerTest() { EXPECT_EQ(checker_.OnResponse({}), ""); }

  // The command with this number runs at that second.
  KeyEvent Put(const std::string& key, uint64_t command) {
    ++version_;
    const KeyEvent event{.key = key, .version = {version_, version_}};
    const Duration time = std::chrono::seconds(command);
    history_.slots[sharding::SlotOf(key)][key].push_back(
        {event, {command, command, command, time, time}});
    return event;
  }
  std::string Report(std::vector<KeyEvent> events) {
    return WatchChecker(checker_).OnResponse({.events = std::move(events)});
  }
  std::string List(std::vector<KeyEvent> events, int opened_at) {
    return WatchChecker(history_, timeline_, {}, true, std::chrono::seconds(opened_at))
        .OnResponse({.events = std::move(events), .reset = true});
  }

  ChangeHistory history_;
  Timeline timeline_;
  WatchChecker checker_{history_, timeline_, {}, false, {}};
  int64_t version_ = 0;
};

TEST_F(WatchCheckerTest, EachSlotHasItsChangesOnceAndInOrder) {
  const KeyEvent first = Put("{1}a", 1);
  const KeyEvent second = Put("{1}b", 2);
  KeyEvent other = Put("{2}a", 3);
  EXPECT_EQ(Report({other, first, second}), "");
  EXPECT_THAT(Report({second}), StartsWith("gap"));
  EXPECT_THAT(Report({first, first}), StartsWith("repeated"));
  other.key += 'x';
  EXPECT_THAT(Report({other}), StartsWith("invented"));
}

TEST_F(WatchCheckerTest, TheEventsOfACommandStayTogether) {
  const KeyEvent first = Put("{1}a", 1);
  const KeyEvent second = Put("{1}b", 1);
  EXPECT_THAT(Report({first}), StartsWith("gap"));
  EXPECT_THAT(Report({first, Put("{2}a", 2), second}), StartsWith("not adjacent"));
  EXPECT_EQ(checker_.OnResponse({.events = {first}, .partial = true}), "");
}

TEST_F(WatchCheckerTest, AListingIsOneRecentStateOfEachSlot) {
  const KeyEvent first = Put("{1}a", 1);
  const KeyEvent second = Put("{1}b", 2);
  EXPECT_EQ(List({first}, 0), "");
  EXPECT_THAT(List({second}, 0), StartsWith("initial state"));
  EXPECT_THAT(List({first}, 3), StartsWith("initial state"));
}

TEST_F(WatchCheckerTest, ALagMustNotHideATransactionThatIsFinishedLater) {
  EXPECT_EQ(checker_.OnResponse({.complete_until = std::chrono::seconds(2)}), "");
  EXPECT_THAT(Report({Put("a", 1)}), StartsWith("lag"));
}

TEST_F(WatchCheckerTest, CompactedNeedsALossBehindTheCursor) {
  EXPECT_EQ(checker_.OnResponse({.complete_until = std::chrono::seconds(2)}), "");
  history_.losses.push_back({.up_to = std::chrono::seconds(1)});
  EXPECT_THAT(checker_.OnCompacted(), StartsWith("compacted"));
  history_.losses.push_back({.up_to = std::chrono::seconds(3)});
  EXPECT_EQ(checker_.OnCompacted(), "");
}

}  // namespace

}  // namespace flotilla::simulation::store
