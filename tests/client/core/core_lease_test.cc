// Lease operations in the core: their routing, their sessions, and lock requests that wait.
#include <algorithm>

#include "tests/client/core/core_fixture.h"

namespace flotilla::client {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class CoreLeaseTest : public CoreTest {
 protected:
  std::shared_ptr<Ended> Wait(Duration wait) {
    return Begin(AcquireLock{"id", "lock", "", time_.Now() + wait}, wait + seconds(5));
  }
  std::vector<Received> LockTries() const {
    std::vector<Received> tries = cluster_.received();
    std::erase_if(tries, [](const Received& each) {
      return !std::holds_alternative<AcquireLock>(each.operation);
    });
    return tries;
  }
};

TEST_F(CoreLeaseTest, ALeaseIsRoutedByTheSlotInItsId) {
  cluster_.Split(ShardId(1), sharding::Slot{0x2000}, ShardId(2));
  ASSERT_TRUE(Run(RenewLease{"id\x1f\xff"})->ok());
  EXPECT_EQ(cluster_.received().back().shard, ShardId(1));
  ASSERT_TRUE(Run(RenewLease{"id\x20\x01"})->ok());
  EXPECT_EQ(cluster_.received().back().shard, ShardId(2));
}

TEST_F(CoreLeaseTest, ARenewalHasNoSessionButAnOutcome) {
  ASSERT_TRUE(Run(RenewLease{"id"})->ok());
  cluster_.LoseNextReply();
  EXPECT_EQ(Run(RenewLease{"id"}, milliseconds(100))->status().outcome(), Outcome::kUnknown);
  EXPECT_EQ(cluster_.sessions_opened(), 0);
  EXPECT_TRUE(NeedsSession(GrantLease{}) && NeedsSession(LeasePut{}) &&
              NeedsSession(RevokeLease{}));
}

TEST_F(CoreLeaseTest, AWaiterAsksAgainAtOnceAndItsNodeIsNotSilent) {
  WarmUp();
  const size_t map_requests = cluster_.map_requests();
  const auto waiter = Wait(seconds(7));
  time_.RunFor(milliseconds(1500));
  // A call that times out checks whether the node has been silent for too long.
  cluster_.LoseNextReply();
  EXPECT_FALSE(Run(Get{"k"}, milliseconds(20))->ok());
  ASSERT_TRUE(time_.RunUntil([&] { return waiter->done(); }));
  EXPECT_FALSE(std::get<LockResult>(**waiter->result).acquired);
  const std::vector<Received> tries = LockTries();
  ASSERT_EQ(tries.size(), 4);
  EXPECT_EQ(tries[1].at - tries[0].at, tries[0].wait + 2 * kHop);
  EXPECT_EQ(cluster_.connects("a"), 1);
  EXPECT_EQ(cluster_.map_requests(), map_requests);
}

TEST_F(CoreLeaseTest, AWaiterLeavesANodeThatStaysSilentAfterTheWait) {
  WarmUp();
  const auto waiter = Wait(seconds(60));
  time_.RunFor(milliseconds(100));
  cluster_.Isolate("a");
  cluster_.leader = "b";
  cluster_.lock_is_free = true;
  ASSERT_TRUE(time_.RunUntil([&] { return waiter->done(); }, seconds(3)));
  EXPECT_TRUE(std::get<LockResult>(**waiter->result).acquired);
}

TEST_F(CoreLeaseTest, ACallBesideAWaiterStillDetectsSilence) {
  WarmUp();
  const auto waiter = Wait(seconds(60));
  time_.RunFor(milliseconds(100));
  cluster_.Isolate("a");
  cluster_.leader = "b";
  EXPECT_TRUE(Run(Get{"k"}, milliseconds(700))->ok());
}

TEST_F(CoreLeaseTest, AWaiterBacksOffFromANodeThatAnswersEarly) {
  cluster_.parks_locks = false;
  const auto waiter = Wait(seconds(3));
  ASSERT_TRUE(time_.RunUntil([&] { return waiter->done(); }));
  EXPECT_TRUE(waiter->ok());
  EXPECT_LT(LockTries().size(), 20);
}

TEST_F(CoreLeaseTest, DiscoveryFindsTheNodesWithoutACall) {
  options_.endpoints = {"b"};
  core().DiscoverNodes();
  time_.RunFor(seconds(1));
  EXPECT_EQ(core().KnownEndpoints(), (std::vector<std::string>{"b", "a", "c"}));
  EXPECT_EQ(cluster_.map_requests(), 1);
}

}  // namespace
}  // namespace flotilla::client
