// Derives from the nodes' reports whether a cluster is healthy and how many failures it tolerates.
#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/decimal.h"
#include "flotilla/cluster_status.h"
#include "health/faulty_links.h"
#include "health/node_problems.h"
#include "sharding/replica_count.h"

namespace flotilla {
inline namespace client_v1 {

namespace {

// A follower of a busy shard is always some entries behind.
constexpr uint64_t kLagEntriesMax = 1000;
// A disk is nearly full with less than this share left above --min-free-space. The alert
// FlotillaDiskNearlyFull uses the same figure.
constexpr uint64_t kNearlyFullPercent = 10;
// A transaction takes milliseconds, and a few seconds if its coordinator dies. The alert
// FlotillaTransactionStuck uses the same figure.
constexpr uint64_t kLongTxnSeconds = 10;

std::string NameOf(uint64_t node) { return "node " + std::to_string(node); }

// "shard 1", "shards 1, 2, 3", or "16 shards" if there are too many to name.
std::string ListInWords(const std::string& noun, const std::vector<uint64_t>& ids) {
  constexpr size_t kNamedMax = 8;
  if (ids.size() > kNamedMax) return CountOf(ids.size(), noun);
  std::string text = ids.size() == 1 ? noun : noun + "s";
  for (size_t i = 0; i < ids.size(); ++i) text += (i == 0 ? " " : ", ") + std::to_string(ids[i]);
  return text;
}

std::string ShardsInWords(std::vector<uint64_t> shards) {
  if (std::erase(shards, uint64_t{0}) == 0) return ListInWords("shard", shards);
  return (shards.empty() ? "" : ListInWords("shard", shards) + " and ") + "the metadata shard";
}

// Causes come before their effects: dead nodes, then other problems of nodes, then the rest.
int RankOf(const HealthProblem& problem) {
  if (problem.kind == "link_stalled") return -1;  // it makes a node look dead
  if (problem.kind == "node_down" || problem.kind == "node_unreachable") return 0;
  return problem.node_id != 0 && problem.shards.empty() ? 1 : 2;
}

bool IsVoter(const ShardReplica& replica) { return replica.role != "learner"; }

bool IsLive(const ClusterNode& node) { return node.state != "down"; }

// Collects problems. A fault that many shards share counts as one problem.
class HealthCheck {
 public:
  explicit HealthCheck(const ClusterStatus& cluster)
      : cluster_(cluster), metadata_(cluster.directory()) {
    for (ClusterNode& node : cluster.members()) nodes_[node.node_id] = std::move(node);
    for (const NodeStatus& node : cluster.nodes) {
      if (node.status.ok()) answers_[node.node_id] = &node;
      recovered_ |= node.recovered;
    }
  }

  ClusterHealth Run() {
    if (answers_.empty()) {
      AddSilence();
      return Finish();
    }
    if (AwaitsBootstrap()) return ReportBootstrap();
    ExamineMetadata();
    std::vector<ShardStatus> shards = cluster_.shards();
    ExamineSlots();
    if (auto directory = cluster_.directory_shard(); directory.has_value()) {
      shards.push_back(*std::move(directory));
    }
    for (const ShardStatus& shard : shards) ExamineShard(shard);
    for (const auto& [node_id, node] : nodes_) ExamineNode(node);
    ExamineLinks();
    ExamineRefusals(shards);
    ExamineTransactions();
    ExamineReplicaCount();
    return Finish();
  }

 private:
  struct Finding {
    std::string kind;
    uint64_t node_id = 0;
    std::string text;
    auto operator<=>(const Finding&) const = default;
  };

  void Add(std::string kind, uint64_t node_id, std::string text) {
    health_.problems.push_back({std::move(kind), std::move(text), {}, node_id});
  }
  void Warn(std::string kind, uint64_t node_id, std::string text) {
    health_.warnings.push_back({std::move(kind), std::move(text), {}, node_id});
  }
  void AddOfShard(uint64_t shard, std::string kind, uint64_t node_id, std::string text) {
    std::vector<uint64_t>& shards = of_shards_[{std::move(kind), node_id, std::move(text)}];
    if (std::ranges::count(shards, shard) == 0) shards.push_back(shard);
  }

  void AddSilence() {
    unavailable_ = true;
    if (cluster_.nodes.empty()) return Add("no_answer", 0, "no node is known");
    Add("no_answer", 0, "no node answers: " + cluster_.nodes.front().status.message());
  }

  bool AwaitsBootstrap() const {
    return std::ranges::all_of(answers_, [](const auto& answer) {
      return answer.second->phase == "joining" && answer.second->cluster_id == 0;
    });
  }

  // The kinds are those of missing shards, which programs know. The usual texts would suggest that
  // data is lost. A new node cannot tell whether the cluster that it is to join exists already.
  ClusterHealth ReportBootstrap() {
    unavailable_ = true;
    for (const auto& [node_id, node] : nodes_) ExamineNode(node);
    Add("directory_unknown", 0,
        "if these nodes are joining an existing cluster, add one of its members to --endpoints");
    ClusterHealth health = Finish();
    health.problems.insert(health.problems.begin(),
                           {"slots_unknown",
                            "the cluster is not bootstrapped yet; it waits until all initial nodes "
                            "are running with the same --join and reach each other",
                            {},
                            0});
    return health;
  }

  void ExamineMetadata() {
    if (metadata_.from_leader) return;
    Add("directory_unknown", 0,
        "the leader of the metadata shard does not answer, so moves and repairs are on hold");
    if (!cluster_.directory_shard().has_value()) Tolerate(0);
  }

  void ExamineSlots() {
    if (cluster_.knows_all_shards()) return;
    unavailable_ = true;
    Add("slots_unknown", 0, "some slots have no readable replica on any node that answers");
  }

  const NodeStatus* AnswerOf(uint64_t node) const {
    const auto answer = answers_.find(node);
    return answer == answers_.end() ? nullptr : answer->second;
  }

  // A new leader may not have heard from a member yet, but soon will if the member follows it.
  bool FollowsLeader(uint64_t node, const ShardStatus& shard) const {
    const NodeStatus* const answer = AnswerOf(node);
    if (answer == nullptr || shard.leader_node_id == 0) return false;
    const auto follows = [&](const ReplicaStatus& replica) {
      return replica.failure.empty() && replica.leader_node_id == shard.leader_node_id;
    };
    if (shard.shard_id == 0) {
      const auto& replica = answer->directory.replica;
      return replica.has_value() && follows(*replica);
    }
    const auto& replicas = answer->replicas;
    return std::any_of(replicas.begin(), replicas.end(), [&](const ReplicaStatus& replica) {
      return replica.shard_id == shard.shard_id && follows(replica);
    });
  }

  bool IsLiveVoter(const ShardReplica& replica, const ShardStatus& shard) const {
    const auto node = nodes_.find(replica.node_id);
    if (node != nodes_.end() && !IsLive(node->second)) return false;
    const NodeStatus* const answer = AnswerOf(replica.node_id);
    if (answer != nullptr && answer->disk_hung) return false;
    if (links_.Separates(replica.node_id, shard.leader_node_id)) return false;
    if (replica.state == "failed") return false;
    return replica.state != "silent" || FollowsLeader(replica.node_id, shard);
  }

  // A damaged replica goes on voting while it is repaired, and then answers its leader. It cannot
  // trim its log, so a full disk ends that.
  bool VotesDuringRepair(const ShardReplica& replica, const ShardStatus& shard) const {
    const NodeStatus* const leader = AnswerOf(shard.leader_node_id);
    if (replica.state != "failed" || leader == nullptr || RefusesWrites(replica.node_id))
      return false;
    for (const ReplicaStatus& led : health::AllReplicasOf(*leader)) {
      if (led.shard_id != shard.shard_id) continue;
      const auto member = std::ranges::find(led.members, replica.node_id, &MemberProgress::node_id);
      return member != led.members.end() && member->active;
    }
    return false;
  }

  bool RefusesWrites(uint64_t node) const {
    const NodeStatus* const answer = AnswerOf(node);
    return answer != nullptr && (answer->disk_full || !answer->disk_write_error.empty());
  }

  // The answer is uncertain, because part of the snapshot may be on the disk already.
  bool MayLackRoomFor(const ShardStatus& shard, uint64_t node) const {
    const NodeStatus* const answer = AnswerOf(node);
    return answer != nullptr && answer->resources.has_value() &&
           answer->resources->disk_free_bytes < shard.bytes;
  }

  void ExamineShard(const ShardStatus& shard) {
    uint64_t voters = 0;
    uint64_t live = 0;
    uint64_t in_repair = 0;
    uint64_t in_snapshot = 0;
    // A voter that waits for a snapshot cannot stand in for another yet. One on a full disk refuses
    // snapshots, so it may never be able to.
    std::set<uint64_t> able;
    for (const ShardReplica& replica : shard.replicas) {
      if (!IsVoter(replica)) continue;
      ++voters;
      if (IsLiveVoter(replica, shard)) {
        ++live;
        if (replica.state == "snapshot") {
          ++in_snapshot;
        } else if (!RefusesWrites(replica.node_id)) {
          able.insert(replica.node_id);
        }
      }
      if (VotesDuringRepair(replica, shard)) ++in_repair;
      ExamineVoter(replica, shard);
    }
    const uint64_t majority = voters / 2 + 1;
    const bool has_majority = live + in_repair >= majority;
    // The node that fails next may be the relay between two others.
    const uint64_t reliable = links_.CountLinked(able);
    Tolerate(reliable >= majority ? reliable - majority : 0);
    // A cluster keeps serving while its metadata shard is down.
    const bool serves = live - in_snapshot + in_repair >= majority && shard.leader_node_id != 0;
    if (!serves && shard.shard_id != 0) unavailable_ = true;
    remedies_[shard.shard_id] = RemedyForFailure(shard, has_majority);
    const uint64_t wanted = WantedVoters(shard);
    if (voters > 0 && voters < wanted) under_replicated_.push_back(shard.shard_id);
    const std::string of_voters = std::to_string(live) + " of " + CountOf(voters, "voter") + " up";
    if (voters == 0) {
      AddOfShard(shard.shard_id, "shard_without_quorum", 0,
                 "no majority, and no replica that answers knows the voters");
    } else if (!has_majority) {
      AddOfShard(shard.shard_id, "shard_without_quorum", 0, "no majority, " + of_voters);
    } else if (shard.leader_node_id == 0) {
      AddOfShard(shard.shard_id, "shard_without_leader", 0, "no leader answers, " + of_voters);
    } else if (live < voters) {
      AddOfShard(shard.shard_id, "shard_short_of_voters", 0, of_voters);
    } else if (voters < wanted) {
      AddOfShard(shard.shard_id, "shard_short_of_voters", 0,
                 CountOf(voters, "voter") + " instead of " + std::to_string(wanted));
    }
  }

  void ExamineVoter(const ShardReplica& replica, const ShardStatus& shard) {
    const std::string on = " on " + NameOf(replica.node_id);
    const bool live = IsLiveVoter(replica, shard);
    if (live && replica.state == "snapshot") {
      AddOfShard(shard.shard_id, "replica_lagging", replica.node_id,
                 "the replica" + on +
                     (MayLackRoomFor(shard, replica.node_id)
                          ? " needs a snapshot that may not fit on its disk; free some space there"
                          : " is receiving a snapshot"));
    } else if (live && replica.lag.value_or(0) > kLagEntriesMax) {
      AddOfShard(shard.shard_id, "replica_lagging", replica.node_id,
                 "the replica" + on + " is more than " + std::to_string(kLagEntriesMax) +
                     " entries behind");
    }
  }

  // A recovery stops the cluster and may lose writes, so it comes after the nodes that may return.
  const char* RemedyForFailure(const ShardStatus& shard, bool has_majority) const {
    if (has_majority) {
      return "check that node's disk; the replica is reopened or repaired automatically, if the "
             "disk has room for another copy of the shard";
    }
    const auto is_away = [this](const auto& node) { return AnswerOf(node.first) == nullptr; };
    const auto is_member = [&shard](const auto& node) {
      return shard.replicas.empty() ||
             std::ranges::count(shard.replicas, node.first, &ShardReplica::node_id) > 0;
    };
    if (std::ranges::any_of(nodes_,
                            [&](const auto& node) { return is_away(node) && is_member(node); })) {
      return "check that node's disk, and bring back the nodes that are down; if they are lost, "
             "see flotilla debug recover in docs/disaster-recovery.md";
    }
    return "check that node's disk; if the shard stays down, stop all nodes and run flotilla debug "
           "recover, or restore a backup (docs/disaster-recovery.md)";
  }

  // A replica that could not be opened knows neither its slots nor its members, so this goes by the
  // node's report and not by the shard's.
  void ExamineFailure(const ReplicaStatus& replica, uint64_t node_id) {
    if (replica.failure.empty()) return;
    const std::string first = AnswerOf(node_id)->disk_full
                                  ? "first free enough space for another copy of the shard; "
                                  : "";
    AddOfShard(replica.shard_id, "replica_failed", node_id,
               "the replica on " + NameOf(node_id) + " has failed: " + replica.failure + "; " +
                   first + remedies_[replica.shard_id]);
  }

  // The nodes of one host count once, because they can hold only one replica of a shard.
  uint32_t CountNodes(bool only_usable) const {
    uint32_t count = 0;
    std::set<std::string> hosts;
    for (const auto& [node_id, node] : nodes_) {
      if (only_usable && (node.duty != "serve" || node.weight == 0 || !IsLive(node))) continue;
      if (node.host.empty() || hosts.insert(node.host).second) ++count;
    }
    return count;
  }
  uint32_t UsableNodes() const { return CountNodes(/*only_usable=*/true); }

  // A cluster may be too small for --replicas on purpose, but not one that has lost its nodes.
  uint64_t WantedVoters(const ShardStatus& shard) const {
    const uint32_t wanted =
        shard.shard_id == 0 ? metadata_.own_replicas_wanted : metadata_.replicas_wanted;
    const uint32_t possible = sharding::PossibleReplicas(wanted, UsableNodes());
    // The metadata shard never has an even number of voters, as it would with --replicas=2.
    const uint32_t asked = sharding::PossibleReplicas(wanted, metadata_.replicas_wanted);
    return recovered_ ? std::max(possible, asked) : possible;
  }

  void ExamineReplicaCount() {
    const uint32_t wanted = metadata_.replicas_wanted;
    const uint32_t missing = wanted - std::min(wanted, UsableNodes());
    const uint32_t hosts = CountNodes(/*only_usable=*/false);
    const char* const unit = hosts < nodes_.size() ? "host" : "node";
    const std::string add_nodes = "add " + CountOf(missing, unit);
    if (!under_replicated_.empty()) {
      const std::string remedy =
          missing > 0 ? add_nodes : "flotilla cluster plan shows how the balancer will add them";
      health_.problems.push_back(
          {"under_replicated",
           "replicas are missing from " + ShardsInWords(under_replicated_) + "; " + remedy,
           under_replicated_, 0});
    } else if (metadata_.from_leader && hosts < wanted) {
      Warn("too_few_nodes", 0,
           "--replicas is " + std::to_string(wanted) + ", but the cluster has only " +
               CountOf(hosts, unit) + "; " + add_nodes + " to replicate the data fully");
    }
  }

  void ExamineLinks() {
    for (const auto& [node_id, peers] : links_.Stalled()) {
      Add("link_stalled", node_id,
          NameOf(node_id) + " exchanges small messages with " + ListInWords("node", peers) +
              ", but large ones do not get through; check the MTU of the network between them");
    }
    for (const auto& [node_id, peers] : links_.Broken()) {
      Warn("link_broken", node_id,
           NameOf(node_id) + " reaches " + ListInWords("node", peers) +
               " only through another node; check the network between them");
    }
  }

  // A shard's leader checks every request again, so its refusal affects callers of all nodes.
  void ExamineRefusals(const std::vector<ShardStatus>& shards) {
    std::map<std::string, std::vector<uint64_t>> refusing;  // by cause
    for (const auto& [node_id, status] : answers_) {
      if (!health::RefusesKeys(*status)) continue;
      if (health::HasYetToReadUsers(*status)) {
        Add("keys_refused", node_id, health::DescribeNotReady(NameOf(node_id), *status));
      } else {
        refusing[health::WhyKeysAreRefused(*status)].push_back(node_id);
      }
      for (const ShardStatus& shard : shards) {
        unavailable_ |= shard.shard_id != 0 && shard.leader_node_id == node_id;
      }
    }
    for (const auto& [why, ids] : refusing) {
      Add("keys_refused", ids.front(),
          ListInWords("node", ids) + (ids.size() == 1 ? " refuses" : " refuse") +
              " all keys: " + why);
    }
  }

  // Only leaders count, because a follower that is cut off keeps the locks that it last saw.
  void ExamineTransactions() {
    std::set<uint64_t> stuck;
    double oldest = 0;
    for (const auto& [node_id, status] : answers_) {
      for (const ReplicaStatus& replica : status->replicas) {
        if (replica.role != "leader" || replica.oldest_txn_seconds < kLongTxnSeconds) continue;
        stuck.insert(replica.shard_id);
        oldest = std::max(oldest, replica.oldest_txn_seconds);
      }
    }
    if (stuck.empty()) return;
    const std::vector<uint64_t> shards(stuck.begin(), stuck.end());
    health_.warnings.push_back(
        {"transaction_stuck",
         ShardsInWords(shards) + ": a transaction has been open for " +
             std::to_string(static_cast<uint64_t>(oldest)) +
             " s, and requests for its keys may wait; it ends by itself once all its shards have a "
             "leader, so bring back the nodes that are down or cut off",
         shards, 0});
  }

  void ExamineNode(const ClusterNode& node) {
    const uint64_t held = node.replicas + (node.directory_role.empty() ? 0 : 1);
    const std::string name = NameOf(node.node_id);
    if (node.state == "down" && (node.duty == "serve" || held > 0)) {
      std::string text = name + " is down";
      if (node.down_seconds.has_value()) {
        text += " (for " + std::to_string(static_cast<uint64_t>(*node.down_seconds)) + " s)";
      }
      Add("node_down", node.node_id, text);
    }
    if (node.state == "unreachable") {
      Add("node_unreachable", node.node_id,
          name + " does not answer at " + node.client_address +
              ", although other nodes are connected to it");
    }
    if ((node.state == "draining" || node.state == "leaving") && held > 0) {
      Add("node_draining", node.node_id,
          name + " is " + node.state + ": " + CountOf(held, "replica") + " left");
    }
    const NodeStatus* const answer = AnswerOf(node.node_id);
    if (answer == nullptr) return;
    const NodeStatus& status = *answer;
    if (metadata_.from_leader && node.duty.empty() && status.phase == "serving") {
      Add("node_not_listed", node.node_id,
          name + " has not registered with the metadata shard yet, or was refused");
    }
    const bool has_known_cause =
        health::RefusesKeys(status) || status.disk_hung || status.went_back_in_time;
    // Readiness is irrelevant for a serving node that holds no replica.
    if (!status.ready && (held > 0 || status.phase != "serving") && !has_known_cause) {
      Add("node_not_ready", node.node_id, health::DescribeNotReady(name, status));
    }
    if (status.ready && status.directory.unknown_slots > 0) {
      Add("node_not_ready", node.node_id, health::DescribeUnknownSlots(name, status));
    }
    if (status.went_back_in_time) {
      Tolerate(0);
      Add("node_went_back_in_time", node.node_id, health::DescribeRollback(name));
    }
    ExamineDisk(status);
    ExamineCertificate(status);
    ExamineKept(status);
    for (const ReplicaStatus& replica : health::AllReplicasOf(status)) {
      ExamineFailure(replica, node.node_id);
      ExamineRows(replica, node.node_id);
    }
    for (const NameFailure& failure : status.unresolved_names) {
      Add("name_unresolved", node.node_id,
          name + " cannot resolve the name " + failure.name + ": " + failure.why);
    }
  }

  void ExamineRows(const ReplicaStatus& replica, uint64_t node_id) {
    if (replica.restoring && replica.role == "leader") {
      unavailable_ = true;
      AddOfShard(replica.shard_id, "restore_unfinished", 0,
                 "keys are refused until the restore has finished; if it was interrupted, run "
                 "flotilla backup restore again");
    }
    if (replica.contradicted_by_node_id != 0) {
      Tolerate(0);
      const auto [first, second] = std::minmax(node_id, replica.contradicted_by_node_id);
      AddOfShard(replica.shard_id, "replicas_contradict", first,
                 "acknowledged writes may be missing, because " + NameOf(first) + " and " +
                     NameOf(second) +
                     " have committed different entries; start all nodes, and see "
                     "docs/kept-replicas.md");
    }
    if (!replica.divergent) return;
    // Any replica may be the last one that has the correct rows.
    Tolerate(0);
    AddOfShard(replica.shard_id, "shard_divergent", node_id,
               "the replicas differ; see replica_diverged in the log of " + NameOf(node_id));
  }

  void ExamineKept(const NodeStatus& status) {
    for (const KeptReplica& kept : status.kept_replicas) {
      const std::string text =
          ShardsInWords({kept.shard_id}) + ": " +
          (kept.contradicted ? "acknowledged writes may be missing; " + NameOf(status.node_id) +
                                   " keeps a replica that has them"
                             : NameOf(status.node_id) + " keeps a replica that a scrub outvoted") +
          "; on that node, run flotilla kept diff " + kept.path +
          ", and then restore or discard it (docs/kept-replicas.md)";
      (kept.contradicted ? health_.problems : health_.warnings)
          .push_back({kept.contradicted ? "writes_may_be_missing" : "replica_kept",
                      text,
                      {kept.shard_id},
                      status.node_id});
    }
  }

  void ExamineDisk(const NodeStatus& status) {
    const std::string disk = "the disk of " + NameOf(status.node_id);
    if (status.disk_hung) Add("disk_hung", status.node_id, disk + " is hung: writes do not return");
    if (status.disk_slow) {
      Warn("disk_slow", status.node_id, disk + " is much slower than those of its peers");
    }
    if (!status.disk_write_error.empty()) {
      Add("disk_unwritable", status.node_id,
          disk + " refuses all writes (" + status.disk_write_error +
              "); the node stops when its log must write, so repair or remount the file system");
    }
    if (status.disk_out_of_inodes) {
      return Add("disk_full", status.node_id,
                 disk + " is full: it has run out of inodes; remove other programs' files");
    }
    if (status.disk_full) return Add("disk_full", status.node_id, disk + " is full");
    const NodeResources resources = status.resources.value_or(NodeResources());
    const uint64_t size = resources.disk_used_bytes + resources.disk_free_bytes;
    const uint64_t limit = resources.disk_min_free_bytes + size / 100 * kNearlyFullPercent;
    if (size == 0 || resources.disk_free_bytes >= limit) return;
    Warn("disk_nearly_full", status.node_id,
         disk + " is nearly full, with " + std::to_string(resources.disk_free_bytes >> 20) +
             " MiB free; the node refuses writes when the free space and its RESERVE file add up "
             "to less than " +
             std::to_string(resources.disk_min_free_bytes >> 20) + " MiB");
  }

  void ExamineCertificate(const NodeStatus& status) {
    constexpr int64_t kDay = 86'400;
    const int64_t left = status.certificate_seconds_left.value_or(INT64_MAX);
    // A node of 0.2.0 reports only the time that is left.
    if (!status.certificate_expiring.value_or(left <= 14 * kDay)) return;
    const std::string when =
        left <= kDay ? "a day" : std::to_string((left - 1) / kDay + 1) + " days";
    Add("certificate_expiring", status.node_id,
        "the certificate of " + NameOf(status.node_id) + " or its CA " +
            (left <= 0 ? "has expired" : "expires within " + when));
  }

  void Tolerate(uint64_t failures) {
    tolerated_ = std::min(tolerated_.value_or(failures), failures);
  }

  ClusterHealth Finish() {
    std::vector<HealthProblem> all;
    for (const auto& [finding, shards] : of_shards_) {
      all.push_back(
          {finding.kind, ShardsInWords(shards) + ": " + finding.text, shards, finding.node_id});
    }
    all.insert(all.end(), health_.problems.begin(), health_.problems.end());
    std::stable_sort(all.begin(), all.end(), [](const HealthProblem& a, const HealthProblem& b) {
      return RankOf(a) < RankOf(b);
    });
    health_.problems = std::move(all);
    health_.state = health_.problems.empty() ? "healthy" : "degraded";
    if (unavailable_) health_.state = "unavailable";
    health_.failures_tolerated = unavailable_ ? 0 : tolerated_.value_or(0);
    health_.steps = metadata_.steps;
    return std::move(health_);
  }

  const ClusterStatus& cluster_;
  const DirectoryStatus metadata_;
  const health::FaultyLinks links_{cluster_.nodes};
  std::map<uint64_t, ClusterNode> nodes_;
  std::map<uint64_t, const NodeStatus*> answers_;
  std::map<Finding, std::vector<uint64_t>> of_shards_;
  std::vector<uint64_t> under_replicated_;    // shards
  std::map<uint64_t, std::string> remedies_;  // for a failed replica, by shard
  ClusterHealth health_;
  bool recovered_ = false;
  bool unavailable_ = false;
  std::optional<uint64_t> tolerated_;
};

}  // namespace

ClusterHealth ClusterStatus::health() const { return HealthCheck(*this).Run(); }

}  // namespace client_v1
}  // namespace flotilla
