#include "node/placement/cluster_watch.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "base/status_macros.h"

namespace flotilla::node {

namespace {

using sharding::NodeDuty;
using sharding::NodeState;
using sharding::ReplicaRole;

// A restarted node replays its log, and would keep clients waiting if it led a shard meanwhile.
bool IsSettling(NodeId node, const ClusterReports& reports, Duration down_after) {
  const auto connected = reports.connected_since.find(node);
  return connected != reports.connected_since.end() &&
         reports.now < connected->second + 2 * down_after;
}

std::vector<sharding::NodeView> NodesOf(const ClusterReports& reports, Duration down_after) {
  std::vector<sharding::NodeView> nodes;
  for (const auto& [node, record] : reports.metadata.nodes()) {
    sharding::NodeView view{.node = node, .zone = record.zone, .weight = record.weight};
    view.host = record.host;
    if (const std::optional<Duration> downtime = DowntimeOf(node, reports, down_after)) {
      // A leaving node that is down counts as gone, so its replicas are replaced at once.
      if (record.duty == NodeDuty::kLeave) continue;
      view.state = NodeState::kDown;
      view.down_for = *downtime;
    } else if (record.duty != NodeDuty::kServe) {
      view.state = NodeState::kDraining;
    }
    view.settling = IsSettling(node, reports, down_after);
    const auto heard = reports.heard.find(node);
    view.disk_low = heard != reports.heard.end() && heard->second.report.disk_low;
    view.disk_slow =
        heard != reports.heard.end() && heard->second.report.disk == DiskCondition::kSlow;
    nodes.push_back(std::move(view));
  }
  return nodes;
}

sharding::ShardView ShardOf(const ShardReport& shard) {
  const sharding::ShardClaim& claim = shard.claim;
  sharding::ShardView view{.shard = claim.descriptor.shard,
                           .slot_range = claim.descriptor.slot_range,
                           .bytes = claim.counters.bytes,
                           .leader = claim.leader.node,
                           .divergent = shard.divergent};
  // A leader reports no size until its shard has deleted the other half of its last split.
  view.sweeping = claim.counters.bytes == 0 && claim.descriptor.version > 1;
  bool learners = false;
  for (const sharding::ReplicaPlace& place : claim.configuration.replicas) {
    learners |= place.role == ReplicaRole::kLearner;
    // A failed replica still counts: its own group replaces it on the same node.
    view.replicas.push_back({.node = place.node, .role = place.role});
  }
  // A change is pending if a new child has yet to report its members, if the configuration is
  // joint, or if there is a learner (part of a running change, or a leftover that will be adopted).
  if (claim.configuration.joint || learners || view.replicas.empty()) {
    view.pending = sharding::PendingChange{};
  }
  return view;
}

// Every member applies a split, so each of them needs the space.
std::vector<NodeId> NodesThatCopy(const sharding::Step& step, const ShardReport& shard) {
  std::vector<NodeId> nodes;
  if (std::holds_alternative<sharding::SplitShard>(step)) {
    for (const sharding::ReplicaPlace& place : shard.claim.configuration.replicas)
      nodes.push_back(place.node);
  } else if (const NodeId to = TargetOf(step); !to.is_none()) {
    nodes.push_back(to);
  }
  return nodes;
}

uint64_t RoomOn(NodeId node, const ClusterReports& reports, const CopyBytes& copies) {
  const auto heard = reports.heard.find(node);
  if (heard == reports.heard.end()) return UINT64_MAX;
  const uint64_t room = heard->second.report.room_bytes.value_or(UINT64_MAX);
  return copies.contains(node) ? room - std::min(room, copies.at(node)) : room;
}

// Keeps the planner from the steps that CheckRoom would refuse.
void RuleOutCopiesWithoutRoom(const ClusterReports& reports,
                              const std::map<ShardId, ShardReport>& shards,
                              sharding::ClusterView& view) {
  const CopyBytes copies = UnreportedCopies(reports, shards);
  std::multimap<uint64_t, NodeId> by_room;
  for (const sharding::NodeView& node : view.nodes) {
    if (node.state != NodeState::kDown)
      by_room.emplace(RoomOn(node.node, reports, copies), node.node);
  }
  auto planned = view.shards.begin();
  for (const auto& [id, shard] : shards) {
    for (const auto& [room, node] : by_room) {
      if (room >= shard.stored_bytes) break;
      if (shard.claim.configuration.On(node) != nullptr) {
        planned->kept_whole = true;
      } else {
        planned->avoided.push_back(node);
      }
    }
    ++planned;
  }
}

void CountAsDone(const sharding::Step& step, sharding::ShardView& view) {
  const NodeId to = TargetOf(step);
  const NodeId from = SourceOf(step);
  view.pending = sharding::PendingChange{.from = from, .to = to};
  view.splitting = std::holds_alternative<sharding::SplitShard>(step);
  // Count a leader at its destination, like a replica. Otherwise the planner would send a second
  // leader there and then move it back. A leader whose replica moves hands over to the new one.
  if (const auto* transfer = std::get_if<sharding::TransferLeader>(&step)) {
    view.leader = transfer->to;
  } else if (!from.is_none() && !to.is_none() && view.leader == from) {
    view.leader = to;
  }
  std::erase_if(view.replicas, [from](const auto& replica) { return replica.node == from; });
  if (to.is_none()) return;
  const auto there = std::find_if(view.replicas.begin(), view.replicas.end(),
                                  [to](const auto& replica) { return replica.node == to; });
  if (there == view.replicas.end()) {
    view.replicas.push_back({.node = to});
  } else {
    there->role = ReplicaRole::kVoter;
  }
}

}  // namespace

std::map<ShardId, ShardReport> ShardsIn(const ClusterReports& reports) {
  std::map<ShardId, ShardReport> shards;
  for (const auto& [shard, known] : reports.metadata.shards().shards()) {
    shards[shard].claim = known.claim;
  }
  for (const auto& [node, heard] : reports.heard) {
    for (const ShardReport& said : heard.report.shards) {
      const auto shard = shards.find(said.claim.descriptor.shard);
      // Accept only the current leader's report on the current descriptor.
      if (shard == shards.end() || said.claim.leader != shard->second.claim.leader) continue;
      if (said.claim.descriptor != shard->second.claim.descriptor) continue;
      shard->second.claim.counters = said.claim.counters;
      shard->second.caught_up = said.caught_up;
      shard->second.learners = said.learners;
      shard->second.load_sample = said.load_sample;
      shard->second.size_sample = said.size_sample;
      shard->second.stored_bytes = said.stored_bytes;
      shard->second.divergent = said.divergent;
    }
  }
  if (reports.directory_shard.has_value()) shards[kv::kMetadataShard] = *reports.directory_shard;
  return shards;
}

Duration SilenceOf(NodeId node, const ClusterReports& reports) {
  const auto heard = reports.heard.find(node);
  return reports.now - (heard == reports.heard.end() ? reports.leading_since : heard->second.at);
}

std::optional<Duration> DowntimeOf(NodeId node, const ClusterReports& reports,
                                   Duration down_after) {
  const auto heard = reports.heard.find(node);
  if (heard != reports.heard.end() && heard->second.hung_since.has_value()) {
    return reports.now - *heard->second.hung_since;
  }
  const Duration silence = SilenceOf(node, reports);
  return silence > down_after ? std::optional(silence) : std::nullopt;
}

// A copy that is partly written counts twice, which only delays the next one.
CopyBytes UnreportedCopies(const ClusterReports& reports,
                           const std::map<ShardId, ShardReport>& shards) {
  CopyBytes copies;
  for (const auto& [id, record] : reports.metadata.operations()) {
    const auto shard = shards.find(sharding::ShardOf(record.step));
    if (shard == shards.end()) continue;
    const bool has_succeeded = record.state == kv::OperationState::kSucceeded;
    const Duration ago = std::chrono::abs(reports.wall_now - record.ended);
    for (const NodeId node : NodesThatCopy(record.step, shard->second)) {
      if (!record.has_ended() || (has_succeeded && ago < SilenceOf(node, reports)))
        copies[node] += shard->second.stored_bytes;
    }
  }
  return copies;
}

void AddCopies(const sharding::Step& step, const ShardReport& shard, CopyBytes& copies) {
  for (const NodeId node : NodesThatCopy(step, shard)) copies[node] += shard.stored_bytes;
}

absl::Status CheckRoom(NodeId node, const ShardReport& shard, const ClusterReports& reports,
                       const CopyBytes& copies) {
  const uint64_t room = RoomOn(node, reports, copies);
  if (room >= shard.stored_bytes) return absl::OkStatus();
  return absl::FailedPreconditionError("node " + ToString(node) + " needs " +
                                       std::to_string(((shard.stored_bytes - room) >> 20) + 1) +
                                       " MiB more free disk space for a copy of the shard");
}

absl::Status CheckRoom(const sharding::Step& step, const ShardReport& shard,
                       const ClusterReports& reports, const CopyBytes& copies,
                       Duration down_after) {
  // A learner may have its copy already.
  if (shard.claim.configuration.On(TargetOf(step)) != nullptr) return absl::OkStatus();
  for (const NodeId node : NodesThatCopy(step, shard)) {
    if (DowntimeOf(node, reports, down_after).has_value()) continue;
    FLOTILLA_RETURN_IF_ERROR(CheckRoom(node, shard, reports, copies));
  }
  return absl::OkStatus();
}

sharding::ClusterView ViewOf(const ClusterReports& reports,
                             const std::map<ShardId, ShardReport>& shards,
                             const std::map<ShardId, StepUnderWay>& under_way, uint32_t replicas,
                             Duration down_after) {
  sharding::ClusterView view{
      .rules = {.replicas = replicas, .leader_zone = reports.metadata.settings().leader_zone},
      .nodes = NodesOf(reports, down_after),
      .shards = {}};
  for (const auto& [shard, report] : shards) {
    view.shards.push_back(ShardOf(report));
    std::vector<sharding::SlotSample>& samples = view.shards.back().samples;
    for (const sharding::Slot slot : report.size_sample) {
      if (report.claim.descriptor.slot_range.Contains(slot))
        samples.push_back({.slot = slot, .bytes = 1});
    }
    std::ranges::sort(samples, {}, &sharding::SlotSample::slot);
    if (shard == kv::kMetadataShard) view.shards.back().wanted = reports.metadata_replicas;
    const auto step = under_way.find(shard);
    if (step == under_way.end()) continue;
    if (step->second.cancelled.has_value()) {
      view.shards.back().pending = sharding::PendingChange{};  // being rolled back
    } else {
      CountAsDone(step->second.step, view.shards.back());
    }
  }
  RuleOutCopiesWithoutRoom(reports, shards, view);
  return view;
}

}  // namespace flotilla::node
