// ClusterAdmin's requests to the metadata shard: drain nodes, list and cancel operations, show
// plans, change settings. The balancer does the rest.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/limit.h"
#include "client/admin/cluster_admin.h"

namespace flotilla::client {

namespace {

// A node must stay empty this long: a step planned before its duty changed may still give it a
// replica.
constexpr Duration kEmptyForGood = std::chrono::seconds(1);

// A node may never be listed, for example if it was removed and still runs.
FLOTILLA_LIMIT(Duration, kListingTimeout, 5s, 1s);

std::string NodeName(uint64_t node) { return "node " + std::to_string(node); }

uint64_t HeldBy(const ClusterNode& node) {
  return node.replicas + (node.directory_role.empty() ? 0 : 1);
}

// A new node serves before the metadata shard lists it, so callers may already name it or its zone.
bool HasUnlistedNode(const ClusterStatus& cluster) {
  return std::ranges::any_of(cluster.members(),
                             [](const ClusterNode& node) { return node.duty.empty(); });
}

// Any node that answers can say who leads.
uint64_t WhomToAsk(const ClusterStatus& cluster) {
  const uint64_t leader = cluster.directory().leader_node_id;
  uint64_t any = 0;
  for (const NodeStatus& node : cluster.nodes) {
    if (!node.status.ok()) continue;
    if (node.node_id == leader) return leader;
    any = node.node_id;
  }
  return any;
}

// The text changes whenever a step makes progress.
std::string Describe(const std::vector<StepUnderWay>& steps) {
  std::string text;
  for (const StepUnderWay& step : steps) {
    text += step.what + " " + std::to_string(step.progress.bytes_done) + " " +
            std::to_string(step.progress.entries_behind) + "; ";
  }
  return text;
}

std::string LeftOn(uint64_t node, uint64_t held) {
  return std::to_string(held) + (held == 1 ? " replica" : " replicas") + " left on " +
         NodeName(node);
}

}  // namespace

std::optional<ClusterNode> FindMember(const ClusterStatus& cluster, uint64_t node) {
  for (ClusterNode& known : cluster.members()) {
    if (known.node_id == node) return std::move(known);
  }
  return std::nullopt;
}

AdminReply ClusterAdmin::AskMetadata(const LeaderRpc& call) {
  StallTimer timer = NewStallTimer();
  std::string under_way;
  std::optional<MonoTime> listed_by;
  while (true) {
    const ClusterStatus cluster = channel_->Describe();
    // A running operation may block the request, so its progress renews the timeout.
    std::string now = Describe(cluster.directory().steps);
    if (now != under_way) Renew(timer);
    under_way = std::move(now);
    AdminReply reply = CallLeader(cluster, WhomToAsk(cluster), call);
    if (reply.status.code() == StatusCode::kNotFound && HasUnlistedNode(cluster)) {
      if (!listed_by.has_value()) listed_by = channel_->Now() + kListingTimeout;
      if (channel_->Now() >= *listed_by) return reply;
    } else if (reply.status.ok() || !IsTransient(reply.status)) {
      return reply;
    }
    timer.last_error = reply.status;
    reply.status = WaitBeforePoll(
        timer, 0, "waiting for the metadata shard's leader: " + reply.status.message());
    if (!reply.status.ok()) return reply;
  }
}

Status ClusterAdmin::ChangeDuty(const DutyRequest& order) {
  return AskMetadata([&](const NodeAddress& to) { return channel_->SetNodeDuty(to, order); })
      .status;
}

StatusOr<std::vector<ClusterOperation>> ClusterAdmin::ListOperations() {
  AdminReply reply =
      AskMetadata([&](const NodeAddress& to) { return channel_->ListOperations(to); });
  if (!reply.status.ok()) return reply.status;
  return std::move(reply.operations);
}

Status ClusterAdmin::CancelOperation(uint64_t operation) {
  return AskMetadata(
             [&](const NodeAddress& to) { return channel_->CancelOperation(to, operation); })
      .status;
}

StatusOr<ClusterPlan> ClusterAdmin::PlanChanges(const std::vector<NodeDutyChange>& changes) {
  AdminReply reply =
      AskMetadata([&](const NodeAddress& to) { return channel_->PlanChanges(to, changes); });
  if (!reply.status.ok()) return reply.status;
  return std::move(reply.plan);
}

StatusOr<ClusterSettings> ClusterAdmin::GetSettings() {
  AdminReply reply = AskMetadata([&](const NodeAddress& to) { return channel_->GetSettings(to); });
  if (!reply.status.ok()) return reply.status;
  return std::move(reply.settings);
}

StatusOr<ClusterSettings> ClusterAdmin::UpdateSettings(const ClusterSettings& changed) {
  AdminReply reply =
      AskMetadata([&](const NodeAddress& to) { return channel_->UpdateSettings(to, changed); });
  if (!reply.status.ok()) return reply.status;
  return std::move(reply.settings);
}

Status ClusterAdmin::AwaitEmptyNode(uint64_t node) {
  StallTimer timer = NewStallTimer();
  std::optional<uint64_t> fewest;
  std::optional<MonoTime> empty_since;
  while (true) {
    const ClusterStatus cluster = channel_->Describe();
    for (const NodeStatus& asked : cluster.nodes) {
      if (asked.status.reason() == reason::kForked) return asked.status;
    }
    const std::optional<ClusterNode> now = FindMember(cluster, node);
    const bool knows = cluster.directory().from_leader && cluster.knows_all_shards();
    std::string what = "some shards are on nodes that do not answer";
    if (!knows) {
      empty_since.reset();
    } else if (!now.has_value() || now->duty.empty()) {
      return Status();
    } else if (now->duty == "serve") {
      return Status(StatusCode::kFailedPrecondition, NodeName(node) + " is not being drained");
    } else if (const uint64_t held = HeldBy(*now); held > 0) {
      empty_since.reset();
      what = LeftOn(node, held);
      const bool moving = !cluster.directory().steps.empty();
      if (moving || held < fewest.value_or(held)) Renew(timer);
      fewest = std::min(held, fewest.value_or(held));
    } else {
      if (!empty_since.has_value()) empty_since = channel_->Now();
      if (channel_->Now() - *empty_since >= kEmptyForGood) return Status();
      what = LeftOn(node, 0);
    }
    if (WaitBeforePoll(timer, 0, what).ok()) continue;
    return Status(StatusCode::kDeadlineExceeded,
                  "gave up: " + what +
                      (fewest.has_value() ? ", and nothing is moving: either no other node can "
                                            "take a replica (check their disk space), or the "
                                            "nodes run with --balance=false"
                                          : ""));
  }
}

}  // namespace flotilla::client
