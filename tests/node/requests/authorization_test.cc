#include <array>

#include "tests/node/node_rig.h"
#include <gtest/gtest.h>

namespace flotilla::node {

namespace {

struct OneKeyOnly : Authorizer {
  absl::Status Authorize(std::string_view, Action, const KeyRange& range) override {
    return range.from == "own" ? absl::OkStatus() : absl::PermissionDeniedError("no");
  }
  bool AllowsAllKeys(std::string_view) override { return !is_strict; }

  bool is_strict = false;
};

TEST(Authorization, TheLeaderChecksWhatAnotherNodeHasLetThrough) {
  std::array<OneKeyOnly, 4> rules;
  NodeRig rig(1);
  for (uint64_t id = 1; id <= 3; ++id) rig.SetAuthorizer(id, rules[id]);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  rules[rig.LeaderOf()].is_strict = true;
  const uint64_t follower = rig.LeaderOf() % 3 + 1;
  ASSERT_TRUE(rig.RunUntil([&] { return rig.node(follower)->Ready(); }));
  EXPECT_TRUE(rig.Put(follower, "own", "v").error.ok());
  EXPECT_EQ(rig.Put(follower, "foreign", "v").error.reason, Reason::kPermissionDenied);
  EXPECT_EQ(rig.Get(follower, "foreign"), std::nullopt);
}

}  // namespace

}  // namespace flotilla::node
