// The contract of comparisons, reads in transactions, and the calls that build on them.
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "flotilla/admin.h"
#include "flotilla/client.h"
#include "tests/client/contract/kv_client_contract.h"
#include <gtest/gtest.h>

namespace flotilla::client {
namespace {

using std::chrono::hours;

// Users compile with -Wall -Wextra, and name only the options that they set.
#pragma GCC diagnostic push
#pragma GCC diagnostic error "-Wmissing-field-initializers"
[[maybe_unused]] void NameOneOptionOfEach() {
  (void)ClientOptions{.timeout = hours(1)};
  (void)AdminOptions{.timeout = hours(1)};
  (void)ReadOptions{.timeout = hours(1)};
  (void)WriteOptions{.ttl = hours(1)};
  (void)ScanOptions{.limit = 1};
  (void)DeleteRangeOptions{.page_size = 1};
  (void)UpdateOptions{.ttl = hours(1)};
  (void)TransactOptions{.max_attempts = 1};
  (void)TxScanOptions{.limit = 1};
  (void)KeyRange{.to = "z"};
  (void)Transaction{.then = {}};
}
#pragma GCC diagnostic pop

// Returns the relations that hold, as in "< <= !=".
template <typename MakeCondition>
std::string RelationsThatHold(KvClient& kv, MakeCondition make) {
  const struct {
    Relation relation;
    const char* sign;
  } all[] = {{Relation::kLess, "<"},    {Relation::kLessOrEqual, "<="},
             {Relation::kEqual, "=="},  {Relation::kGreaterOrEqual, ">="},
             {Relation::kGreater, ">"}, {Relation::kNotEqual, "!="}};
  std::string signs;
  for (const auto& [relation, sign] : all) {
    if (!kv.Txn(Transaction().If(make(relation)))->conditions_held) continue;
    if (!signs.empty()) signs.push_back(' ');
    signs.append(sign);
  }
  return signs;
}

constexpr const char* kIfLess = "< <= !=";
constexpr const char* kIfEqual = "<= == >=";
constexpr const char* kIfGreater = ">= > !=";

StatusOr<std::string> AddOne(const std::optional<Entry>& current) {
  return std::to_string(current.has_value() ? std::stoi(current->value) + 1 : 1);
}

TEST_P(KvClientContract, NumbersCompareAsNumbers) {
  const auto with = [this](const char* key, int64_t number) {
    return RelationsThatHold(kv(), [&](Relation r) { return Condition::Number(key, r, number); });
  };
  ASSERT_TRUE(kv().Put("n", "9").ok());
  PutAll({"word"});
  EXPECT_EQ(with("n", 10), kIfLess);
  EXPECT_EQ(with("n", 9), kIfEqual);
  EXPECT_EQ(with("n", INT64_MIN), kIfGreater);
  EXPECT_EQ(with("absent", 0), kIfEqual);
  EXPECT_EQ(with("word", 0), "");
}

TEST_P(KvClientContract, ValuesCompareAsUnsignedBytes) {
  const auto with = [this](const char* key, const char* value) {
    return RelationsThatHold(kv(), [&](Relation r) { return Condition::Value(key, r, value); });
  };
  ASSERT_TRUE(kv().Put("k", "9").ok());
  EXPECT_EQ(with("k", "\xff"), kIfLess);
  EXPECT_EQ(with("k", "9"), kIfEqual);
  EXPECT_EQ(with("k", "10"), kIfGreater);
  EXPECT_EQ(with("absent", ""), "");
}

TEST_P(KvClientContract, VersionsCompareAndAnAbsentKeyHasVersionZero) {
  const auto with = [this](const char* key, uint64_t version) {
    return RelationsThatHold(kv(), [&](Relation r) { return Condition::Version(key, r, version); });
  };
  const uint64_t version = kv().Put("k", "v")->version;
  EXPECT_EQ(with("k", version + 1), kIfLess);
  EXPECT_EQ(with("k", version), kIfEqual);
  EXPECT_EQ(with("k", 0), kIfGreater);
  EXPECT_EQ(with("absent", 0), kIfEqual);
  EXPECT_TRUE(kv().CompareAndSwap(Condition::Version("k", Relation::kGreater, 0), "w")->swapped);
}

TEST_P(KvClientContract, AReadInATransactionSeesTheOperationsBeforeIt) {
  ASSERT_TRUE(kv().Put("{t}a", "old", {.ttl = hours(1)}).ok());
  const GetResult before = *kv().Get("{t}a");
  const auto batch = kv().Batch({Mutation::Get("{t}a"), Mutation::Put("{t}a", "new"),
                                 Mutation::Get("{t}a"), Mutation::Get("{t}absent")});
  ASSERT_TRUE(batch.ok()) << batch.status();
  const Entry first = batch->results[0].entry.value_or(Entry());
  EXPECT_EQ(first.key, "{t}a");
  EXPECT_EQ(first.value, "old");
  EXPECT_EQ(first.version, before.version);
  EXPECT_EQ(first.created_version, before.created_version);
  EXPECT_EQ(first.expire_time_ms, before.expire_time_ms);
  EXPECT_EQ(batch->results[2].entry.value_or(Entry()).value, "new");
  EXPECT_EQ(batch->results[2].version, batch->results[1].version);
  EXPECT_TRUE(batch->results[3].not_found);
  EXPECT_FALSE(batch->results[3].entry.has_value());
}

TEST_P(KvClientContract, AFailedTransactionReturnsTheCurrentValues) {
  ASSERT_TRUE(kv().Put("{t}a", "1").ok());
  const auto txn = kv().Txn(Transaction()
                                .If(Condition::ValueIs("{t}a", "2"))
                                .If(Condition::Exists("{t}b"))
                                .Then(Mutation::Delete("{t}a"))
                                .ElseGetCurrent());
  ASSERT_TRUE(txn.ok()) << txn.status();
  EXPECT_FALSE(txn->conditions_held);
  ASSERT_EQ(txn->results.size(), 2);
  EXPECT_EQ(txn->results[0].entry.value_or(Entry()).value, "1");
  EXPECT_TRUE(txn->results[1].not_found);
}

TEST_P(KvClientContract, ATransactionThatReadsTooMuchChangesNothing) {
  ASSERT_TRUE(kv().Put("{t}large", std::string(1 << 20, 'v')).ok());
  std::vector<Mutation> mutations(4, Mutation::Get("{t}large"));
  mutations.insert(mutations.begin(), Mutation::Put("{t}new", "v"));
  EXPECT_EQ(kv().Batch(mutations).status().reason(), "VALUE_TOO_LARGE");
  EXPECT_TRUE(IsNotFound(kv().Get("{t}new").status()));
  mutations.pop_back();
  EXPECT_TRUE(kv().Batch(mutations).ok());
}

TEST_P(KvClientContract, CompareAndDeleteDeletesOnlyWhatIsAsExpected) {
  const uint64_t version = kv().Put("lock", "ada")->version;
  const auto kept = kv().CompareAndDelete(Condition::ValueIs("lock", "grace"));
  ASSERT_TRUE(kept.ok()) << kept.status();
  EXPECT_FALSE(kept->conditions_held);
  EXPECT_EQ(kept->version, version);
  EXPECT_EQ(kept->current, "ada");
  const auto deleted = kv().CompareAndDelete(Condition::ValueIs("lock", "ada"));
  EXPECT_TRUE(deleted->conditions_held);
  EXPECT_GT(deleted->version, version);
  const auto absent = kv().CompareAndDelete(Condition::ValueIs("lock", "ada"));
  EXPECT_FALSE(absent->conditions_held);
  EXPECT_EQ(absent->version, 0);
  EXPECT_EQ(absent->current, std::nullopt);
}

TEST_P(KvClientContract, ExpireChangesTheTtlAndKeepsTheValue) {
  const uint64_t created = kv().Put("k", "v", {.ttl = hours(1)})->version;
  const uint64_t first = kv().Get("k")->expire_time_ms;
  const auto renewed = kv().Expire("k", hours(2));
  ASSERT_TRUE(renewed.ok()) << renewed.status();
  const GetResult entry = *kv().Get("k");
  EXPECT_TRUE(renewed->found);
  EXPECT_EQ(entry.value, "v");
  EXPECT_EQ(entry.version, renewed->version);
  EXPECT_EQ(entry.created_version, created);
  EXPECT_GT(entry.expire_time_ms, first + 3'000'000);
  ASSERT_TRUE(kv().Expire("k", hours(0)).ok());
  EXPECT_EQ(kv().Get("k")->expire_time_ms, 0);
  EXPECT_EQ(kv().Expire("k", hours(-1)).status().code(), StatusCode::kInvalidArgument);
  EXPECT_FALSE(kv().Expire("absent", hours(1))->found);
  EXPECT_TRUE(IsNotFound(kv().Get("absent").status()));
}

TEST_P(KvClientContract, ConcurrentUpdatesLoseNothing) {
  std::vector<std::thread> threads;
  for (int thread = 0; thread < 4; ++thread) {
    threads.emplace_back([this] {
      for (int i = 0; i < 10; ++i) EXPECT_TRUE(kv().Update("n", AddOne).ok());
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(kv().Get("n")->value, "40");
}

TEST_P(KvClientContract, AnUpdateKeepsTheTtlUnlessItSetsOne) {
  ASSERT_TRUE(kv().Update("n", AddOne, {.ttl = hours(1)}).ok());
  const uint64_t expiry = kv().Get("n")->expire_time_ms;
  EXPECT_NE(expiry, 0);
  const auto updated = kv().Update("n", AddOne);
  ASSERT_TRUE(updated.ok()) << updated.status();
  EXPECT_EQ(updated->value, "2");
  EXPECT_EQ(kv().Get("n")->version, updated->version);
  EXPECT_EQ(kv().Get("n")->expire_time_ms, expiry);
}

TEST_P(KvClientContract, AnUpdateEndsAtAnErrorOrAfterItsAttempts) {
  const auto refuse = [](const std::optional<Entry>&) -> StatusOr<std::string> {
    return Status(StatusCode::kFailedPrecondition, "overdrawn");
  };
  EXPECT_EQ(kv().Update("n", refuse).status().message(), "overdrawn");
  int attempts = 0;
  const auto lose_the_race = [&](const std::optional<Entry>& current) {
    EXPECT_TRUE(kv().Put("n", std::to_string(100 * ++attempts)).ok());
    return AddOne(current);
  };
  const Status lost = kv().Update("n", lose_the_race, {.max_attempts = 3}).status();
  EXPECT_EQ(lost.reason(), reason::kConflict);
  EXPECT_EQ(lost.outcome(), Outcome::kNotApplied);
  EXPECT_EQ(kv().Get("n")->value, "300");
}

}  // namespace
}  // namespace flotilla::client
