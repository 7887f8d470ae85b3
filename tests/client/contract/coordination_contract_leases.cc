#include <future>
#include <optional>
#include <thread>
#include <utility>

#include "tests/client/contract/coordination_contract.h"
#include <gmock/gmock.h>

namespace flotilla::client {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::ElementsAre;
using ::testing::UnorderedElementsAre;

namespace {

std::string NextLeader(Observer& observer) {
  const std::optional<StatusOr<Leader>> leader = observer.Next(kLongWait);
  if (!leader.has_value()) return "no change";
  if (!leader->ok()) return leader->status().ToString();
  return (*leader)->elected ? (*leader)->value : "nobody";
}

}  // namespace

TEST_P(CoordinationContract, RevokingALeaseDeletesTheKeysThatAreStillAttached) {
  const LeaseCalls leases = kv().leases();
  const std::string id = leases.Grant("{l}", {.ttl = seconds(60)})->lease_id;
  for (const char* key : {"{l}a", "{l}counted", "{l}detached", "{l}swapped"}) {
    ASSERT_TRUE(leases.Put(id, key, "1")->written);
  }
  ASSERT_TRUE(kv().Increment("{l}counted").ok() && kv().Put("{l}detached", "2").ok());
  ASSERT_TRUE(kv().CompareAndSwap(Condition::Exists("{l}swapped"), "2")->swapped);
  std::vector<bool> leased;
  for (const auto& entry : kv().Scan(KeyRange::Prefix("{l}"))) leased.push_back(entry->is_leased);
  EXPECT_THAT(leased, ElementsAre(true, true, false, false));
  const LeaseInfo info = *leases.TimeToLive(id);
  EXPECT_THAT(info.keys, UnorderedElementsAre("{l}a", "{l}counted"));
  EXPECT_EQ(info.ttl, seconds(60));
  EXPECT_GT(info.remaining, seconds(30));

  EXPECT_EQ(leases.Revoke(id)->deleted, 2);
  EXPECT_EQ(*kv().Count(KeyRange::Prefix("{l}")), 2);
  EXPECT_FALSE(leases.Revoke(id)->found);
  for (const Status& ended : {leases.Renew(id).status(), leases.Put(id, "{l}a", "v").status(),
                              leases.TimeToLive(id).status(), leases.Lock(id, "{l}a").status()}) {
    EXPECT_EQ(ended.reason(), reason::kLeaseNotFound) << ended;
  }
}

TEST_P(CoordinationContract, AnUpdateKeepsTheLeaseAndTheFencingToken) {
  auto lock = kv().Lock("k", {.ttl = seconds(60)});
  for (const seconds ttl : {seconds(0), seconds(3600)}) {
    const auto update =
        kv().Update("k", [](const auto& old) { return old->value + "x"; }, {.ttl = ttl});
    const GetResult entry = *kv().Get("k");
    EXPECT_TRUE(entry.is_leased);
    EXPECT_EQ(entry.created_version, lock->token());
    EXPECT_EQ(entry.version, update->version);
    EXPECT_EQ(entry.expire_time_ms != 0, ttl != seconds(0));
  }
  ASSERT_TRUE(lock->Unlock().ok());
  EXPECT_TRUE(IsNotFound(kv().Get("k").status()));
}

TEST_P(CoordinationContract, ATransactionSeesWhichOfItsWritesKeepTheLease) {
  auto lease = kv().GrantLease("{l}", {.ttl = seconds(60)});
  ASSERT_TRUE(lease->Put("{l}kept", "1").ok() && lease->Put("{l}put", "1").ok());
  const Status done = kv().Transact([](Tx& tx) {
    tx.SetValue("{l}kept", "2");
    tx.Put("{l}put", "2");
    tx.Put("another slot", "2");
    EXPECT_TRUE(tx.Get("{l}kept")->is_leased);
    EXPECT_FALSE(tx.Get("{l}put")->is_leased);
    return Status();
  });
  ASSERT_TRUE(done.ok()) << done;
  EXPECT_THAT(kv().leases().TimeToLive(lease->id())->keys, ElementsAre("{l}kept"));
}

TEST_P(CoordinationContract, ALeaseSaysHowLongItLastsWithoutARenewal) {
  auto lease = kv().GrantLease("k", {.ttl = seconds(1000)});
  EXPECT_LE(lease->TimeLeft(), seconds(900));
  EXPECT_GT(lease->TimeLeft(), seconds(800));
  ASSERT_TRUE(lease->Revoke().ok());
  EXPECT_EQ(lease->TimeLeft(), seconds(0));
}

TEST_P(CoordinationContract, AFailedConditionStopsARenewalAndAPut) {
  const LeaseCalls leases = kv().leases();
  const std::string id = leases.Grant("k")->lease_id;
  EXPECT_FALSE(leases.Renew(id, Condition::Exists("k"))->renewed);
  EXPECT_FALSE(leases.Put(id, "k", "v", Condition::Exists("k"))->written);
  EXPECT_EQ(leases.Renew(id, Condition::Absent("k"))->ttl, seconds(10));
}

TEST_P(CoordinationContract, BadLeaseRequestsAreRefused) {
  const LeaseCalls leases = kv().leases();
  const std::string id = leases.Grant("{l}")->lease_id;
  for (const Status& refusal :
       {kv().GrantLease("k", {.ttl = milliseconds(999)}).status(), kv().GrantLease("").status(),
        leases.Grant("k", {.ttl = std::chrono::hours(25)}).status(), leases.Renew("").status(),
        kv().AdoptLease("nonsense").status(), leases.Revoke("\xff\xff").status(),
        leases.Put(id, "another slot", "v").status(), kv().Lock("").status(),
        kv().Lock("k", {.wait = milliseconds(-1)}).status()}) {
    EXPECT_EQ(refusal.code(), StatusCode::kInvalidArgument) << refusal;
  }
}

TEST_P(CoordinationContract, ALeaseHasAtMost256Keys) {
  auto lease = kv().GrantLease("{l}");
  std::vector<Future<StatusOr<PutResult>>> puts(256);
  for (size_t i = 0; i < puts.size(); ++i) puts[i] = lease->PutAsync("{l}" + std::to_string(i), "");
  for (auto& put : puts) ASSERT_TRUE(put.get().ok());
  EXPECT_EQ(lease->Put("{l}more", "").status().reason(), reason::kQuotaExceeded);
  EXPECT_TRUE(lease->Put("{l}0", "again").ok());
  EXPECT_TRUE(lease->Revoke().ok());
}

TEST_P(CoordinationContract, AHandleRenewsItsLeaseWhileADetachedOneRunsOut) {
  Watcher watcher = Established(KeyRange::Prefix("{l}"));
  auto kept = kv().GrantLease("{l}", {.ttl = seconds(2)});
  ASSERT_TRUE(kept->Put("{l}kept", "").ok());
  auto detached = kv().GrantLease("{l}", {.ttl = seconds(2)});
  ASSERT_TRUE(detached->Put("{l}detached", "").ok());
  detached->Detach();
  MoveFakeClock(milliseconds(2001));
  EXPECT_EQ(NextEvents(watcher, 3).back(), "expire {l}detached");
  EXPECT_FALSE(kept->Lost()) << kept->status();
  { const Lease destroyed = *std::move(kept); }
  EXPECT_THAT(NextEvents(watcher, 1), ElementsAre("delete {l}kept"));
}

TEST_P(CoordinationContract, AnAdoptedLeaseIsLostWhenAnotherCallerRevokesIt) {
  auto lease = kv().AdoptLease(kv().leases().Grant("k", {.ttl = seconds(2)})->lease_id);
  ASSERT_EQ(lease->ttl(), seconds(2));
  std::promise<Status> told;
  lease->OnLost([&](const Status& why) { told.set_value(why); });
  ASSERT_TRUE(kv().leases().Revoke(lease->id())->found);
  MoveFakeClock(seconds(1));
  EXPECT_EQ(lease->WaitUntilLost().reason(), reason::kLeaseNotFound);
  EXPECT_EQ(told.get_future().get().reason(), reason::kLeaseNotFound);
}

TEST_P(CoordinationContract, AFenceHoldsOnlyForItsOwnAcquisition) {
  const auto write = [&](const HeldLock& lock) {
    return kv()
        .Txn(Transaction().If(lock.Fence()).Then(Mutation::Put("{j}out", "v")))
        ->conditions_held;
  };
  auto first = kv().Lock("{j}lock", {.value = "me"});
  ASSERT_TRUE(first.ok()) << first.status();
  EXPECT_EQ(kv().Get("{j}lock")->value, "me");
  EXPECT_EQ(kv().TryLock("{j}lock").status().reason(), reason::kLockHeld);
  EXPECT_TRUE(write(*first));
  auto waiter = kv().LockAsync("{j}lock");
  ASSERT_TRUE(first->Unlock().ok());
  auto second = waiter.get();
  ASSERT_TRUE(second.ok()) << second.status();
  EXPECT_GT(second->token(), first->token());
  EXPECT_TRUE(first->Lost());
  EXPECT_FALSE(write(*first));
  EXPECT_TRUE(first->Unlock().ok());
  EXPECT_TRUE(write(*second));
  EXPECT_TRUE(second->Unlock().ok());
}

TEST_P(CoordinationContract, ARefusedLockSaysWhatIsInTheWay) {
  ASSERT_TRUE(kv().Put("doc", "text").ok());
  EXPECT_EQ(kv().Lock("doc").status().reason(), reason::kNotALock);
  ASSERT_TRUE(kv().Put("doc", "text", {.ttl = seconds(600)}).ok());
  EXPECT_EQ(kv().TryLock("doc").status().message(),
            "an ordinary key is in the way until its TTL runs out");
  auto holder = kv().Lock("lock", {.value = "host-a"});
  auto limited = kv().LockAsync("lock", {.wait = milliseconds(50)});
  MoveFakeClock(milliseconds(50));
  EXPECT_EQ(limited.get().status().message(), "another holder has the lock: token " +
                                                  std::to_string(holder->token()) +
                                                  ", value \"host-a\"");
}

TEST_P(CoordinationContract, AWaitEndsAtItsLimitOrWhenItIsCancelled) {
  auto holder = kv().Lock("lock");
  auto limited = kv().LockAsync("lock", {.wait = milliseconds(50)});
  const Cancellation cancellation;
  auto cancelled = kv().LockAsync("lock", {.cancellation = cancellation});
  MoveFakeClock(milliseconds(50));
  EXPECT_EQ(limited.get().status().reason(), reason::kLockHeld);
  cancellation.Cancel();
  EXPECT_EQ(cancelled.get().status().reason(), reason::kCancelled);
  EXPECT_EQ(kv().Lock("free", {.cancellation = cancellation}).status().reason(),
            reason::kCancelled);
  ASSERT_TRUE(holder->Unlock().ok());
  // The waiters' leases are revoked, or one of them would have the lock for ten seconds.
  EXPECT_TRUE(kv().Lock("lock", {.wait = seconds(5)}).ok());
}

TEST_P(CoordinationContract, AWaiterOutlastsItsTtlAndGetsTheLockOfACrashedHolder) {
  auto crashed = kv().Lock("lock", {.ttl = milliseconds(2500)});
  crashed->lease().Detach();
  auto waiter = kv().LockAsync("lock", {.ttl = seconds(2)});
  MoveFakeClock(seconds(3));
  auto next = waiter.get();
  ASSERT_TRUE(next.ok()) << next.status();
  EXPECT_GT(next->token(), crashed->token());
  EXPECT_FALSE(next->Lost());
}

TEST_P(CoordinationContract, AHolderNoticesThatItsKeyWasOverwritten) {
  auto lock = kv().Lock("lock", {.ttl = seconds(2)});
  ASSERT_TRUE(kv().Put("lock", "operator").ok());
  MoveFakeClock(seconds(1));
  ASSERT_TRUE(lock->WaitUntilLost(kLongWait));
  EXPECT_EQ(lock->status().reason(), reason::kLockLost);
}

TEST_P(CoordinationContract, ALockByLeaseIdRepeatsItsToken) {
  const LeaseCalls leases = kv().leases();
  const std::string holder = leases.Grant("lock")->lease_id;
  const std::string other = leases.Grant("lock")->lease_id;
  const LockResult first = *leases.Lock(holder, "lock");
  EXPECT_TRUE(first.acquired);
  EXPECT_EQ(leases.Lock(holder, "lock")->token, first.token);
  EXPECT_FALSE(leases.Lock(other, "lock")->acquired);
  auto waiter = leases.LockAsync(other, "lock", "", kLongWait);
  ASSERT_TRUE(leases.Revoke(holder).ok());
  EXPECT_GT(waiter.get()->token, first.token);
}

TEST_P(CoordinationContract, ThreadsHoldALockOneAtATime) {
  std::vector<std::thread> threads(4);
  for (std::thread& thread : threads) {
    thread = std::thread([this] {
      for (int i = 0; i < 5; ++i) {
        const auto lock = kv().Lock("lock");
        ASSERT_TRUE(lock.ok()) << lock.status();
        ASSERT_TRUE(kv().Put("text", kv().Get("text").value_or(GetResult()).value + "x").ok());
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(kv().Get("text")->value.size(), 20);
}

TEST_P(CoordinationContract, AnObserverSeesEachLeaderAndProclamation) {
  Observer observer = kv().Observe("election");
  EXPECT_EQ(NextLeader(observer), "nobody");
  auto a = kv().Campaign("election", "a");
  auto campaign = kv().CampaignAsync("election", "b");
  ASSERT_TRUE(a->Proclaim("a2").ok());
  EXPECT_EQ(kv().Get("election")->created_version, a->token());
  ASSERT_TRUE(a->Resign().ok());
  const auto b = campaign.get();
  EXPECT_EQ(a->Proclaim("late").reason(), reason::kLockLost);
  for (const char* expected : {"a", "a2", "nobody", "b"}) EXPECT_EQ(NextLeader(observer), expected);
  EXPECT_EQ(kv().Observe("election").Next()->token, b->token());
}

TEST_P(CoordinationContract, HandlesOutliveTheirClient) {
  ASSERT_TRUE(kv().Put("m/a", "1").ok());
  Watcher watcher = Established(std::string("k"));
  auto mirror = kv().OpenMirror(KeyRange::Prefix("m/"));
  auto lock = kv().Lock("outlived");
  auto waiter = kv().LockAsync("outlived");
  const LeaseCalls leases = kv().leases();
  auto by_id = leases.LockAsync(leases.Grant("outlived")->lease_id, "outlived", "", kLongWait);
  Status told;
  lock->OnLost([&](const Status& why) { told = why; });
  CloseClient();
  for (const Status& closed :
       {watcher.Next().status(), mirror->status(), lock->status(), told, waiter.get().status(),
        by_id.get().status(), lock->lease().Put("outlived", "").status(), lock->Unlock(),
        leases.Grant("k").status()}) {
    EXPECT_EQ(closed.reason(), reason::kClientClosed) << closed;
  }
  EXPECT_EQ(mirror->Get("m/a")->value, "1");
}

}  // namespace flotilla::client
