#include "sharding/session_window.h"

#include <gtest/gtest.h>

namespace flotilla::sharding {
namespace {

TEST(SessionWindow, AcknowledgesUpToTheLowestUnansweredWrite) {
  SessionWindow session(10);
  EXPECT_EQ(session.acknowledged_below(), 1);
  const uint64_t first = session.Admit(3);
  const uint64_t second = session.Admit(7);
  EXPECT_EQ(session.acknowledged_below(), 3);
  session.End(second);
  EXPECT_EQ(session.acknowledged_below(), 3) << "the first is still open";
  session.End(first);
  EXPECT_EQ(session.acknowledged_below(), 8);
}

TEST(SessionWindow, ItsWindowCountsAnswersThatAnOlderWriteHoldsBack) {
  SessionWindow session(3);
  const uint64_t first = session.Admit(1);
  session.End(session.Admit(2));
  session.End(session.Admit(3));
  EXPECT_FALSE(session.HasRoom());
  session.End(first);
  EXPECT_TRUE(session.HasRoom());
}

TEST(SessionWindowDeathTest, AWriteEndsOnce) {
  SessionWindow session(3);
  (void)session.Admit(1);
  const uint64_t second = session.Admit(2);
  session.End(second);
  EXPECT_DEATH(session.End(second), "ended");
  EXPECT_DEATH((void)session.Admit(2), "CHECK failed");
}

}  // namespace
}  // namespace flotilla::sharding
