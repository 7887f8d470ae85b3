#include "cli/copy/follower.h"

#include <future>

#include "cli/copy/other_copies.h"
#include "cli/copy/target_writer.h"
#include "flotilla/testing/fake_kv_client.h"
#include "tests/cli/copy/fake_stores.h"
#include <gtest/gtest.h>

namespace flotilla::cli::copy {
namespace {

class FollowerTest : public ::testing::Test, protected FakeSides {
 protected:
  void SetUp() override {
    ASSERT_TRUE(follower_.Begin(cluster_).ok());
    ASSERT_EQ(Steps(follower_, copier_), absl::OkStatus());
  }
  Follower Make(const std::string& prefix) {
    // The next call after this one saves the state.
    const auto read_id = [this] {
      if (is_full_) cluster_.FailNext({StatusCode::kResourceExhausted, "full", reason::kDiskFull});
      return 1;
    };
    return Follower(cluster_, clock,
                    {.prefix = prefix, .on_note = [](auto) {}, .read_target_id = read_id});
  }
  void RefuseOnAFullTarget() {
    target.SetValue("foreign", "v");
    ASSERT_TRUE(absl::IsFailedPrecondition(CatchUp(copier_)));
    is_full_ = true;
    ASSERT_TRUE(IsTargetFull(follower_.Step(copier_)));
  }
  static absl::Status Steps(Follower& follower, Copier& copier) {
    for (int i = 0; i < 100 && !follower.is_finished(); ++i)
      FLOTILLA_RETURN_IF_ERROR(follower.Step(copier));
    return absl::OkStatus();
  }

  testing::FakeKvClient cluster_;
  bool is_full_ = false;
  const StateKeys keys_{"app/"};
  Follower follower_ = Make("app/");
  Copier copier_ = Start();
};

TEST_F(FollowerTest, RefusesASecondCopier) {
  auto second =
      std::async(std::launch::async, [&] { return Make("app/").Begin(cluster_).status(); });
  while (second.wait_for(Millis(1)) != std::future_status::ready) cluster_.AdvanceTime(Millis(500));
  EXPECT_EQ(second.get().message(), "another copier is writing these keys");
}

TEST_F(FollowerTest, RefusesOverlappingPrefixes) {
  EXPECT_FALSE(Make("").Begin(cluster_).ok());
  EXPECT_FALSE(Make("app/users/").Begin(cluster_).ok());
  EXPECT_TRUE(Make("apps/").Begin(cluster_).ok());
}

TEST_F(FollowerTest, DeletingTheStateAbandonsACopy) {
  {
    Follower abandoned = Make("shop/");
    Copier copier = Start(abandoned.Begin(cluster_).value());
    ASSERT_EQ(Steps(abandoned, copier), absl::OkStatus());
  }
  EXPECT_FALSE(CheckNoOverlap(cluster_, {.prefix = "s"}).ok());
  ASSERT_TRUE(cluster_.Delete(StateKeys("shop/").state).ok());
  EXPECT_EQ(ListCopies(cluster_)->size(), 1U);
}

TEST_F(FollowerTest, CopiesInOtherDatabasesDoNotOverlap) {
  Follower other(cluster_, clock, {.database = 3, .prefix = "app/"});
  ASSERT_EQ(other.Begin(cluster_).status(), absl::OkStatus());
  EXPECT_FALSE(CheckNoOverlap(cluster_, {.database = 3}).ok());
  EXPECT_EQ(CheckNoOverlap(cluster_, {.database = 4}), absl::OkStatus());
}

TEST_F(FollowerTest, AnotherSourceDeletesNoPartOfAFinishedCopy) {
  const CopyState finished{.source = "first", .excluded = {"shop/config/"}, .update = 1};
  ASSERT_TRUE(cluster_.Put(StateKeys("shop/").state, EncodeState(finished)).ok());
  for (const char* prefix : {"s", "shop/", "shop/users/"}) {
    EXPECT_FALSE(CheckMayDelete(cluster_, "second", {.prefix = prefix}).ok()) << prefix;
    EXPECT_EQ(CheckMayDelete(cluster_, "first", {.prefix = prefix}), absl::OkStatus());
  }
  EXPECT_EQ(CheckMayDelete(cluster_, "second", {.prefix = "shop/config/"}), absl::OkStatus());
}

TEST_F(FollowerTest, KnowsTheExclusionsOfACopierThatHasNoStateYet) {
  Follower wide(cluster_, clock, {.prefix = "shop/", .excluded = {"shop/config/"}});
  ASSERT_TRUE(wide.Begin(cluster_).ok());
  EXPECT_EQ(Make("shop/config/").Begin(cluster_).status(), absl::OkStatus());
  EXPECT_FALSE(Make("shop/users/").Begin(cluster_).ok());
}

TEST_F(FollowerTest, WritesOnlyWhileItHasTheLock) {
  TargetWriter writer(cluster_, clock,
                      {.overwrite = true, .time_left = [&] { return follower_.time_left(); }});
  cluster_.Pause(2 * kCopyLockTtl);
  EXPECT_FALSE(writer.Put("app/a", {Item::Kind::kString}, source).ok());
  EXPECT_FALSE(cluster_.Get("app/a").ok());
  EXPECT_EQ(Steps(follower_, copier_), absl::OkStatus());
  EXPECT_TRUE(writer.Put("app/a", {Item::Kind::kString}, source).ok());
}

TEST_F(FollowerTest, StopsIfAnotherCopierRanDuringItsPause) {
  cluster_.Pause(2 * kCopyLockTtl);
  Follower other = Make("app/");
  Copier others = Start(other.Begin(cluster_).value());
  ASSERT_EQ(Steps(other, others), absl::OkStatus());
  EXPECT_TRUE(absl::IsFailedPrecondition(follower_.Step(copier_)));
}

TEST_F(FollowerTest, StopsIfTheTargetGoesBackInTime) {
  const std::string older = cluster_.Get(keys_.state)->value;
  ASSERT_EQ(follower_.Save(copier_), absl::OkStatus());
  ASSERT_TRUE(cluster_.Put(keys_.state, older).ok());
  EXPECT_TRUE(absl::IsFailedPrecondition(Steps(follower_, copier_)));
}

TEST_F(FollowerTest, FinishesOnlyAfterTheChangesBeforeTheRequest) {
  for (int i = 0; i < 100; ++i) source.SetValue(std::to_string(i), "v");
  ASSERT_TRUE(cluster_.Put(keys_.request, "").ok());
  EXPECT_EQ(Steps(follower_, copier_), absl::OkStatus());
  EXPECT_TRUE(follower_.is_finished());
  EXPECT_EQ(target.rows.size(), 100U);
}

TEST_F(FollowerTest, ComparesAgainBeforeItFinishes) {
  source.rows["unreported"] = {Item::Kind::kString, "v"};
  ASSERT_TRUE(cluster_.Put(keys_.request, "").ok());
  EXPECT_EQ(Steps(follower_, copier_), absl::OkStatus());
  EXPECT_TRUE(follower_.is_finished());
  EXPECT_TRUE(target.rows.contains("unreported"));
}

TEST_F(FollowerTest, StoresARefusalBeforeItStops) {
  target.SetValue("foreign", "v");
  ASSERT_TRUE(cluster_.Put(keys_.request, "").ok());
  EXPECT_TRUE(absl::IsFailedPrecondition(Steps(follower_, copier_)));
  const CopyState state = LoadCopy(cluster_, keys_)->state.value();
  EXPECT_FALSE(state.is_finished);
  EXPECT_NE(state.checkpoint.refusal, "");
}

TEST_F(FollowerTest, StoresARefusalOnceTheTargetHasSpace) {
  ASSERT_NO_FATAL_FAILURE(RefuseOnAFullTarget());
  is_full_ = false;
  EXPECT_TRUE(absl::IsFailedPrecondition(follower_.Step(copier_)));
  EXPECT_NE(LoadCopy(cluster_, keys_)->state->checkpoint.refusal, "");
}

TEST_F(FollowerTest, EndsWithItsRefusalIfTheTargetStaysFull) {
  ASSERT_NO_FATAL_FAILURE(RefuseOnAFullTarget());
  clock.Advance(std::chrono::minutes(1));
  const absl::Status status = follower_.Step(copier_);
  EXPECT_TRUE(absl::IsFailedPrecondition(status)) << status;
  EXPECT_EQ(status, copier_.Step());
}

TEST_F(FollowerTest, IgnoresAWithdrawnRequest) {
  ASSERT_TRUE(cluster_.Put(keys_.request, "").ok());
  ASSERT_EQ(follower_.Save(copier_), absl::OkStatus());
  ASSERT_TRUE(cluster_.Delete(keys_.request).ok());
  EXPECT_EQ(Steps(follower_, copier_), absl::OkStatus());
  EXPECT_FALSE(follower_.is_finished());
}

}  // namespace
}  // namespace flotilla::cli::copy
