#include "node/requests/waiting_writes.h"

#include <string>
#include <vector>

#include "tests/node/shorthand.h"
#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

// Each write is one letter.
class WaitingWritesTest : public testing::Test {
 protected:
  void Add(const std::string& names, WritePriority priority, int deadline_ms = 1000) {
    for (const char name : names) {
      PendingWrite write;
      write.request.context.deadline = At(deadline_ms);
      write.request.command = MakeBytes(std::string(1, name));
      write.priority = priority;
      writes_.Add(std::move(write));
    }
  }

  static std::string NamesOf(const std::vector<PendingWrite>& batch) {
    std::string names;
    for (const PendingWrite& write : batch) names += View(write.request.command);
    return names;
  }

  WaitingWrites writes_;
};

TEST_F(WaitingWritesTest, WithoutOverloadAllPrioritiesKeepTheOrderOfArrival) {
  Add("a", WritePriority::kPlain, 1);
  Add("b", WritePriority::kOrdered);
  Add("c", WritePriority::kPlain);
  Add("d", WritePriority::kLease);
  writes_.Return(writes_.TakeOldest(2));
  EXPECT_EQ(NamesOf(writes_.TakeOldest(100)), "abcd");
}

TEST_F(WaitingWritesTest, LateWritesGoLastAndTheNewestOfThemFirst) {
  Add("ab", WritePriority::kPlain, 10);
  Add("cd", WritePriority::kPlain, 1000);
  EXPECT_EQ(NamesOf(writes_.TakeMostUrgent(100, At(500))), "cdba");
}

TEST_F(WaitingWritesTest, OrderedWritesKeepTheirOrderAndShareTheRoom) {
  Add("abcd", WritePriority::kPlain, 1000);
  Add("XYZ", WritePriority::kOrdered, 10);
  std::string taken;
  while (!writes_.empty()) taken += NamesOf(writes_.TakeMostUrgent(1, At(500)));
  EXPECT_EQ(taken, "XaYbZcd");
}

TEST_F(WaitingWritesTest, WritesForLeasesOvertakeAllOthers) {
  Add("a", WritePriority::kPlain);
  Add("b", WritePriority::kOrdered);
  Add("c", WritePriority::kLease);
  EXPECT_EQ(NamesOf(writes_.TakeForLeases(100)), "c");
  EXPECT_EQ(writes_.bytes(), 2U);
}

}  // namespace
}  // namespace flotilla::node
