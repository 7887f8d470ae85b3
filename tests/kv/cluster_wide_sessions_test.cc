// A shard registers a cluster-wide session at its first write, and never a second time.
#include <string>

#include "gtest/gtest.h"
#include "kv/cluster_version.h"
#include "kv/rows/rows.h"
#include "tests/kv/shard_fixture.h"
#include "tests/support/golden_file.h"
#include "tests/support/slot_halves.h"

namespace flotilla::kv {
namespace {

class ClusterWideSessions : public testing::Test {
 protected:
  static TestShard MakeShard(uint64_t id) {
    AppliedState state = NewShardState();
    state.descriptor.shard = ShardId(id);
    state.session_limits.max_sessions = 3;
    TestShard shard(state);
    shard.UseVersion4();
    return shard;
  }
  static SessionToken IssueAt(TestShard& issuer, const std::string& user = "") {
    const Command open{.operation = OpenSession{.key = "", .all_shards = true}, .user = user};
    return DecodeSessionToken(issuer.Apply({open}).front().session_token).value();
  }
  static CommandResult Write(TestShard& shard, const SessionToken& token) {
    return shard.Do(Increment{tests::Upper(), 1}, InSession(token, 1));
  }
  void ExpireAll() {
    const Elapsed minute{.measured_ms = 60'000, .majority = MajorityTime(), .cluster_version = 4};
    for (int i = 0; i < 11; ++i) ASSERT_TRUE(shard_.TryApply({shard_.MakeEntry({}, minute)}).ok());
  }

  TestShard issuer_ = MakeShard(1);
  TestShard shard_ = MakeShard(2);
};

TEST_F(ClusterWideSessions, WriteOnceInEveryShard) {
  const SessionToken token = IssueAt(issuer_);
  for (TestShard* shard : {&issuer_, &shard_}) {
    EXPECT_EQ(Write(*shard, token).value, "1");
    shard->Restart();
    EXPECT_TRUE(Write(*shard, token).replayed);
    EXPECT_EQ(shard->Value(tests::Upper()), "1");
  }
}

TEST_F(ClusterWideSessions, StayExpiredAfterARestartAndASplit) {
  const SessionToken token = IssueAt(issuer_);
  Write(shard_, token);
  ExpireAll();
  EXPECT_EQ(Write(shard_, token).code, ResultCode::kSessionUnknown);
  shard_.Restart();
  EXPECT_EQ(Write(shard_, token).code, ResultCode::kSessionUnknown);
  shard_.Do(SplitShard{.child = ShardId(3), .at = tests::kMiddle, .shard_version = 1});
  for (const auto make : {TestShard::ChildOf, TestShard::LoadedChildOf}) {
    TestShard child = make(shard_);
    child.UseVersion4();
    EXPECT_EQ(Write(child, token).code, ResultCode::kSessionUnknown);
    EXPECT_EQ(Write(child, IssueAt(issuer_)).value, "2");
  }
}

TEST_F(ClusterWideSessions, StayEvictedWhenAnOlderOneGoesLater) {
  const SessionToken older = IssueAt(issuer_);
  const SessionToken newer = IssueAt(issuer_);
  Write(shard_, newer);
  Write(shard_, older);
  for (int i = 0; i < 2; ++i) shard_.OpenSession();
  EXPECT_TRUE(Write(shard_, older).replayed);
  for (int i = 0; i < 3; ++i) shard_.OpenSession();
  EXPECT_EQ(Write(shard_, newer).code, ResultCode::kSessionUnknown);
  EXPECT_EQ(Write(shard_, older).code, ResultCode::kSessionUnknown);
}

TEST_F(ClusterWideSessions, OfAnotherIssuerAreNotCompared) {
  const SessionToken other = IssueAt(shard_);
  Write(shard_, IssueAt(issuer_));
  ExpireAll();
  EXPECT_EQ(Write(shard_, other).value, "2");
}

TEST_F(ClusterWideSessions, AreChargedToTheirUser) {
  const auto write_as = [this](const std::string& user, const SessionToken& token) {
    const std::string put =
        EncodeCommand({.identity = InSession(token, 1), .operation = Put{"k", ""}});
    return shard_.Apply({DecodeCommand(WithUser(put, user, 4).value_or(put)).value()}).front();
  };
  const SessionToken used = IssueAt(issuer_, "ada");
  const SessionToken unused = IssueAt(issuer_, "ada");
  const SessionToken evicted = IssueAt(issuer_, "bob");
  write_as("ada", used);
  write_as("bob", evicted);
  for (int i = 0; i < 10; ++i) write_as("bob", IssueAt(issuer_, "bob"));
  shard_.Restart();
  EXPECT_TRUE(write_as("ada", used).replayed);
  EXPECT_EQ(write_as("ada", unused).code, ResultCode::kOk);
  // A retry has no user once access control is turned off.
  for (const char* user : {"bob", ""})
    EXPECT_EQ(write_as(user, evicted).code, ResultCode::kSessionUnknown);
  ExpireAll();
  EXPECT_EQ(write_as("ada", unused).code, ResultCode::kSessionUnknown);
}

TEST_F(ClusterWideSessions, NeedVersion4) {
  const SessionToken token = IssueAt(issuer_);
  EXPECT_EQ(
      VersionNeededBy(EncodeCommand({.operation = OpenSession{.key = "", .all_shards = true}})),
      4U);
  EXPECT_EQ(
      VersionNeededBy(EncodeCommand({.identity = InSession(token, 1), .operation = Delete{"k"}})),
      4U);
  TestShard older;
  older.UseVersion3();
  EXPECT_EQ(Write(older, token).code, ResultCode::kSessionUnknown);
}

TEST_F(ClusterWideSessions, HaveTheFormatsOfTheGoldenFile) {
  const std::string formats = EncodeCommand({.operation = OpenSession{"k", true}}) +
                              EncodeSessionToken(IssueAt(issuer_)) +
                              WatermarkRowKey({ShardId(1), 9}) + EncodeWatermarkRow(LogIndex(5));
  EXPECT_EQ(tests::ToHex(formats),
            tests::ToHex(tests::ReadGoldenFile("transactions/kv_cluster_wide_session.hex")));
}

}  // namespace
}  // namespace flotilla::kv
