#include "server/core/gateway/storage_meter.h"

#include <chrono>
#include <map>
#include <string>
#include <utility>

#include "flotilla/internal/v1/access_policy.pb.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "server/core/access/policy_changes.h"
#include "tests/server/fake_node.h"
#include "tests/simulation/machine/sim_clock.h"
#include "tests/simulation/machine/sim_executor.h"
#include "tests/simulation/machine/sim_world.h"

namespace flotilla::server {
namespace {

// There is one shard, and all prefixes are empty.
class StorageMeterTest : public testing::Test {
 protected:
  StorageMeterTest() {
    node_.on_read = [this](const node::ReadRequest& request, node::ReadDone done) {
      const auto& page = std::get<kv::ScanPage>(request.read.operation);
      ++reads_[page.from.substr(0, page.from.find('/'))];
      executor_.PostAt(clock_.Now() + read_time_ + std::exchange(stall_, {}),
                       [this, then = std::move(done)]() mutable {
                         then({.result = {.slot_range = sharding::SlotRange()},
                               .milestones = {.forwarded_to = remote_}});
                       });
    };
    executor_.Post([this] { meter_.Start(); });
  }
  ~StorageMeterTest() override { executor_.Stop(); }

  void AddUser(const std::string& name, int prefixes) {
    v1::ChangeAccessRequest request;
    request.set_user(name);
    request.add_roles(name);
    request.mutable_limits()->set_stored_bytes(1);
    request.mutable_role()->set_name(name);
    for (int i = 0; i < prefixes; ++i) {
      v1::Grant& grant = *request.mutable_role()->add_grants();
      grant.set_permission(v1::PERMISSION_WRITE);
      grant.set_prefix(name + "/" + std::to_string(i) + "/");
    }
    for (const auto change :
         {v1::ACCESS_CHANGE_ADD_ROLE, v1::ACCESS_CHANGE_ADD_USER, v1::ACCESS_CHANGE_SET_LIMITS}) {
      request.set_change(change);
      v1::ChangeAccessResponse response;
      ASSERT_EQ(ApplyChange(request, {}, stored_, response), absl::OkStatus());
    }
    guard_.Adopt(Policy::Of(stored_));
  }

  simulation::SimWorld world_{1};
  simulation::SimClock clock_{world_};
  simulation::SimExecutor executor_{world_, clock_, 0, {}, Random(1)};
  NullLogger audit_;
  DeferredBackgroundPool hashing_;
  Guard guard_{clock_, executor_, hashing_, audit_, std::chrono::hours(1)};
  StoredPolicy stored_;
  FakeNode node_;
  StorageMeter meter_{guard_, node_, executor_};
  Duration read_time_ = std::chrono::milliseconds(1);
  Duration stall_{0};
  NodeId remote_;
  std::map<std::string, int> reads_;  // by user
};

TEST_F(StorageMeterTest, ManySmallPrefixesTakeAFiftiethOfTheTimeAndDelayNoOtherUser) {
  AddUser("many", 200);
  AddUser("one", 1);
  world_.RunFor(std::chrono::seconds(200));
  EXPECT_NEAR(reads_["many"] + reads_["one"], 4000, 1000);
  EXPECT_GT(reads_["one"], 180);
}

TEST_F(StorageMeterTest, AStallDoesNotSuspendTheMeasurements) {
  AddUser("ada", 1);
  world_.RunFor(std::chrono::seconds(5));
  stall_ = std::chrono::seconds(5);
  world_.RunFor(std::chrono::seconds(20));
  EXPECT_GT(reads_["ada"], 18);
}

TEST_F(StorageMeterTest, TheWayToADistantNodeIsNoWork) {
  AddUser("ada", 1);
  remote_ = NodeId(2);
  read_time_ = std::chrono::milliseconds(100);
  world_.RunFor(std::chrono::seconds(22));
  EXPECT_GT(reads_["ada"], 18);
}

TEST_F(StorageMeterTest, AnUnreadableShardKeepsItsFigureWhileTheOthersAreMeasured) {
  const sharding::SlotRange lower{.last = sharding::Slot{99}};
  const sharding::SlotRange upper{.first = sharding::Slot{100}};
  node_.shards = {{{.slot_range = lower}, {}}, {{.slot_range = upper}, {}}};
  std::optional<uint64_t> in_lower = 5;
  uint64_t in_upper = 0;
  node_.on_read = [&](const node::ReadRequest& request, node::ReadDone done) {
    const bool is_upper = std::get<kv::ScanPage>(request.read.operation).slots == upper;
    node::ReadReply reply{.result = {.slot_range = is_upper ? upper : lower}};
    reply.result.count = is_upper ? in_upper : in_lower.value_or(0);
    if (!is_upper && !in_lower.has_value()) reply = {.error = node::NoLeader()};
    executor_.PostAt(reply.error.ok() ? clock_.Now() : request.context.deadline,
                     [reply, then = std::move(done)]() mutable { then(reply); });
  };
  const auto refusal = [this] {
    world_.RunFor(std::chrono::seconds(25));
    return guard_.QuotaOf("ada").RefuseGrowth().value_or(node::Error()).message;
  };
  AddUser("ada", 10);
  EXPECT_THAT(refusal(), testing::HasSubstr("stores 50 bytes"));
  in_lower.reset();
  in_upper = 2;
  EXPECT_THAT(refusal(), testing::HasSubstr("stores 70 bytes"));
  in_lower = 0;
  EXPECT_THAT(refusal(), testing::HasSubstr("stores 20 bytes"));
}

TEST_F(StorageMeterTest, AnUnreadablePartOfASplitKeepsItsShareOfTheFigure) {
  const sharding::SlotRange lower{.last = sharding::Slot{sharding::kSlotCount / 4 - 1}};
  const sharding::SlotRange upper{.first = sharding::Slot{sharding::kSlotCount / 4}};
  std::optional<sharding::SlotRange> unreadable;
  node_.on_read = [&](const node::ReadRequest& request, node::ReadDone done) {
    const bool is_upper = std::get<kv::ScanPage>(request.read.operation).slots == upper;
    const sharding::SlotRange part = is_upper ? upper : lower;
    node::ReadReply reply{.result = {.slot_range = unreadable ? part : sharding::SlotRange()}};
    reply.result.count = reply.result.slot_range->size();
    if (unreadable == part) reply = {.error = node::NoLeader()};
    executor_.Post([reply, then = std::move(done)]() mutable { then(reply); });
  };
  node_.shards = {{{.slot_range = lower}, {}}, {{.slot_range = upper}, {}}};
  AddUser("ada", 1);
  for (const sharding::SlotRange& part : {lower, upper}) {
    unreadable.reset();
    world_.RunFor(std::chrono::seconds(5));
    unreadable = part;
    world_.RunFor(std::chrono::seconds(5));
    EXPECT_THAT(guard_.QuotaOf("ada").RefuseGrowth().value_or(node::Error()).message,
                testing::HasSubstr("stores 16384 bytes"));
  }
}

TEST_F(StorageMeterTest, UsersMayBeRemovedDuringARound) {
  AddUser("ada", 100);
  AddUser("bob", 100);
  world_.RunFor(std::chrono::milliseconds(50));
  guard_.Adopt(Policy::Of(StoredPolicy()));
  world_.RunFor(std::chrono::seconds(20));
  EXPECT_EQ(reads_["ada"] + reads_["bob"], 100);
}

}  // namespace
}  // namespace flotilla::server
