// What the steps of a restore do to a shard.
#include "kv/rows/rows.h"
#include "tests/kv/shard_fixture.h"

namespace flotilla::kv {

namespace {

using Step = RestorePage::Step;

class Restore : public testing::Test {
 protected:
  CommandResult Take(RestorePage page) {
    page.id = page.id == 0 ? 42 : page.id;
    page.epoch = 1;
    return shard_.Do(std::move(page));
  }
  void Fill(RestorePage rows) {
    rows.step = Step::kRows;
    ASSERT_EQ(Take({.step = Step::kBegin}).code, ResultCode::kOk);
    ASSERT_EQ(Take(std::move(rows)).code, ResultCode::kOk);
    shard_.Restart();
    ASSERT_EQ(Take({.step = Step::kEnd, .revision = 1000}).code, ResultCode::kOk);
  }
  static RestorePage::Session SessionWithAnswer(const SessionToken& token) {
    RestorePage::Session session{EncodeSessionToken(token), 3};
    AppendAnswer(session.answers, 4, {.version = 9, .value = "1"});
    return session;
  }

  TestShard shard_;
};

TEST_F(Restore, KeysKeepTheirVersionsAndNewOnesLieAbove) {
  Fill({.keys = {{"k", "v", 9, 8}}});
  EXPECT_EQ(shard_.GetRow("k"), (Row{"k", "v", 9, 8}));
  EXPECT_EQ(shard_.Do(Put{"k", "w"}).version, 1001);
}

TEST_F(Restore, AKeyEndsAtItsOldWallTime) {
  const uint64_t now = UnixMillis(shard_.now());
  Fill({.keys = {{"gone", "v", 1, 1, now}, {"soon", "v", 2, 2, now + 100}}});
  EXPECT_EQ(shard_.Value("gone"), std::nullopt);
  ASSERT_TRUE(shard_.TryApply({shard_.MakeEntry({}, {100})}).ok());
  EXPECT_EQ(shard_.Value("soon"), "v");
  ASSERT_TRUE(shard_.TryApply({shard_.MakeEntry({}, {1})}).ok());
  EXPECT_EQ(shard_.Value("soon"), std::nullopt);
}

TEST_F(Restore, ClientsWaitUntilTheEndAlsoAfterARestart) {
  Take({.step = Step::kBegin});
  shard_.Restart();
  EXPECT_EQ(shard_.Do(Put{"k", "v"}).code, ResultCode::kShardChanging);
  EXPECT_EQ(shard_.Do(OpenSession{}).code, ResultCode::kShardChanging);
  EXPECT_EQ(shard_.Do(KeepAlive{}, InSession({ShardId(1)}, 1)).code, ResultCode::kShardChanging);
  Take({.step = Step::kCancel});
  EXPECT_EQ(shard_.Do(Put{"k", "v"}).code, ResultCode::kOk);
}

TEST_F(Restore, AShardWithAnOpenTransactionIsRefused) {
  const TxnId id{.number = 7};
  ASSERT_EQ(shard_.Do(PrepareTxn{.id = id, .body = {.operations = {Put{"k", "v"}}}}).code,
            ResultCode::kPrepared);
  EXPECT_EQ(Take({.step = Step::kCheck}).code, ResultCode::kCompareFailed);
  EXPECT_EQ(Take({.step = Step::kBegin}).code, ResultCode::kCompareFailed);
  shard_.Do(FinishTxn{.id = id});
  EXPECT_EQ(Take({.step = Step::kBegin}).code, ResultCode::kOk);
}

TEST_F(Restore, ASessionThatHasReadARowNeedsVersion3) {
  const SessionToken token{ShardId(1), LogIndex(5), 0};
  RestorePage::Session session{EncodeSessionToken(token), 3};
  AppendAnswer(session.answers, 4, {.nested = {{.version = 9, .rows = {Row{"k", "v", 9, 8}}}}});
  Take({.step = Step::kBegin});
  RestorePage page{.step = Step::kRows, .sessions = {session}};
  EXPECT_EQ(Take(page).code, ResultCode::kCompareFailed);
  page.id = shard_.applied().restore.id;
  const auto at_version_3 =
      shard_.TryApply({shard_.MakeEntry({{.operation = page}}, {.majority = MajorityTime()})});
  ASSERT_TRUE(at_version_3.ok());
  EXPECT_EQ(at_version_3->front().results.front().code, ResultCode::kOk);
}

TEST_F(Restore, AFieldAboveTheValueLimitNeedsVersion4) {
  Take({.step = Step::kBegin});
  const RestorePage page{.step = Step::kRows,
                         .fields = {{"k", 1, "p", std::string(Limits().max_value_bytes + 9, 'v')}}};
  shard_.UseVersion3();
  EXPECT_EQ(Take(page).code, ResultCode::kCompareFailed);
  shard_.UseVersion4();
  EXPECT_EQ(Take(page).code, ResultCode::kOk);
}

TEST_F(Restore, ALatePageChangesNothing) {
  Fill({.keys = {{"k", "old", 9, 9}}});
  shard_.Do(Delete{"k"});
  EXPECT_TRUE(Take({.step = Step::kBegin}).replayed);
  EXPECT_TRUE(Take({.step = Step::kRows, .keys = {{"k", "old", 9, 9}}}).replayed);
  EXPECT_EQ(shard_.Value("k"), std::nullopt);
}

TEST_F(Restore, AShardInUseIsRefusedAndGoesOnServing) {
  const SessionToken token = shard_.OpenSession();
  EXPECT_EQ(Take({.step = Step::kBegin}).code, ResultCode::kCompareFailed);
  shard_.Do(CloseSession{}, InSession(token, 1));
  EXPECT_EQ(Take({.step = Step::kCheck}).code, ResultCode::kOk);
  EXPECT_EQ(shard_.Do(Put{"k", "v"}).code, ResultCode::kOk);
  EXPECT_EQ(Take({.step = Step::kBegin}).code, ResultCode::kCompareFailed);
  EXPECT_EQ(Take({.step = Step::kRows, .keys = {{"k", "x", 9, 9}}}).code,
            ResultCode::kCompareFailed);
  EXPECT_EQ(shard_.Value("k"), "v");
}

TEST_F(Restore, TwoRestoresDoNotMix) {
  Take({.step = Step::kBegin});
  EXPECT_EQ(Take({.step = Step::kBegin, .id = 43}).code, ResultCode::kCompareFailed);
}

TEST_F(Restore, APageForOtherSlotsOrWithAnUnreadableRowIsRefused) {
  Take({.step = Step::kBegin});
  EXPECT_EQ(Take({.step = Step::kRows, .slot_range = {{0}, {9}}}).code, ResultCode::kWrongShard);
  EXPECT_EQ(Take({.step = Step::kRows, .keys = {{"k", "v", 1, 2}}}).code, ResultCode::kInvalid);
  EXPECT_EQ(Take({.step = Step::kRows, .keys = {{"k", "", 1, 1, 0, ValueType::kHash}}}).code,
            ResultCode::kInvalid);
  EXPECT_EQ(Take({.step = Step::kRows, .sessions = {{"no token"}}}).code, ResultCode::kInvalid);
}

TEST_F(Restore, ARetryGetsTheOldClustersAnswer) {
  const SessionToken old{ShardId(3), LogIndex(500)};
  Fill({.keys = {{"n", "1", 9, 9}}, .sessions = {SessionWithAnswer(old)}});
  const CommandResult retried = shard_.Do(Increment{"n"}, InSession(old, 4));
  EXPECT_TRUE(retried.replayed);
  EXPECT_EQ(retried.version, 9);
  EXPECT_EQ(shard_.Do(Increment{"n"}, InSession(old, 2)).code, ResultCode::kSequenceForgotten);
  EXPECT_EQ(shard_.Do(Increment{"n"}, InSession(old, 5)).value, "2");
}

TEST_F(Restore, ANewSessionAtTheSamePlaceOfTheLogIsAnotherOne) {
  const SessionToken old{ShardId(7), shard_.applied().index + 4};
  Fill({.sessions = {SessionWithAnswer(old)}});
  const SessionToken fresh = shard_.OpenSession();
  ASSERT_EQ(fresh.index, old.index);
  EXPECT_FALSE(shard_.Do(Increment{"n"}, InSession(fresh, 4)).replayed);
}

}  // namespace

}  // namespace flotilla::kv
