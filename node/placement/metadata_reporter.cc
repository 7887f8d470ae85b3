#include "node/placement/metadata_reporter.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/limit.h"
#include "base/status_macros.h"

namespace flotilla::node {

namespace {

// Collecting a report costs a little for every shard that is led here.
FLOTILLA_LIMIT(Duration, kReportCheckInterval, 100ms, 10ms);
FLOTILLA_LIMIT(Duration, kReportInterval, 1s, 200ms);
// Every report gets a reply. After this timeout the reporter looks for the leader again.
FLOTILLA_LIMIT(Duration, kPatience, 500ms, 200ms);
// The search for the leader sends whole reports, which are large, so the fan-out is limited.
FLOTILLA_LIMIT(size_t, kAskedAtOnce, 3, 1);

// Whether a change must be reported at once. Counters and learners' progress change all the time,
// and can wait.
bool IsNews(MetadataReport now, MetadataReport before) {
  for (MetadataReport* report : {&now, &before}) {
    report->map_version = 0;
    report->nodes_digest = 0;
    report->room_bytes.reset();
    for (ShardReport& shard : report->shards) {
      shard.claim.counters = {};
      shard.stored_bytes = 0;
      shard.learners.clear();
      shard.load_sample = {};
    }
  }
  return now != before;
}

}  // namespace

std::vector<NodeId> MetadataReporter::ChooseTargets(NodeId leader, std::span<const NodeId> others) {
  if (!leader.is_none()) leader_ = leader;
  if (!leader_.is_none()) return {leader_};
  std::vector<NodeId> targets;
  while (targets.size() < std::min(kAskedAtOnce, others.size())) {
    targets.push_back(others[next_other_++ % others.size()]);
  }
  return targets;
}

void MetadataReporter::Tick(NodeId leader, std::span<const NodeId> others,
                            absl::FunctionRef<MetadataReport()> make_report) {
  const MonoTime now = clock_.Now();
  if (now < looked_at_ + kReportCheckInterval) return;
  looked_at_ = now;
  if (unanswered_since_.has_value() && now - *unanswered_since_ > kPatience) leader_ = NodeId();
  MetadataReport report = make_report();
  const bool due = leader_.is_none() || now >= sent_at_ + kReportInterval;
  const bool moved = !leader.is_none() && leader != leader_;
  if (!due && !moved && last_.has_value() && !IsNews(report, *last_)) return;
  const std::vector<NodeId> targets = ChooseTargets(leader, others);
  if (targets.empty()) return;
  sent_at_ = now;
  if (!unanswered_since_.has_value()) unanswered_since_ = now;
  report.map_version = map_.version();
  last_ = report;
  for (const NodeId target : targets) send_(target, report);
}

void MetadataReporter::OnPeerLost(NodeId node) {
  if (leader_ == node) leader_ = NodeId();
}

void MetadataReporter::OnLeaderNamed(ShardId shard, NodeId leader) {
  const sharding::MappedShard* const known = map_.FindShard(shard);
  if (known == nullptr || leader.is_none()) return;
  named_leaders_[shard] = {.node = leader, .after = known->claim.leader.term};
}

NodeId MetadataReporter::LeaderOf(const sharding::MappedShard& shard) const {
  const auto named = named_leaders_.find(shard.claim.descriptor.shard);
  const bool is_later =
      named != named_leaders_.end() && shard.claim.leader.term <= named->second.after;
  return is_later ? named->second.node : shard.claim.leader.node;
}

void MetadataReporter::OnUpdate(const MetadataUpdate& update) {
  // Ignore an update that lacks a leader or merely points back at this node, which knows better.
  if (update.leader.is_none() || (update.leader == self_ && !update.news.has_value())) return;
  // A second-hand mention of the same leader does not reset its timeout.
  if (update.news.has_value() || update.leader != leader_) unanswered_since_.reset();
  // The new leader has yet to hear from this node, so report at once.
  if (update.leader != leader_ && !update.news.has_value()) sent_at_ = MonoTime();
  leader_ = update.leader;
  if (!update.news.has_value()) return;
  // If the copy is too old for the delta, the next report requests one for its version.
  const absl::Status applied = map_.Apply(update.news->shards);
  if (!applied.ok() && !absl::IsFailedPrecondition(applied)) {
    logger_.Error("directory_update_refused",
                  {{"leader", update.leader}, {"error", std::string(StdView(applied.message()))}});
    map_ = {};  // the whole map comes with the next update
  }
  settings_ = update.news->settings;
  if (!update.news->nodes.empty()) {
    nodes_.clear();
    for (const sharding::NodeRecord& node : update.news->nodes) nodes_.emplace(node.node, node);
    nodes_digest_ = NodesDigest(nodes_);
  }
  std::erase_if(named_leaders_, [this](const auto& named) {
    const sharding::MappedShard* const shard = map_.FindShard(named.first);
    return shard == nullptr || shard->claim.leader.term > named.second.after;
  });
}

}  // namespace flotilla::node
