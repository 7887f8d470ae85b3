// What a replica says of itself: to operators, and as a leader to the metadata shard.
#include <algorithm>
#include <map>
#include <utility>

#include "base/status_macros.h"
#include "kv/cluster_version.h"
#include "node/replica/replica.h"

namespace flotilla::node {

namespace {

using sharding::ReplicaRole;

sharding::ConfigurationClaim ClaimOf(const raft::Configuration& configuration, LogIndex index) {
  // Each node has one place. While a replica replaces another on the same node, the newer counts.
  std::map<NodeId, sharding::ReplicaPlace> places;
  const auto place = [&](const std::vector<raft::Member>& members, ReplicaRole role) {
    for (const raft::Member& member : members) {
      sharding::ReplicaPlace& known = places[member.node];
      if (member.replica > known.replica) known = {member.node, member.replica, role};
    }
  };
  place(configuration.voters, ReplicaRole::kVoter);
  place(configuration.voters_outgoing, ReplicaRole::kVoter);
  place(configuration.learners, ReplicaRole::kLearner);
  sharding::ConfigurationClaim claim{
      .index = index, .joint = configuration.IsJoint(), .replicas = {}};
  for (const auto& [node, replica] : places) claim.replicas.push_back(replica);
  return claim;
}

LearnerProgress ProgressOfLearner(const SnapshotSender& sender, const raft::RaftStatus& status,
                                  const raft::Member& learner) {
  LearnerProgress progress = sender.ProgressTo(learner);
  progress.node = learner.node;
  progress.entries_behind = status.last_index.value();
  for (const raft::PeerProgress& peer : status.peers) {
    if (peer.member == learner) progress.entries_behind = status.last_index - peer.match;
  }
  return progress;
}

}  // namespace

ReplicaStatus Replica::Status() const {
  ReplicaStatus status;
  status.shard = shared_.shard;
  const sharding::ShardDescriptor& descriptor = shared_.applied.descriptor;
  // A replica learns its descriptor with its first snapshot.
  status.shard_version = descriptor.shard.is_none() ? 0 : descriptor.version;
  status.slot_range = descriptor.slot_range;
  status.raft = shared_.core.Status();
  status.is_behind = requests_.reads().IsBehind();
  status.engine_durable = trimmer_.durable().index;
  status.engine_bytes = shared_.engine_stats.bytes;
  status.compaction_debt_bytes = shared_.engine_stats.compaction_debt_bytes;
  status.pending_writes = requests_.pending_writes();
  status.pending_reads = requests_.pending_reads();
  status.requests_per_second = requests_.per_second();
  status.failed = HasFailed();
  status.still_votes = shared_.IsDamaged() && !shared_.phase.has_failed();
  // A leader without state serves nobody, so operators and clients must not take it for one.
  if (shared_.IsDamaged()) {
    status.raft.role = raft::Role::kFollower;
    status.raft.leader = {};
    status.raft.peers.clear();
  }
  status.divergent = scrubber_.ReportsDivergence();
  status.contradicted_by = history_check_.contradicted_by();
  status.failure = std::string(StdView(failure().message()));
  status.leases = shared_.applied.expiry.leases;
  status.lease_lock_waiters = requests_.lease_locks().CountWaiters();
  status.watched_ranges = shared_.applied.history.ranges;
  status.history_bytes = shared_.applied.history.bytes;
  status.txn_locks = shared_.applied.txns.parts.size();
  status.txn_records = shared_.applied.txns.records.size();
  status.oldest_txn = requests_.transactions().OldestAge();
  status.lock_waiters = requests_.transactions().waiters().size();
  status.is_held = shared_.applied.txns.hold != nullptr;
  status.pinned_views = shared_.applier.views().size();
  status.restoring = shared_.applied.restore.running;
  if (!shared_.applied.restore.running) status.restored_from = shared_.applied.restore.source;
  return status;
}

std::vector<ShardReport> Replica::Report() const {
  if (!IsLeader() || !shared_.applier.has_state()) return {};
  const raft::RaftStatus status = shared_.core.Status();
  ShardReport report;
  report.claim.descriptor = shared_.applied.descriptor;
  // A new leader may have yet to apply a split or a change of members. Without a configuration, its
  // claim never overrules the shard map (node/placement/map_corrector.h).
  if (shared_.applied.term == status.term) {
    report.claim.configuration =
        ClaimOf(shared_.applied.configuration, shared_.applied.configuration_index);
  }
  report.claim.leader = {.term = status.term, .node = shared_.self.node};
  report.claim.counters.bytes = trimmer_.ShardBytes();
  LoadReading load = requests_.LoadAsLeader();
  report.claim.counters.load = load.per_second;
  report.claim.counters.report = load.window;
  report.load_sample = std::move(load.sample);
  if (context_.node.cluster_version >= kv::kVersionWithGrowingShards)
    report.size_sample = trimmer_.SizeSample();
  report.stored_bytes = shared_.engine_stats.bytes;
  report.divergent = scrubber_.ReportsDivergence() &&
                     shared_.context.node.cluster_version >= kv::kVersionWithCopyHistory;
  for (const raft::Member& voter : status.configuration.voters) {
    if (membership_.KeepsUp(status, voter)) report.caught_up.push_back(voter.node);
  }
  for (const raft::Member& learner : status.configuration.learners) {
    if (membership_.KeepsUp(status, learner)) report.caught_up.push_back(learner.node);
    report.learners.push_back(ProgressOfLearner(sender_, status, learner));
  }
  std::vector<ShardReport> reports{std::move(report)};
  // A child may have no leader yet; its slots change hands now.
  if (shared_.applied.last_split.has_value()) {
    ShardReport child;
    child.claim.descriptor = shared_.applied.last_split->child;
    reports.push_back(std::move(child));
  }
  return reports;
}

}  // namespace flotilla::node
