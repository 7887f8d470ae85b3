#include "tests/simulation/backup/recovery_drill.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/status_macros.h"
#include "kv/applied_state.h"
#include "kv/metadata/metadata.h"
#include "node/recovery/offline_recovery.h"
#include "node/state/recovery_marks.h"
#include "tests/simulation/backup/recovery_tool.h"
#include "tests/simulation/backup/served_check.h"
#include "tests/simulation/backup/table_damage.h"
#include "tests/simulation/backup/tool_faults.h"
#include "tests/simulation/cluster/world/leftover_check.h"

namespace flotilla::simulation {

namespace {

class RecoveryDrill {
 public:
  explicit RecoveryDrill(FaultyCluster& cluster)
      : cluster_(cluster), random_(cluster.run().world.Stream("recovery")) {}

  bool Run(WriteLedger& ledger, const Transfers& transfers, RecoveryDamage damage) {
    if (damage == RecoveryDamage::kOneNode) DamageReplicas();
    std::set<ShardId> intact;
    if (damage == RecoveryDamage::kAllReplicas) intact = DamageAllReplicas(cluster_, random_);
    if (cluster_.nodes().size() > 1 && random_.Chance(1, 2)) {
      RecoverEachMachine();
    } else {
      Recover(cluster_.nodes(), {});
    }
    if (!cluster_.failed()) CheckNothingIsLostOf(intact);
    if (cluster_.failed()) return false;
    if (damage == RecoveryDamage::kAllReplicas && random_.Chance(1, 4)) StartAllButOne();
    cluster_.StartSurvivors();
    CheckServedKeys(cluster_, ledger, [this](const std::string& key) { return BoundsOf(key); });
    AwaitCleanUp();
    CheckTransfers(transfers);
    if (!plan_->ChangesAnything()) return false;
    if (!plan_->lost.empty() && !cluster_.failed()) {
      cluster_.ExpectRefusal(MachineOf(*plan_->lost.begin()), "a lost node comes back and stays");
    }
    return true;
  }

  void CheckVersions(const std::string& key) {
    const auto put = [&](NodeIndex node) {
      node::WriteReply reply;
      cluster_.Repeat(key + " cannot be written", [&] {
        reply = cluster_.Write(node, {.operation = kv::Put{key, "new"}});
        // A survivor that has only a part of the restore rightly serves nothing.
        return reply.error.ok() ||
               (node == 0 && absl::StrContains(reply.error.message, "is being restored"));
      });
      return reply.error.ok() ? reply.result.version : UINT64_MAX;
    };
    // The other two nodes must be a majority.
    for (const sharding::ShardDescriptor& each : cluster_.run().host->Shards()) {
      const std::optional<node::ReplicaStatus> replica =
          cluster_.run().host->ReplicaOf(1, each.shard);
      if (!replica.has_value() || !replica->raft.configuration_committed ||
          replica->raft.configuration.IsJoint() || replica->raft.configuration.voters.size() < 3) {
        return;
      }
    }
    cluster_.run().network.Block(1, 0, true);
    cluster_.run().network.Block(2, 0, true);
    const uint64_t lost = put(1);
    cluster_.LoseAllBut({0});
    if (random_.Chance(1, 2)) DamageReplicas();
    Recover({0}, {});
    if (cluster_.failed()) return;
    cluster_.StartSurvivors();
    if (put(0) <= lost)
      cluster_.record().Fail("version given out twice: " + key + " in a restored cluster");
  }

 private:
  SimDisk& DiskOf(NodeIndex node) { return cluster_.run().host->machine(node).disk(); }

  void DamageReplicas() {
    const NodeIndex node = random_.Pick(cluster_.nodes());
    SimDisk& disk = DiskOf(node);
    // Otherwise a later power cut could bring back a sound file whose removal was not synced.
    disk.Crash(cluster_.run().options.nemesis.crash);
    const std::vector<std::string> files = disk.FilesBelow("/data/shards");
    if (files.empty()) return;
    // The child of the last split is the shard of which other replicas know least.
    const auto rank = [](const std::string& file) {
      const ShardId id = ShardOfState(ParentDir(file));
      return id == kv::kMetadataShard ? ShardId() : id;
    };
    std::set<ShardId> shards;
    for (uint64_t left = random_.Pick<uint64_t>({1, 4, 20}); left > 0; --left) {
      shards.insert(ShardOfState(ParentDir(random_.Chance(1, 2) ? std::ranges::max(files, {}, rank)
                                                                : random_.Pick(files))));
    }
    for (const ShardId id : shards) cluster_.record().Trace("damage to shard " + ToString(id));
    cluster_.run().atlas->NoteDamage(node);
    // Unlike a replica with damaged tables, a suspect one has no vote.
    if (cluster_.run().world.Stream("suspects").Chance(1, 3)) {
      FLOTILLA_CHECK(tool_.MakeSuspect(disk, shards).ok());
      return cluster_.record().Mark("recovery.replica_suspect");
    }
    for (const std::string& file : files) {
      if (!shards.contains(ShardOfState(ParentDir(file))) || disk.Peek(file).empty()) continue;
      FLOTILLA_CHECK(disk.FlipBit(file, 0, 0).ok());
    }
    cluster_.record().Mark("recovery.replica_damaged");
  }

  void CheckNothingIsLostOf(const std::set<ShardId>& intact) {
    RunRecord& record = cluster_.record();
    for (const node::ShardPlan& shard : plan_->shards) {
      const ShardId id = shard.descriptor.shard;
      if (shard.from.is_assembled) {
        record.Mark(losses_.contains(id) ? "recovery.assembled_with_loss" : "recovery.assembled");
      }
      if (!intact.contains(id) || shard.fate == node::ShardPlan::Fate::kKept) continue;
      // No replica has a more advanced log than the chosen one.
      const auto is_ahead = [&](const node::NodeSurvey& survey) {
        const auto& own =
            std::ranges::find(surveys_, shard.node, &node::NodeSurvey::node)->replicas;
        const auto other = survey.replicas.find(id);
        return other != survey.replicas.end() &&
               std::pair(other->second.last_term, other->second.last) >
                   std::pair(own.at(id).last_term, own.at(id).last);
      };
      if (shard.from.descriptor.shard != id || losses_.contains(id) ||
          std::ranges::any_of(surveys_, is_ahead)) {
        for (const node::NodeSurvey& survey : surveys_) {
          if (survey.replicas.contains(id)) record.Trace("tool: " + survey.replicas.at(id).damage);
        }
        record.Fail("needless loss: every row of shard " + ToString(id) + " is intact somewhere");
      }
    }
  }

  // The former members of a revived shard must not elect a leader of their own meanwhile.
  void StartAllButOne() {
    const node::ShardPlan& shard = random_.Pick(plan_->shards);
    if (shard.fate == node::ShardPlan::Fate::kKept) return;
    cluster_.StartSurvivors(/*except=*/MachineOf(shard.node));
    for (int step = 0; step < 200; ++step) {
      cluster_.RunFor(std::chrono::milliseconds(20));
      if (cluster_.run().host->LeaderOf(shard.descriptor.shard).has_value())
        return cluster_.record().Fail("election safety: a former member leads a revived shard");
    }
  }

  // At first a damaged replica may be left, and a shard that was revived from its parent has the
  // rows of the other half.
  void AwaitCleanUp() {
    cluster_.Repeat("a failed replica or the rows of another shard outlast the recovery", [this] {
      for (const NodeIndex node : cluster_.nodes()) {
        const WatchedNode* const process = cluster_.run().host->node(node);
        if (process == nullptr) return false;
        if (std::ranges::any_of(process->Status().replicas, &node::ReplicaStatus::failed)) {
          return false;
        }
        for (const auto& [dir, engine] : cluster_.run().host->engines(node).open()) {
          if (!StrangeRow(*engine, ShardOfState(dir)).empty()) return false;
        }
      }
      return true;
    });
  }

  void CheckTransfers(const Transfers& transfers) {
    const auto has_none_open = [this](NodeIndex node) {
      return std::ranges::all_of(cluster_.run().host->engines(node).open(), [](const auto& state) {
        const auto applied = kv::LoadApplied(*state.second, ShardOfState(state.first));
        return !applied.ok() || applied->txns.empty();
      });
    };
    cluster_.Repeat("a transaction outlasts the recovery",
                    [&] { return std::ranges::all_of(cluster_.nodes(), has_none_open); });
    const Transfers::Values values = transfers.Read(cluster_);
    if (plan_->MayTearTxns() || !losses_.empty() || cluster_.failed()) return;
    // A cluster of one shard may have lost whole transfers.
    const bool has_one_shard = plan_->shards.size() == 2;
    const std::string wrong = transfers.Judge(
        values, {has_one_shard ? Duration::min() : Duration::max(), Duration::max()});
    if (!wrong.empty()) cluster_.record().Fail(wrong);
  }

  // The result is valid until the next call.
  absl::StatusOr<node::OfflineRecovery> Prepare(const std::vector<NodeIndex>& nodes,
                                                const std::vector<node::NodeSurvey>& surveys) {
    std::vector<SimDisk*> disks;
    disks.reserve(nodes.size());
    for (const NodeIndex node : nodes) disks.push_back(&DiskOf(node));
    std::vector<SimDisk*> copies;
    for (const auto& [node, copy] : copies_) {
      if (node != nodes.front()) copies.push_back(copy.get());
    }
    return tool_.Prepare(disks, surveys, copies);
  }

  void RecoverEachMachine() {
    for (const NodeIndex node : cluster_.nodes()) {
      if (cluster_.run().options.real_leveldb) copies_[node] = DiskOf(node).CloneAfterCrash(0, {});
    }
    std::vector<node::NodeSurvey> surveys;
    for (const NodeIndex node : cluster_.nodes()) {
      const absl::StatusOr<node::OfflineRecovery> look = Prepare({node}, {});
      if (!look.ok()) return cluster_.record().Fail("recovery fails: " + look.status().ToString());
      surveys.push_back(look->surveys().front());
    }
    cluster_.record().Mark("recovery.by_surveys");
    for (const NodeIndex node : cluster_.nodes()) Recover({node}, surveys);
  }

  void Recover(const std::vector<NodeIndex>& nodes, const std::vector<node::NodeSurvey>& surveys) {
    while (!cluster_.failed()) {
      SimDisk& disk = DiskOf(random_.Pick(nodes));
      const DiskCounts before = disk.counts();
      const absl::Status applied = RecoverOnce(nodes, surveys, disk);
      cluster_.record().Trace("tool: recover: " + applied.ToString());
      // The log sees a full disk without a failed write.
      const bool is_full =
          absl::IsResourceExhausted(applied) && disk.options().capacity_bytes != UINT64_MAX;
      if (!applied.ok() && !is_full && !HasFailedSince(disk, before)) {
        cluster_.record().Fail("recovery fails: " + applied.ToString());
      }
      for (const NodeIndex node : nodes) {
        EndToolProcess(DiskOf(node), cluster_.run().options.nemesis.crash, random_,
                       cluster_.record());
        if (DiskOf(node).Peek(JoinPath("/data", node::kPendingRecoveryFile)).empty()) continue;
        if (applied.ok()) cluster_.record().Fail("recovery fails: it ends and stays unfinished");
        cluster_.record().Mark("recovery.interrupted");
        cluster_.ExpectRefusal(node, "a half recovered node starts");
      }
      if (applied.ok()) return;
    }
  }

  absl::Status RecoverOnce(const std::vector<NodeIndex>& nodes,
                           const std::vector<node::NodeSurvey>& surveys, SimDisk& faulty) {
    FLOTILLA_ASSIGN_OR_RETURN(node::OfflineRecovery recovery, Prepare(nodes, surveys));
    // A run that finds all work done reports on the recovered cluster, which has lost nothing more.
    if (!plan_.has_value() || recovery.plan().former_cluster == plan_->former_cluster) {
      plan_ = recovery.plan();
      surveys_ = recovery.surveys();
      for (const auto& [shard, loss] : recovery.losses()) losses_[shard] = loss;
    }
    if (random_.Chance(2, 3)) ArmToolFault(faulty, random_);
    return recovery.Apply();
  }

  // The chosen replica has every entry that any survivor knows to be committed.
  WallTime NewestTimeOf(const node::ShardPlan& shard) const {
    WallTime newest = shard.from.committed_time;
    for (const node::NodeSurvey& survey : surveys_) {
      const auto replica = survey.replicas.find(shard.descriptor.shard);
      if (replica == survey.replicas.end() || replica->second.states.empty()) continue;
      // A state that has all its rows is preferred to a newer one.
      if (replica->second.states.back().has_loss) continue;
      newest = std::max(newest, replica->second.states.back().committed_time);
    }
    return newest;
  }

  CopyBounds BoundsOf(const std::string& key) {
    using Fate = node::ShardPlan::Fate;
    const RecoveryReport report{*plan_, losses_};
    const node::ShardPlan& shard = report.ShardOf(key);
    RunRecord& record = cluster_.record();
    CopyBounds bounds{Duration::min(), Duration::max(), /*has_only_applied=*/false};
    if (shard.fate == Fate::kEmptied) {
      record.Mark("recovery.emptied");
      bounds.lacks_sent_after = Duration::min();
    } else if (shard.fate == Fate::kKept || shard.lacks_nothing) {
      record.Mark(shard.lacks_nothing ? "recovery.lacks_nothing" : "recovery.kept");
      bounds.has_acknowledged_before = Duration::max();
    } else if (!cluster_.has_drifting_clocks() && shard.from.committed_time != WallTime()) {
      // A clock that is ahead by hours gives a time that the tool must drop.
      record.Mark("recovery.time_promised");
      bounds.has_acknowledged_before = cluster_.WhenWas(NewestTimeOf(shard));
    }
    bounds.may_have_gaps =
        shard.fate == Fate::kRevived && !shard.lacks_nothing && shard.from.commands_beyond > 0;
    if (shard.fate == Fate::kRevived && shard.from.descriptor.shard != shard.descriptor.shard) {
      record.Mark("recovery.from_parent");
    }
    if (const node::ShardLoss* const loss = report.LossOf(key)) {
      bounds.is_in_doubt = Names(loss->in_doubt, key);
      bounds.may_be_missing = Names(loss->missing, key);
      bounds.may_lack_sessions = loss->sessions || !loss->in_doubt.empty();
      if (bounds.is_in_doubt) record.Mark("recovery.key_in_doubt");
      if (bounds.may_be_missing) record.Mark("recovery.key_named_as_lost");
      if (loss->bookkeeping) record.Mark("recovery.bookkeeping_lost");
    }
    return bounds;
  }

  FaultyCluster& cluster_;
  Random random_;
  std::map<NodeIndex, std::unique_ptr<SimDisk>> copies_;  // from before the recovery
  RecoveryTool tool_{cluster_.run().world, cluster_.true_clock(), random_,
                     cluster_.run().options.real_leveldb};
  std::optional<node::RecoveryPlan> plan_;
  std::map<ShardId, node::ShardLoss> losses_;
  std::vector<node::NodeSurvey> surveys_;
};

}  // namespace

bool RecoverAndCheck(FaultyCluster& cluster, WriteLedger& ledger, const Transfers& transfers,
                     RecoveryDamage damage) {
  return RecoveryDrill(cluster).Run(ledger, transfers, damage);
}

void CheckVersionsAfterRecovery(FaultyCluster& cluster, const std::string& key) {
  RecoveryDrill(cluster).CheckVersions(key);
}

}  // namespace flotilla::simulation
