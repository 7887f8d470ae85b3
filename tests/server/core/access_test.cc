#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "flotilla/internal/v1/access_policy.pb.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "node/requests/permission_check.h"
#include "server/core/access/auth_context.h"
#include "server/core/access/input_budget.h"
#include "server/core/access/policy_changes.h"
#include "server/core/access/policy_editor.h"
#include "server/core/access/secrets.h"
#include "server/core/gateway/storage_meter.h"
#include "tests/server/fake_node.h"
#include "tests/support/event_counter.h"

namespace flotilla::server {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using Verdict = PasswordChecker::Verdict;

class AccessTest : public testing::Test, public Clock, public Executor {
 protected:
  AccessTest() {
    v1::ChangeAccessRequest role = Request(v1::ACCESS_CHANGE_ADD_ROLE);
    role.mutable_role()->set_name("shop");
    v1::Grant& grant = *role.mutable_role()->add_grants();
    grant.set_permission(v1::PERMISSION_WRITE);
    grant.set_prefix("shop/");
    for (const auto& request :
         {role, Request(v1::ACCESS_CHANGE_ADD_USER, "root", "admin"),
          Request(v1::ACCESS_CHANGE_ADD_USER, "ada", "shop"), Request(v1::ACCESS_CHANGE_ENABLE)}) {
      EXPECT_EQ(Change(request), absl::OkStatus());
    }
  }

  MonoTime Now() const override { return MonoTime(time_); }
  WallTime WallNow() const override { return WallTime(time_); }
  void Post(Task task) override { task(); }
  TimerId PostAt(MonoTime, Task) override { return 0; }
  void Cancel(TimerId) override {}

  static v1::ChangeAccessRequest Request(v1::AccessChange change, const std::string& user = "",
                                         const std::string& role = "") {
    v1::ChangeAccessRequest request;
    request.set_change(change);
    request.set_user(user);
    if (!role.empty()) request.add_roles(role);
    request.set_token_ttl_ms(5000);
    return request;
  }

  absl::Status Change(const v1::ChangeAccessRequest& request, const std::string& caller = "root") {
    StoredPolicy next = stored_;
    absl::Status status =
        ApplyChange(request, {.caller = caller, .now = WallNow()}, next, response_);
    if (status.ok()) stored_ = next;
    guard_.Adopt(Policy::Of(stored_));
    guard_.Confirm(Now());
    return status;
  }

  absl::StatusCode MayWrite(kv::Operation operation) {
    return node::PermissionCheck(guard_, "ada", /*keyspace=*/0)
        .Of(kv::Command{.operation = std::move(operation)})
        .code();
  }

  Duration time_ = seconds(1000);
  tests::EventCounter audit_;
  DeferredBackgroundPool hashing_;
  Guard guard_{*this, *this, hashing_, audit_, seconds(1)};
  StoredPolicy stored_;
  v1::ChangeAccessResponse response_;
};

TEST(KeySet, CoversExactlyTheRangesWhoseKeysAllHaveAPrefix) {
  // Each end of a prefix is among these keys, so they stand for all.
  std::vector<std::string> keys = {""};
  for (const char first : std::string("\0\1ab\xff", 5)) {
    keys.emplace_back(1, first);
    for (const char second : std::string("\0\1ab\xff", 5)) keys.push_back({first, second});
  }
  const std::vector<std::string> prefixes = {
      "", "a", "aa", "a\xff", "\xff", "\xff\xff", std::string(1, '\0')};
  for (const std::string& one : prefixes) {
    for (const std::string& other : prefixes) {
      const KeySet set({one, other});
      for (size_t from = 0; from < keys.size(); ++from) {
        bool all = true;
        for (size_t last = from; last < keys.size(); ++last) {
          all = all && (keys[last].starts_with(one) || keys[last].starts_with(other));
          ASSERT_EQ(set.Covers({keys[from], keys[(last + 1) % keys.size()]}), all)
              << from << " to " << last;
        }
      }
    }
  }
  EXPECT_TRUE(KeySet({"a", "b"}).Covers({"a", "c"}));
}

TEST_F(AccessTest, OnlyANodeThatHasConfirmedItsPolicyListsTheUsers) {
  FakeNode node;
  node.on_read = [this](const node::ReadRequest&, node::ReadDone done) {
    done({.result = {.rows = {kv::Row{.value = EncodePolicy(stored_)}}}});
  };
  SystemRows rows(node, *this);
  PolicyEditor editor(guard_, rows, node);
  const auto listed_users = [&editor] {
    v1::GetAccessResponse response;
    editor.Describe("root", response, [](const absl::Status&) {});
    return response.users_size();
  };
  EXPECT_EQ(listed_users(), 2);
  time_ += seconds(2);
  EXPECT_EQ(listed_users(), 0);
}

TEST_F(AccessTest, AShardsOwnCommandsAreNotForUsers) {
  EXPECT_EQ(MayWrite(kv::Put{"shop/1"}), absl::StatusCode::kOk);
  EXPECT_EQ(MayWrite(kv::Reap()), absl::StatusCode::kPermissionDenied);
}

TEST_F(AccessTest, AnOldPolicyServesOperatorsButNoKeys) {
  time_ += seconds(1);
  EXPECT_EQ(MayWrite(kv::Put{"shop/1"}), absl::StatusCode::kUnavailable);
  EXPECT_FALSE(guard_.AllowsAllKeys("root"));
  EXPECT_TRUE(guard_.Authorize("root", node::Action::kAdministrate, {}).ok());
  EXPECT_TRUE(absl::IsUnavailable(guard_.Authorize("new", node::Action::kAdministrate, {})));
}

TEST_F(AccessTest, OnlyAConfirmedPolicyRejectsUnknownCredentialsForGood) {
  AuthContext by_token(&guard_, {.secret = "new"});
  AuthContext by_certificate(&guard_,
                             {.certified_user = "new", .certified_until = WallTime::max()});
  for (AuthContext* auth : {&by_token, &by_certificate}) {
    time_ += seconds(1);
    auth->Check();
    EXPECT_EQ(auth->refusal().reason, node::Reason::kNotReady);
    guard_.Confirm(Now());
    auth->Check();
    EXPECT_EQ(auth->refusal().reason, node::Reason::kUnauthenticated);
  }
}

TEST_F(AccessTest, AnOldPolicyWithAccessControlOffAcceptsNoSession) {
  ASSERT_EQ(Change(Request(v1::ACCESS_CHANGE_DISABLE)), absl::OkStatus());
  AuthContext anybody(&guard_, {});
  const std::string token = "of another user";
  EXPECT_TRUE(anybody.Unseal(token).ok());
  time_ += seconds(1);
  EXPECT_EQ(anybody.Unseal(token).status().code(), absl::StatusCode::kUnavailable);
}

TEST_F(AccessTest, UnconfirmedCredentialsAreAuditedOnceUntilTheRefusalIsFinal) {
  AuthContext stranger(&guard_, {.secret = "unknown"});
  time_ += seconds(1);
  for (int i = 0; i < 3; ++i) stranger.Check();
  EXPECT_EQ(stranger.refusal().reason, node::Reason::kNotReady);
  EXPECT_EQ(audit_.Count("authentication_failed"), 1);
  guard_.Confirm(Now());
  stranger.Check();
  EXPECT_EQ(stranger.refusal().reason, node::Reason::kUnauthenticated);
  EXPECT_EQ(audit_.Count("authentication_failed"), 2);
}

TEST_F(AccessTest, NobodySeesTheStatusUntilTheNodeHasReadTheUsers) {
  Guard guard(*this, *this, hashing_, audit_, seconds(1));
  AuthContext anybody(&guard, {});
  ASSERT_TRUE(anybody.Check());
  EXPECT_EQ(anybody.RefuseStatus().reason, node::Reason::kNotReady);
  EXPECT_FALSE(guard.is_open());
  guard.Adopt(Policy());
  ASSERT_TRUE(anybody.Check());
  EXPECT_TRUE(anybody.RefuseStatus().ok());
  EXPECT_TRUE(guard.is_open());
  guard.Adopt(Policy::Of(stored_));
  ASSERT_TRUE(anybody.Check());
  EXPECT_EQ(anybody.RefuseStatus().reason, node::Reason::kUnauthenticated);
  EXPECT_FALSE(guard.is_open());
}

TEST(InputBudget, AnonymousCallersLeaveSevenEighthsToTheOthers) {
  Gauge gauge;
  InputBudget budget(800, &gauge);
  {
    InputReservation stranger(budget, InputShare::kAnonymous);
    InputReservation user(budget, InputShare::kLoggedIn);
    EXPECT_TRUE(stranger.Grow(100));
    EXPECT_FALSE(stranger.Grow(1));
    EXPECT_TRUE(user.Resize(700));
    EXPECT_FALSE(user.Grow(1));
    EXPECT_FALSE(user.MoveTo(InputShare::kAnonymous));
    EXPECT_EQ(gauge.value(), 800);
    user.Shrink(600);
    EXPECT_TRUE(stranger.MoveTo(InputShare::kLoggedIn));
    EXPECT_TRUE(user.MoveTo(InputShare::kAnonymous));
  }
  EXPECT_EQ(budget.used(), 0);
  EXPECT_EQ(gauge.value(), 0);
}

TEST_F(AccessTest, TokensAndCertificatesEndOnOpenConnections) {
  ASSERT_TRUE(Change(Request(v1::ACCESS_CHANGE_CREATE_TOKEN, "ada")).ok());
  AuthContext by_token(&guard_, {.secret = response_.token_secret()});
  AuthContext by_certificate(&guard_,
                             {.certified_user = "ada", .certified_until = WallNow() + seconds(5)});
  for (const char* user : {"ada", ""}) {
    for (AuthContext* auth : {&by_token, &by_certificate}) {
      auth->Check();
      EXPECT_EQ(auth->user(), user);
      EXPECT_EQ(auth->refusal().ok(), !auth->user().empty());
    }
    time_ += seconds(5);
  }
}

TEST_F(AccessTest, AnotherPolicyOfTheSameRevisionReachesOpenConnections) {
  const StoredPolicy before = stored_;
  ASSERT_TRUE(Change(Request(v1::ACCESS_CHANGE_ADD_USER, "bob")).ok());
  AuthContext ada(&guard_, {.certified_user = "ada", .certified_until = WallTime::max()});
  ada.Check();
  ASSERT_EQ(ada.user(), "ada");
  stored_ = before;  // as a recovery leaves it
  ASSERT_TRUE(Change(Request(v1::ACCESS_CHANGE_REMOVE_USER, "ada")).ok());
  ada.Check();
  EXPECT_FALSE(ada.refusal().ok());
}

TEST(NeedsSpace, SparesBatchesAndTransactionsThatOnlyDelete) {
  const auto needs_space = [](kv::Operation operation) {
    return kv::LazyCommand(kv::EncodeCommand({.operation = std::move(operation)})).NeedsSpace();
  };
  EXPECT_FALSE(needs_space(kv::Batch{{kv::Delete{"k"}}}));
  EXPECT_FALSE(needs_space(kv::Txn{.then = {kv::Delete{"k"}}}));
  EXPECT_TRUE(needs_space(kv::Batch{{kv::Delete{"k"}, kv::Put{"k"}}}));
  EXPECT_TRUE(needs_space(kv::Txn{.then = {kv::Delete{"k"}}, .otherwise = {kv::Put{"k"}}}));
}

TEST_F(AccessTest, ALateRetryDoesNotUndoALaterChange) {
  v1::ChangeAccessRequest add = Request(v1::ACCESS_CHANGE_ADD_USER, "bob");
  add.set_change_id(7);
  ASSERT_TRUE(Change(add).ok());
  ASSERT_TRUE(Change(Request(v1::ACCESS_CHANGE_REMOVE_USER, "bob")).ok());
  EXPECT_TRUE(Change(add).ok());
  EXPECT_EQ(guard_.policy().Find("bob"), nullptr);
}

TEST_F(AccessTest, TwoAdministratorsCannotRemoveEachOther) {
  ASSERT_TRUE(Change(Request(v1::ACCESS_CHANGE_GRANT_ROLES, "ada", "admin")).ok());
  EXPECT_TRUE(Change(Request(v1::ACCESS_CHANGE_REMOVE_USER, "root"), "ada").ok());
  EXPECT_TRUE(absl::IsPermissionDenied(Change(Request(v1::ACCESS_CHANGE_REMOVE_USER, "ada"))));
}

TEST_F(AccessTest, ARememberedPasswordIsNoOracleForAHostThatGuesses) {
  const std::string hash = HashPassword("right");
  EXPECT_THAT(hash, testing::StartsWith("$argon2id$"));
  std::vector<Verdict> verdicts;
  const auto guess = [&](const char* host, const std::string& password) {
    guard_.passwords().Check({host, "ada", password, hash},
                             [&](Verdict verdict) { verdicts.push_back(verdict); });
  };
  guess("home", "right");
  hashing_.Settle();
  for (int i = 0; i < 16; ++i) guess("abroad", std::to_string(i));
  guess("abroad", "right");
  guess("home", "right");
  EXPECT_THAT(verdicts, testing::ElementsAre(Verdict::kRight, Verdict::kRight));
  hashing_.Settle();
  ASSERT_EQ(verdicts.size(), 19U);
  EXPECT_EQ(verdicts.back(), Verdict::kRight) << "it has waited behind all the guesses";

  verdicts.clear();
  for (int i = 0; i < 1024; ++i) guess("abroad", std::to_string(i));
  guess("abroad", "right");
  guess("home", "right");
  EXPECT_THAT(verdicts, testing::ElementsAre(Verdict::kBusy, Verdict::kRight));
}

TEST_F(AccessTest, LoginsFromOneHostWaitTheirTurnAndHoldUpNoOtherHost) {
  const std::string hash = HashPassword("right");
  std::vector<std::string> accepted;
  const auto log_in = [&](const char* host, const std::string& user) {
    guard_.passwords().Check({host, user, "right", hash}, [&accepted, user](Verdict verdict) {
      if (verdict == Verdict::kRight) accepted.push_back(user);
    });
  };
  for (int i = 0; i < 1000; ++i) log_in("proxy", std::to_string(i % 20));
  log_in("home", "ada");
  hashing_.Settle();
  ASSERT_EQ(accepted.size(), 1001U);
  EXPECT_EQ(accepted[50], "ada") << "it has waited for one hash";
}

TEST_F(AccessTest, ACutOrChangedPolicyIsRefused) {
  const std::string bytes = EncodePolicy(stored_);
  ASSERT_TRUE(DecodePolicy(bytes, stored_).ok());
  for (size_t i = 1; i < bytes.size(); ++i) {
    std::string changed = bytes;
    ++changed[i];
    EXPECT_FALSE(DecodePolicy(changed, stored_).ok()) << i;
    EXPECT_FALSE(DecodePolicy(bytes.substr(0, i), stored_).ok()) << i;
  }
}

TEST_F(AccessTest, TheStorageMeterAddsUpEveryPageOfEveryShard) {
  Policy policy = guard_.policy();
  policy.accounts.at("ada").limits.stored_bytes = 40;
  guard_.Adopt(std::move(policy));
  // Two shards with two pages each.
  std::vector<std::pair<int, std::string>> reads;
  FakeNode node;
  node.on_read = [&](const node::ReadRequest& request, node::ReadDone done) {
    const auto& page = std::get<kv::ScanPage>(request.read.operation);
    reads.emplace_back(page.slots->first.value, page.from);
    node::ReadReply reply;
    reply.result.count = 10;
    reply.result.slot_range = page.slots->first.value < 100
                                  ? sharding::SlotRange{{0}, {99}}
                                  : sharding::SlotRange{{100}, sharding::SlotRange().last};
    if (page.from == "shop/") reply.result.resume_key = "shop/m";
    done(std::move(reply));
  };
  StorageMeter meter(guard_, node, *this);
  meter.Start();
  EXPECT_EQ(reads, (decltype(reads){{0, "shop/"}, {0, "shop/m"}, {100, "shop/"}, {100, "shop/m"}}));
  EXPECT_TRUE(guard_.QuotaOf("ada").RefuseGrowth().has_value());
}

TEST_F(AccessTest, AQuotaGrantsItsBurstAndThenItsRate) {
  UserQuota quota;
  quota.SetLimits({.requests_per_second = 100, .burst = seconds(2)});
  int passed = 0;
  for (int i = 0; i < 10'000; ++i)
    passed += quota.Take(1, 0, Now() + milliseconds(i)).has_value() ? 0 : 1;
  EXPECT_NEAR(passed, 200 + 1000, 1);
}

TEST_F(AccessTest, RenewalsHaveARateOfTheirOwn) {
  UserQuota quota;
  quota.SetLimits({.requests_per_second = 100, .burst = seconds(2)});
  quota.Add(10'000, 0, Now());
  EXPECT_TRUE(quota.Take(1, 0, Now()).has_value());
  int passed = 0;
  for (int i = 0; i < 1000; ++i) passed += quota.TakeForLease(0, Now()).has_value() ? 0 : 1;
  EXPECT_NEAR(passed, 200, 1);
}

}  // namespace

}  // namespace flotilla::server
