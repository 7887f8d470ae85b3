#include "node/requests/request_budget.h"

#include <optional>
#include <utility>

#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

using RequestKind = RequestBudget::Kind;
using Permit = RequestBudget::Permit;

TEST(RequestBudget, RefusesWhenAllRequestsAreTaken) {
  RequestBudget budget(2, 1000);
  const std::optional<Permit> a = budget.Take(1);
  std::optional<Permit> b = budget.Take(1);
  EXPECT_TRUE(a.has_value());
  EXPECT_TRUE(b.has_value());
  EXPECT_FALSE(budget.Take(1).has_value());
  b.reset();
  EXPECT_TRUE(budget.Take(1).has_value());
}

TEST(RequestBudget, RefusesWhenAllBytesAreTaken) {
  RequestBudget budget(100, 10);
  const std::optional<Permit> large = budget.Take(50);
  EXPECT_TRUE(large.has_value());
  EXPECT_FALSE(budget.Take(0).has_value());
}

TEST(RequestBudget, AUserWhoTakesAllLeavesRoomForOthers) {
  RequestBudget budget(100, 100);
  const std::optional<Permit> large = budget.Take(50, RequestKind::kLock, "ada");
  EXPECT_FALSE(budget.Take(1, RequestKind::kLock, "ada").has_value());
  EXPECT_TRUE(budget.Take(1, RequestKind::kLock, "bob").has_value());
}

TEST(RequestBudget, TheOtherRequestsOfOneUserLeaveRoomForLocks) {
  RequestBudget budget(100, 100);
  const std::optional<Permit> large = budget.Take(100, RequestKind::kOrdinary, "ada");
  EXPECT_FALSE(budget.Take(1, RequestKind::kLock, "ada").has_value());
  // Each permit is released at once.
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(budget.Take(50, RequestKind::kLock, "bob").has_value());
}

TEST(RequestBudget, TheLargestLimitsAdmitEveryKind) {
  RequestBudget budget(SIZE_MAX, SIZE_MAX);
  for (const RequestKind kind : {RequestKind::kOrdinary, RequestKind::kLock, RequestKind::kUrgent})
    EXPECT_TRUE(budget.Take(1, kind).has_value());
}

TEST(RequestBudget, APermitIsReleasedOnceHoweverItMoves) {
  RequestBudget budget(10, 100);
  {
    Permit first = *budget.Take(7);
    Permit second = std::move(first);
    Permit third = *budget.Take(5);
    EXPECT_EQ(budget.requests(), 2u);
    EXPECT_EQ(budget.bytes(), 12u);
    third = std::move(second);
    EXPECT_EQ(budget.requests(), 1u);
    EXPECT_EQ(budget.bytes(), 7u);
    third.Release();
    third.Release();
    EXPECT_EQ(budget.requests(), 0u);
  }
  EXPECT_EQ(budget.requests(), 0u);
  EXPECT_EQ(budget.bytes(), 0u);
}

}  // namespace
}  // namespace flotilla::node
