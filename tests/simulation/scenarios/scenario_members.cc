#include "tests/simulation/scenarios/scenario_members.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "tests/simulation/scenarios/scenario.h"
#include <gtest/gtest.h>

namespace flotilla::simulation {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr Duration kChangeLimit = seconds(60);

bool IsMember(const raft::Configuration& configuration, NodeIndex node) {
  const std::vector<raft::Member> members = configuration.AllMembers();
  return std::any_of(members.begin(), members.end(),
                     [node](const raft::Member& member) { return member.node == NodeOf(node); });
}

}  // namespace

void ScenarioMembers::Add(NodeIndex node) {
  Change({.add_learners = {NodeOf(node)}}, [this, node] {
    const auto leader = host_.LeaderOf(kShard);
    return leader.has_value() && IsMember(scenario_.Raft(*leader).configuration, node);
  });
}

void ScenarioMembers::Promote(NodeIndex node) {
  Change({.add_voters = {NodeOf(node)}}, [this, node] { return IsVoter(node); });
}

void ScenarioMembers::Join(NodeIndex node) {
  Add(node);
  Promote(node);
}

void ScenarioMembers::BecomeVoter(NodeIndex node) {
  const Duration end = scenario_.now() + kChangeLimit;
  while (!IsVoter(node) && scenario_.now() < end) {
    scenario_.RunFor(milliseconds(50));
    const std::optional<NodeIndex> leader = host_.LeaderOf(kShard);
    if (!leader.has_value()) continue;
    if (IsMember(scenario_.Raft(*leader).configuration, node)) {
      TryChange(*leader, {.add_voters = {NodeOf(node)}});
    } else {
      TryChange(*leader, {.add_learners = {NodeOf(node)}});
    }
  }
  EXPECT_TRUE(IsVoter(node)) << "node " << node;
}

void ScenarioMembers::Remove(NodeIndex node) {
  Change({.remove = {NodeOf(node)}}, [this, node] {
    const auto leader = host_.LeaderOf(kShard);
    if (!leader.has_value()) return false;
    const raft::RaftStatus raft = scenario_.Raft(*leader);
    return raft.configuration_committed && !IsMember(raft.configuration, node);
  });
}

void ScenarioMembers::Transfer(NodeIndex target) {
  EXPECT_TRUE(scenario_.Await(
      [this, target] {
        const std::optional<NodeIndex> leader = host_.LeaderOf(kShard);
        if (leader == target) return true;
        if (leader.has_value() && scenario_.Raft(*leader).transfer_target == raft::Member()) {
          host_.node(*leader)->TransferLeadership(kShard, NodeOf(target), [](const auto&) {});
        }
        return false;
      },
      seconds(30)))
      << "node " << target << " does not become leader";
}

std::optional<absl::Status> ScenarioMembers::TryChange(NodeIndex at,
                                                       const raft::ConfigurationChange& change,
                                                       Duration limit) {
  const auto answer = std::make_shared<std::optional<absl::Status>>();
  host_.machine(at).executor().Post([this, at, change, answer] {
    host_.node(at)->ChangeMembership(
        kShard, change, [answer](absl::Status status) { *answer = std::move(status); });
  });
  scenario_.RunUntil([&answer] { return answer->has_value(); }, limit);
  return *answer;
}

bool ScenarioMembers::IsVoter(NodeIndex node) const {
  const std::optional<NodeIndex> leader = host_.LeaderOf(kShard);
  if (!leader.has_value()) return false;
  const raft::RaftStatus raft = scenario_.Raft(*leader);
  const auto& voters = raft.configuration.voters;
  return raft.configuration_committed && !raft.configuration.IsJoint() &&
         std::any_of(voters.begin(), voters.end(),
                     [node](const raft::Member& voter) { return voter.node == NodeOf(node); });
}

void ScenarioMembers::Change(const raft::ConfigurationChange& change,
                             const std::function<bool()>& is_done) {
  absl::Status last = absl::UnknownError("nobody was asked");
  const Duration end = scenario_.now() + kChangeLimit;
  while (scenario_.now() < end) {
    const std::optional<NodeIndex> leader = host_.LeaderOf(kShard);
    if (leader.has_value()) {
      last = TryChange(*leader, change).value_or(absl::DeadlineExceededError("no answer"));
      // A change that was answered with an error may still have happened.
      if (last.ok() || is_done()) return;
    }
    scenario_.RunFor(milliseconds(50));
  }
  ADD_FAILURE() << "the members do not change: " << last;
}

}  // namespace flotilla::simulation
