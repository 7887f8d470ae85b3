// KvClient::Transact and the snapshots of scans, on the fake client.
#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <map>
#include <stdexcept>
#include <string>
#include <vector>

#include "base/random.h"
#include "flotilla/testing/fake_kv_client.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::client {
namespace {

using ::testing::HasSubstr;

std::string Listed(const StatusOr<std::vector<Entry>>& entries) {
  std::string text;
  for (const Entry& entry : *entries) text += entry.key + "=" + entry.value + " ";
  return text;
}

class TransactTest : public ::testing::Test {
 protected:
  void SetUp() override {
    for (const char* key : {"b", "d", "f"}) ASSERT_TRUE(kv_.Put(key, "1").ok());
  }

  // `rival` writes once, between the first run of the function and its commit.
  int RunsWith(const std::function<void(Tx&)>& function, const Mutation& rival) {
    int runs = 0;
    const Status status = kv_.Transact([&](Tx& tx) {
      function(tx);
      return ++runs == 1 ? kv_.Batch({rival}).status() : Status();
    });
    EXPECT_TRUE(status.ok()) << status;
    return runs;
  }

  testing::FakeKvClient kv_;
};

TEST_F(TransactTest, OnlyAChangeOfWhatWasReadIsAConflict) {
  const auto function = [](Tx& tx) {
    (void)tx.Get("b");
    EXPECT_EQ(tx.Get("never").status().reason(), reason::kKeyNotFound);
    (void)tx.Get("c");
    tx.Put("d", "2");
    tx.Increment("f");
  };
  EXPECT_EQ(RunsWith(function, Mutation::Put("b", "1")), 2);
  EXPECT_EQ(RunsWith(function, Mutation::Put("c", "1")), 2);
  EXPECT_EQ(RunsWith(function, Mutation::Put("d", "1")), 1);
  EXPECT_EQ(RunsWith(function, Mutation::Increment("f", 10)), 1);
  EXPECT_EQ(kv_.Get("f")->value, "15");
}

TEST_F(TransactTest, AScanWithALimitConflictsOnlyUpToItsLastEntry) {
  const auto first = [](Tx& tx) { (void)tx.Scan({}, {.limit = 2}); };
  EXPECT_EQ(RunsWith(first, Mutation::Put("d0", "1")), 1);
  EXPECT_EQ(RunsWith(first, Mutation::Put("c", "1")), 2);
  const auto last = [](Tx& tx) { (void)tx.Scan({}, {.limit = 1, .reverse = true}); };
  EXPECT_EQ(RunsWith(last, Mutation::Put("e", "1")), 1);
  EXPECT_EQ(RunsWith(last, Mutation::Put("z", "1")), 2);
  EXPECT_EQ(RunsWith([](Tx& tx) { (void)tx.Scan({"x", "y"}); }, Mutation::Put("x", "1")), 2);
}

TEST_F(TransactTest, ReadsRepeatWhileOthersWriteAndKeysExpire) {
  ASSERT_TRUE(kv_.Expire("f", std::chrono::seconds(1)).ok());
  std::vector<std::string> seen;
  ASSERT_TRUE(kv_.Transact([&](Tx& tx) {
                   seen.push_back(Listed(tx.Scan({})));
                   if (seen.size() > 1) return Status();
                   // The range keeps its count.
                   (void)kv_.Batch({Mutation::Put("b", "2"), Mutation::Put("c", "2")});
                   kv_.AdvanceTime(std::chrono::seconds(2));
                   EXPECT_EQ(tx.Get("b")->value, "1");
                   EXPECT_FALSE(tx.Get("c").ok());
                   EXPECT_EQ(Listed(tx.Scan({})), seen.front());
                   return Status();
                 })
                  .ok());
  EXPECT_THAT(seen, ::testing::ElementsAre("b=1 d=1 f=1 ", "b=2 c=2 d=1 "));
}

// The model is a copy of the rows that takes each write at once.
TEST_F(TransactTest, RandomReadsSeeTheAttemptsOwnWrites) {
  Random random(1);
  std::map<std::string, std::string> model = {{"b", "1"}, {"d", "1"}, {"f", "1"}};
  const auto letter = [&] { return std::string(1, static_cast<char>(random.Between('a', 'j'))); };
  const auto expected = [&](const KeyRange& range, const TxScanOptions& options) {
    std::vector<Entry> entries;
    for (const auto& [key, value] : model) {
      if (key < range.from || (!range.to.empty() && key >= range.to)) continue;
      entries.insert(options.reverse ? entries.begin() : entries.end(), Entry{key, value});
    }
    if (options.limit != 0 && entries.size() > options.limit) entries.resize(options.limit);
    return Listed(entries);
  };
  const auto step = [&](Tx& tx) {
    const std::string key = letter();
    const std::string value = model.contains(key) ? model[key] : "";
    const uint64_t kind = random.Between(0, 6);
    if (kind == 0) {
      tx.Put(key, model[key] = "1");
    } else if (kind == 1) {
      tx.Delete(key);
      model.erase(key);
    } else if (kind == 2) {
      tx.Increment(key);
      model[key] = std::to_string(std::stoll("0" + value) + 1);
    } else if (kind == 3 && value.size() < 9) {
      tx.Append(key, "7");
      model[key] += "7";
    } else if (kind == 4) {
      EXPECT_EQ(tx.Get(key).value_or(Entry()).value, value);
    } else {
      const std::string end = letter();
      const KeyRange range{key, end < key ? "" : end};
      const TxScanOptions options{random.Between(0, 3), random.Between(0, 1) == 1};
      EXPECT_EQ(Listed(tx.Scan(range, options)), expected(range, options));
    }
  };
  for (int round = 0; round < 500 && !HasFailure(); ++round) {
    const auto function = [&](Tx& tx) {
      for (int i = 0; i < 12; ++i) step(tx);
      return Status();
    };
    EXPECT_EQ(kv_.Transact(function, {.max_attempts = 1}).ToString(), "OK");
    EXPECT_EQ(Listed(kv_.ScanPageAsync({}).get()->entries), expected({}, {}));
  }
}

TEST_F(TransactTest, AFailureStandsOnlyIfTheReadsAreCurrent) {
  int runs = 0;
  const auto torn_at_first = [&](Tx& tx) {
    const std::string b = tx.Get("b")->value;
    if (++runs == 1) (void)kv_.Batch({Mutation::Increment("b"), Mutation::Increment("d")});
    tx.Put("written", "1");
    return b != tx.Get("d")->value;
  };
  const Status failed = kv_.Transact(
      [&](Tx& tx) { return Status(StatusCode::kDataLoss, torn_at_first(tx) ? "torn" : "mine"); });
  EXPECT_EQ(failed.message(), "mine");

  runs = 0;
  const auto throwing = [&](Tx& tx) {
    (void)std::stoi(torn_at_first(tx) ? "no number" : "99999999999");
    return Status();
  };
  EXPECT_THROW((void)kv_.Transact(throwing), std::out_of_range);
  EXPECT_FALSE(kv_.Get("written").ok());
}

TEST_F(TransactTest, AnUnknownCommitIsNeverRunAgainButALockConflictIs) {
  int runs = 0;
  const auto commit_fails = [&](std::string_view why, Outcome outcome) {
    runs = 0;
    return kv_.Transact([&](Tx& tx) {
      tx.Put("b", tx.Get("b")->value + "+");
      if (++runs == 1) kv_.FailNext(Status({StatusCode::kAborted, "", std::string(why), outcome}));
      return Status();
    });
  };
  EXPECT_EQ(commit_fails(reason::kTxnConflict, Outcome::kUnknown).outcome(), Outcome::kUnknown);
  EXPECT_EQ(runs, 1);
  EXPECT_TRUE(commit_fails(reason::kTxnConflict, Outcome::kNotApplied).ok());
  EXPECT_EQ(runs, 2);
  EXPECT_EQ(kv_.Get("b")->value, "1++");
}

TEST_F(TransactTest, AFailedCheckOfTheReadsHasAppliedNothing) {
  const Status status = kv_.Transact([&](Tx& tx) {
    (void)tx.BatchGet({"b", "d", "b"});
    kv_.FailNext(Status({StatusCode::kDeadlineExceeded, "", "", Outcome::kUnknown}));
    return Status();
  });
  EXPECT_EQ(status.code(), StatusCode::kDeadlineExceeded);
  EXPECT_EQ(status.outcome(), Outcome::kNotApplied);
}

TEST_F(TransactTest, AFailedReadIsNotTakenForAnAbsentKey) {
  kv_.FailNext(Status(StatusCode::kUnavailable, "down"));
  const Status status = kv_.Transact([](Tx& tx) {
    if (!tx.Get("b").ok()) tx.Put("b", "new");
    return Status();
  });
  EXPECT_EQ(status.message(), "down");
  EXPECT_EQ(kv_.Get("b")->value, "1");
}

TEST_F(TransactTest, EndlessConflictsEndAtEitherLimit) {
  int runs = 0;
  const auto loser = [&](Tx& tx) {
    ++runs;
    tx.Put("d", tx.Get("b")->value);
    return kv_.Increment("b").status();
  };
  EXPECT_EQ(kv_.Transact(loser, {.max_attempts = 3}).reason(), reason::kConflict);
  EXPECT_EQ(runs, 3);
  EXPECT_EQ(kv_.Transact(loser, {.timeout = std::chrono::milliseconds(5)}).reason(),
            reason::kConflict);
}

TEST_F(TransactTest, ANewCallWaitsForOneThatHasLostBefore) {
  std::promise<void> has_read;
  std::future<Status> newcomer;
  int newcomer_runs = 0;
  const auto quick = [&](Tx& tx) {
    tx.Put("b", tx.Get("b")->value + " new");
    if (++newcomer_runs == 1) has_read.set_value();
    return Status();
  };
  int runs = 0;
  const auto slow = [&](Tx& tx) {
    tx.Put("b", tx.Get("b")->value + " old");
    if (++runs != 2) return;
    newcomer = std::async(std::launch::async, [&] { return kv_.Transact(quick); });
    has_read.get_future().wait();
    EXPECT_EQ(newcomer.wait_for(std::chrono::milliseconds(20)), std::future_status::timeout);
  };
  EXPECT_EQ(RunsWith(slow, Mutation::Put("b", "2")), 2);
  EXPECT_TRUE(newcomer.get().ok());
  EXPECT_EQ(kv_.Get("b")->value, "2 old new");
}

TEST_F(TransactTest, ACallDoesNotWaitForEverForTheOneThatMadeIt) {
  int runs = 0;
  const auto append = [](Tx& tx) {
    tx.Put("b", tx.Get("b")->value + "+");
    return Status();
  };
  const Status outer = kv_.Transact([&](Tx& tx) {
    (void)append(tx);
    return ++runs <= 2 ? kv_.Transact(append) : Status();
  });
  EXPECT_TRUE(outer.ok()) << outer;
  EXPECT_EQ(kv_.Get("b")->value, "1+++");
}

TEST_F(TransactTest, AFenceEndsTheTransactionsOfAFormerHolder) {
  auto lock = kv_.Lock("lock");
  const auto fenced = [&](Tx& tx) {
    tx.Require(lock->Fence());
    tx.Put("b", tx.Get("d")->value, std::chrono::hours(1));
  };
  EXPECT_EQ(RunsWith(fenced, Mutation::Put("d", "2")), 2);
  EXPECT_NE(kv_.Get("b")->expire_time_ms, 0);
  ASSERT_TRUE(kv_.Delete("lock").ok());
  EXPECT_EQ(kv_.Transact([&](Tx& tx) { return fenced(tx), Status(); }).reason(),
            reason::kConditionFailed);
}

TEST_F(TransactTest, ARequirementThatRestsOnOneOutdatedReadIsRetried) {
  const auto use = [](Tx& tx) { tx.Require(Condition::ValueIs("d", tx.Get("d")->value)); };
  EXPECT_EQ(RunsWith(use, Mutation::Put("d", "2")), 2);
}

TEST_F(TransactTest, TheLimitsAreExact) {
  const auto limit_is = [&](int most, const std::function<void(Tx&, std::string)>& use) {
    const auto run = [&](int count) {
      return kv_.Transact([&](Tx& tx) {
        for (int i = 0; i < count; ++i) use(tx, std::to_string(i));
        return Status();
      });
    };
    const Status refused = run(most + 1);
    EXPECT_EQ(run(most).ToString(), "OK");
    return refused.message();
  };
  EXPECT_THAT(limit_is(4096, [](Tx& tx, const auto& key) { (void)tx.Get(key); }),
              HasSubstr("4096 keys"));
  EXPECT_THAT(limit_is(16,
                       [](Tx& tx, const auto& key) {
                         (void)tx.Scan({key, key + " "});
                       }),
              HasSubstr("16 ranges"));
  EXPECT_THAT(
      limit_is(4, [](Tx& tx, const auto& key) { tx.Put(key, std::string((1 << 20) - 1, 'v')); }),
      HasSubstr("4194304 bytes"));
  EXPECT_THAT(limit_is(4096, [](Tx& tx, const auto& key) { tx.Put(key, "v"); }),
              HasSubstr("4096 writes"));
  EXPECT_THAT(kv_.Transact([](Tx& tx) { return tx.Scan({}).status(); }).message(),
              HasSubstr("4096 keys"));
}

TEST_F(TransactTest, AScanClosesItsSnapshotUnlessItHasFailed) {
  const auto resumed = [&](const std::string& token) {
    return kv_.ScanPageAsync({}, {.page_token = token, .snapshot = true}).get().status().reason();
  };
  std::string token;
  {
    ScanRange left_early = kv_.Scan({}, {.page_size = 1, .snapshot = true});
    ++left_early.begin();
    token = left_early.page_token();
  }
  EXPECT_EQ(resumed(token), reason::kSnapshotLost);

  ScanRange limited = kv_.Scan({}, {.limit = 2, .page_size = 1, .snapshot = true});
  ++limited.begin();
  EXPECT_EQ(resumed(limited.page_token()), reason::kSnapshotLost);

  {
    ScanRange failing = kv_.Scan({}, {.page_size = 1, .snapshot = true});
    auto entry = failing.begin();
    kv_.FailNext(Status(StatusCode::kUnavailable, "down"));
    EXPECT_FALSE((++entry)->ok());
    token = failing.page_token();
  }
  EXPECT_EQ(resumed(token), "");
}

TEST_F(TransactTest, TheFakeFinishesTransactAsyncWithItsRetriesBeforeItReturns) {
  int runs = 0;
  Future<Status> copied = kv_.TransactAsync([&](Tx& tx) {
    tx.Put("copy", tx.Get("b")->value);
    return ++runs == 1 ? kv_.Put("b", "2").status() : Status();
  });
  ASSERT_TRUE(copied.ready());
  EXPECT_TRUE(copied.get().ok());
  EXPECT_EQ(kv_.Get("copy")->value, "2");
}

TEST_F(TransactTest, TheExamplesOfTheManualWork) {
  KvClient& client = kv_;
  ASSERT_TRUE(
      client.Batch({Mutation::Put("queue/7", "job"), Mutation::Put("account/2", "5")}).ok());
  flotilla::Status moved = client.Transact([](flotilla::Tx& tx) -> flotilla::Status {
    auto jobs = tx.Scan(flotilla::KeyRange::Prefix("queue/"), {.limit = 1});
    if (!jobs.ok()) return jobs.status();
    for (const flotilla::Entry& job : *jobs) {
      tx.Delete(job.key);
      tx.Put("done/" + job.key, job.value);
    }
    return {};
  });
  EXPECT_TRUE(moved.ok());
  EXPECT_EQ(client.Get("done/queue/7")->value, "job");
  auto pair = client.BatchGet({"account/1", "account/2"}, {.snapshot = true});
  auto accounts = client.Scan(flotilla::KeyRange::Prefix("account/"), {.snapshot = true});
  EXPECT_EQ(pair->entries.at(1).value().value, "5");
  EXPECT_EQ((*accounts.begin())->key, "account/2");
}

}  // namespace
}  // namespace flotilla::client
