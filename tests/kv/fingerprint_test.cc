// A session tells a retry from a different write with the same sequence number.
#include "kv/sessions/fingerprint.h"

#include <set>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "kv/cluster_version.h"
#include "kv/rows/rows.h"
#include "tests/kv/shard_fixture.h"

namespace flotilla::kv {
namespace {

uint32_t FingerprintFor(Operation operation) {
  return FingerprintOf({.operation = std::move(operation)});
}

// Applies the write in an entry of the given cluster version.
CommandResult DoAtVersion(TestShard& shard, uint32_t version, const Command& command) {
  const Elapsed elapsed{.majority = MajorityTime(), .cluster_version = version};
  return shard.TryApply({shard.MakeEntry({command}, elapsed)}).value().at(0).results.at(0);
}

class FingerprintTest : public testing::Test {
 protected:
  CommandResult First(Operation operation, uint32_t version = kVersionWithCommandChecks) {
    return DoAtVersion(shard_, version, {.identity = first_, .operation = std::move(operation)});
  }

  TestShard shard_;
  const WriteIdentity first_ = InSession(shard_.OpenSession(), 1);
};

TEST_F(FingerprintTest, ADifferentWriteIsRefusedAndTheRetryIsStillAnswered) {
  CommandResult answer = First(Put{"a", "1"});
  EXPECT_EQ(answer.fingerprint, 0);
  shard_.Restart();
  EXPECT_EQ(First(Put{"b", "1"}), CommandResult{.code = ResultCode::kSequenceReused});
  EXPECT_EQ(First(Put{"a", "2"}).code, ResultCode::kSequenceReused);
  EXPECT_EQ(shard_.Value("a"), "1");
  EXPECT_EQ(shard_.Value("b"), std::nullopt);
  answer.replayed = true;
  EXPECT_EQ(First(Put{"a", "1"}), answer);
}

TEST_F(FingerprintTest, AnAnswerFromBeforeTheUpgradeGoesToAnyWrite) {
  First(Put{"a", "1"}, 4);
  EXPECT_TRUE(First(Put{"b", "1"}, 4).replayed);
  EXPECT_TRUE(First(Put{"a", "1"}).replayed);
}

TEST_F(FingerprintTest, AfterASplitOnlyTheOwnerOfTheKeyRefuses) {
  ASSERT_LT(sharding::SlotOf("b"), sharding::SlotOf("a"));
  First(Put{"b", "1"});
  const uint64_t version = shard_.applied().descriptor.version;
  ASSERT_EQ(shard_.Do(SplitShard{ShardId(8), sharding::SlotOf("a"), version}).code,
            ResultCode::kOk);
  TestShard child = TestShard::ChildOf(shard_);
  const Command other{.identity = first_, .operation = Put{"a", "1"}};
  EXPECT_EQ(First(other.operation).code, ResultCode::kWrongShard);
  EXPECT_EQ(DoAtVersion(child, 5, other).code, ResultCode::kSequenceReused);
  EXPECT_TRUE(DoAtVersion(child, 5, {.identity = first_, .operation = Put{"b", "1"}}).replayed);
}

TEST(Fingerprint, DiffersWithAllThatTheCallerAsksFor) {
  const Condition absent{.key = "k"};
  const std::vector<Operation> operations = {
      Put{"k", "v"},
      Put{"kv", ""},
      Put{"k", "v", 5},
      Append{"k", "v"},
      Delete{"k"},
      Increment{"k", 1},
      Increment{"k", 2},
      DeleteRange{.from = "a", .to = "b"},
      DeleteRange{.from = "a", .to = "c"},
      Batch{{Delete{"k"}}},
      Txn{{absent}, {Delete{"k"}}, {}},
      Txn{{absent}, {}, {Delete{"k"}}},
      BeginTxn{{.ranges = {{"a", "b", 1}}, .operations = {Delete{"k"}}}},
      redis::Call{.commands = {{"del", "k"}}, .watched = {}},
      redis::Call{.commands = {{"del", "k"}}, .watched = {{"k", 1}}},
      GrantLease{"k", 1000}};
  std::set<uint32_t> seen = {FingerprintOf({.keyspace = 1, .operation = Put{"k", "v"}}),
                             FingerprintOf({.keyspace = 1, .operation = Delete{"k"}})};
  for (const Operation& operation : operations) seen.insert(FingerprintFor(operation));
  EXPECT_EQ(seen.size(), operations.size() + 2);
}

TEST(Fingerprint, IgnoresWhatANodeAddsToTheRequest) {
  EXPECT_EQ(FingerprintOf({.operation = Delete{"k"}, .user = "ada"}), FingerprintFor(Delete{"k"}));
  EXPECT_EQ(FingerprintFor(DeleteRange{"a", "b", 10, 1, std::nullopt}),
            FingerprintFor(DeleteRange{"a", "b", 20, 2, sharding::Slot{3}}));
  const std::vector<SimpleOperation> writes = {Put{"a", "1"}, Delete{"b"}};
  const std::vector<Condition> conditions = {{.key = "k"}};
  EXPECT_EQ(FingerprintFor(Batch{writes}), FingerprintFor(BeginTxn{{.operations = writes}}));
  EXPECT_EQ(FingerprintFor(Txn{conditions, writes, {}}),
            FingerprintOf(0, {.conditions = conditions, .operations = writes}));
  redis::Call call{.commands = {{"del", "k"}}, .watched = {}};
  const uint32_t plain = FingerprintFor(call);
  call.requires_all_replies = true;
  call.unix_ms = 7;
  EXPECT_EQ(FingerprintFor(call), plain);
}

TEST(Fingerprint, IsPartOfTheLogsMeaningAndNeverChanges) {
  EXPECT_EQ(FingerprintFor(Put{"k", "v", 5}), 0x124be7d1U);
  EXPECT_EQ(FingerprintFor(Delete{"k"}), 0xece5b9e4U);
  EXPECT_EQ(FingerprintFor(Batch{{Delete{"k"}}}), 0xf4405ba2U);
}

TEST(Fingerprint, OnlyClusterVersion5RestoresAnswersThatHaveOne) {
  RestorePage page{.sessions = {{}}};
  std::string& answers = page.sessions[0].answers;
  AppendAnswer(answers, 1, {.version = 9, .fingerprint = 7});
  EXPECT_EQ(VersionNeededBy(EncodeCommand({.operation = page})), 5);
  answers = WithoutFingerprints(answers).value();
  EXPECT_EQ(VersionNeededBy(EncodeCommand({.operation = page})), 2);
  EXPECT_EQ(DecodeAnswer(answers, {.sequence = 1}).value(), CommandResult{.version = 9});
}

}  // namespace
}  // namespace flotilla::kv
