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
// The term of a named leader may have been lost, so that the map never reaches it.
FLOTILLA_LIMIT(Duration, kNamedLeaderLasts, 10s, 2s);
// A late reply, or that of a deposed leader, differs from the copy of the map only for a moment.
FLOTILLA_LIMIT(Duration, kDifferenceUntilReload, 3s, 2s);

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
  named_leaders_[shard] = {.node = leader, .after = known->claim.leader.term, .at = clock_.Now()};
}

NodeId MetadataReporter::LeaderOf(const sharding::MappedShard& shard) const {
  const auto named = named_leaders_.find(shard.claim.descriptor.shard);
  return named != named_leaders_.end() ? named->second.node : shard.claim.leader.node;
}

// If the metadata shard has given up a part of its history, the versions of the two maps say
// nothing about each other (decision 55).
absl::Status MetadataReporter::UpdateMap(const MetadataUpdate::News& news) {
  if (news.shards.version > map_.version()) {
    map_digest_.reset();
    return map_.Apply(news.shards);
  }
  if (news.map_digest == 0) return absl::OkStatus();
  if (!map_digest_.has_value()) map_digest_ = MapDigest(map_);
  if (map_digest_ == news.map_digest) {
    map_differs_since_.reset();
    return absl::OkStatus();
  }
  if (!map_differs_since_.has_value()) map_differs_since_ = clock_.Now();
  if (clock_.Now() - *map_differs_since_ < kDifferenceUntilReload) return absl::OkStatus();
  return absl::DataLossError("this node's copy of the shard map differs from the leader's");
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
  const absl::Status applied = UpdateMap(*update.news);
  if (!applied.ok() && !absl::IsFailedPrecondition(applied)) {
    logger_.Error("directory_update_refused",
                  {{"leader", update.leader}, {"error", std::string(StdView(applied.message()))}});
    // The reply to the next report brings the whole map.
    map_ = {};
    map_digest_.reset();
    map_differs_since_.reset();
    sent_at_ = MonoTime();
  }
  settings_ = update.news->settings;
  if (!update.news->nodes.empty()) {
    nodes_.clear();
    for (const sharding::NodeRecord& node : update.news->nodes) nodes_.emplace(node.node, node);
    nodes_digest_ = NodesDigest(nodes_);
  }
  std::erase_if(named_leaders_, [this](const auto& named) {
    const sharding::MappedShard* const shard = map_.FindShard(named.first);
    return shard == nullptr || shard->claim.leader.term != named.second.after ||
           clock_.Now() - named.second.at > kNamedLeaderLasts;
  });
}

}  // namespace flotilla::node
