#include "tests/simulation/backup/backup_world.h"

#include <chrono>
#include <numeric>
#include <optional>
#include <vector>

#include "tests/simulation/backup/backup_tool.h"
#include "tests/simulation/backup/faulty_cluster.h"
#include "tests/simulation/backup/ledger_writers.h"
#include "tests/simulation/backup/live_restore_drill.h"
#include "tests/simulation/backup/recovery_drill.h"
#include "tests/simulation/backup/served_check.h"
#include "tests/simulation/backup/transfers.h"

namespace flotilla::simulation {

namespace {

constexpr std::string_view kBackupMarks[] = {
    "backup.clock_jumped_far",
    "backup.damage_noticed",
    "backup.idle_point",
    "backup.live_hash_in_parts",
    "backup.live_key_expired",
    "backup.live_key_skipped",
    "backup.live_restore_resumed",
    "backup.prune_interrupted",
    "backup.pruned",
    "backup.restore_resumed",
    "backup.split_followed",
    "backup.time_checked",
    "backup.time_beside_wrong_clock",
    "backup.tool_died",
    "backup.tool_disk_full",
    "backup.transfer_acknowledged",
    "backup.write_retried",
    "recovery.assembled",
    "recovery.assembled_with_loss",
    "recovery.by_surveys",
    "recovery.interrupted",
    "recovery.kept",
    "recovery.key_in_doubt",
    "recovery.key_named_as_lost",
    "recovery.lacks_nothing",
    "recovery.time_promised",
    "recovery.replica_damaged",
    "recovery.replica_suspect",
    "backup.created_during_prune",
};

class BackupWorld {
 public:
  explicit BackupWorld(const RunRequest& request)
      : request_(request), random_(SimWorld(request.seed).Stream("options")), ledger_(random_) {}

  RunResult Run(bool damages_all) {
    if (damages_all) {
      DamageAllReplicas();
    } else {
      BackUpAndRestore();
    }
    result_.seed = request_.seed;
    result_.ops = ledger_.CountWrites(false);
    result_.acked = ledger_.CountWrites(true);
    return result_;
  }

 private:
  void DamageAllReplicas() {
    const uint32_t nodes = random_.Pick<uint32_t>({1, 3, 3, 3, 3, 4});
    FaultyClusterOptions options =
        DrawCluster(nodes, std::chrono::milliseconds(random_.Between(3'000, 9'000)));
    options.world.real_leveldb = true;
    // A sector of its MANIFEST must keep its old or its new contents (docs/formats.md).
    options.world.nemesis.crash.zero = options.world.nemesis.crash.garbage = 0;
    // A log that reaches back to the bootstrap makes up for any damage.
    if (random_.Chance(2, 3)) {
      options.world.node.flush_log_entries = random_.Between(5, 20);
      options.world.node.compact_log_entries = random_.Between(1, 10);
    }
    ledger_.AddColdKeys(30);
    FaultyCluster cluster(
        request_.seed, options, request_.trace,
        [this](ShardId, const auto& batch, const auto&) { ledger_.Witness(batch); });
    LedgerWriters writers(cluster, ledger_);
    cluster.Start(DrawSurvivors(nodes, nodes));
    writers.Start();
    transfers_.Start(cluster);
    while (!cluster.is_down()) cluster.RunFor(std::chrono::milliseconds(100));
    writers.Stop();
    transfers_.Stop();
    if (!cluster.failed())
      RecoverAndCheck(cluster, ledger_, transfers_, RecoveryDamage::kAllReplicas);
    AddToResult(cluster);
  }

  void BackUpAndRestore() {
    const bool loses_majority = random_.Chance(1, 2);
    const uint32_t nodes = loses_majority ? random_.Pick<uint32_t>({3, 3, 4, 5}) : 3;
    const Duration fault_time = std::chrono::milliseconds(random_.Between(2'000, 12'000));
    FaultyCluster source(
        request_.seed, DrawCluster(nodes, fault_time), request_.trace,
        [this](ShardId, const auto& batch, const auto&) { ledger_.Witness(batch); });
    LedgerWriters writers(source, ledger_);
    BackupTool tool(source, ledger_, transfers_);
    // A damaged replica can cost a shard its majority although most nodes survive.
    Random damage = SimWorld(request_.seed).Stream("damage");
    const bool has_damage = damage.Chance(1, 2);
    const uint32_t most = has_damage && damage.Chance(1, 2) ? nodes / 2 + 1 : nodes / 2;
    source.Start(loses_majority ? std::optional(DrawSurvivors(nodes, most)) : std::nullopt);
    writers.Start();
    transfers_.Start(source);
    const auto stop_load = [&] {
      writers.Stop();
      transfers_.Stop();
    };
    tool.WorkUnderFaults();
    if (!loses_majority) {
      tool.TakeLastBackup(stop_load);
      tool.TakeBackupOnDamage();
    }
    stop_load();
    if (!loses_majority) tool.FollowIdleCluster([&writers] { writers.WriteOnce(); });
    tool.InterruptPrune();
    const std::vector<DirJudge::Choice> choices = tool.CheckDir();
    if (loses_majority && !source.failed() &&
        RecoverAndCheck(source, ledger_, transfers_,
                        has_damage ? RecoveryDamage::kOneNode : RecoveryDamage::kNone)) {
      tool.ExpectOtherCluster();
    }
    AddToResult(source);
    // A second restore must not give out the versions of the first.
    for (uint64_t day = 1; day <= 2 && !choices.empty() && !result_.failed(); ++day) {
      if (day == 1 || random_.Chance(1, 4)) RestoreAndCheck(tool, random_.Pick(choices), day);
    }
    if (!choices.empty() && !result_.failed() && random_.Chance(1, 2)) {
      RestoreLive(tool, random_.Pick(choices));
    }
  }

  // The faults of a later cluster have the numbers behind those of the earlier ones.
  FaultyClusterOptions DrawCluster(uint32_t nodes, Duration fault_time) {
    FaultyClusterOptions options = FaultyClusterOptions::Draw(random_, nodes, fault_time);
    for (const uint64_t number : request_.skipped_faults) {
      if (number >= result_.faults) options.world.skipped_faults.insert(number - result_.faults);
    }
    return options;
  }

  std::vector<NodeIndex> DrawSurvivors(uint32_t nodes, uint32_t most) {
    std::vector<NodeIndex> survivors(nodes);
    std::iota(survivors.begin(), survivors.end(), 0);
    random_.Shuffle(survivors);
    survivors.resize(random_.Chance(1, 4) ? 1 : most);
    return survivors;
  }

  void RestoreAndCheck(BackupTool& tool, const DirJudge::Choice& choice, uint64_t day) {
    const uint32_t nodes = random_.Chance(1, 3) ? 1 : 3;
    const Duration fault_time = std::chrono::milliseconds(random_.Between(500, 2'000));
    FaultyClusterOptions options = DrawCluster(nodes, fault_time);
    options.wall_offset = std::chrono::hours(24 * day);
    FaultyCluster target(random_.Next(), options, request_.trace,
                         [](ShardId, const auto&, const auto&) {});
    target.record().Trace("a new cluster starts");
    target.Start();
    // Some faults are under way when the restore begins.
    target.RunFor(fault_time / 2);
    tool.Restore(target, choice.time);
    while (target.has_faults()) target.RunFor(std::chrono::milliseconds(100));
    CheckServedKeys(target, ledger_, [&choice](const std::string&) { return choice.bounds; });
    const std::string wrong = transfers_.Judge(transfers_.Read(target), choice.bounds);
    if (!wrong.empty() && !target.failed()) target.record().Fail(wrong);
    if (nodes == 3 && !target.failed() && target.run().random.Chance(1, 4)) {
      CheckVersionsAfterRecovery(target, ledger_.keys().front());
    }
    AddToResult(target);
  }

  void RestoreLive(BackupTool& tool, const DirJudge::Choice& choice) {
    const Duration fault_time = std::chrono::milliseconds(random_.Between(1'000, 3'000));
    FaultyClusterOptions options = DrawCluster(3, fault_time);
    options.wall_offset = kLiveRestoreDelay;
    FaultyCluster target(random_.Next(), options, request_.trace,
                         [](ShardId, const auto&, const auto&) {});
    target.record().Trace("a cluster for the live restore starts");
    target.Start();
    RestoreLiveAndCheck(target, tool, ledger_, transfers_, choice);
    AddToResult(target);
  }

  void AddToResult(FaultyCluster& cluster) {
    const ClusterRun& run = cluster.run();
    result_.failure = run.record.failure();
    result_.hash = result_.hash * 31 + run.world.hash();
    result_.events += run.world.events();
    result_.faults += run.faults.count();
    result_.virtual_time += run.world.now();
    for (const auto& [mark, count] : run.record.marks()) result_.marks[mark] += count;
  }

  const RunRequest& request_;
  Random random_;
  WriteLedger ledger_;
  Transfers transfers_;
  RunResult result_;
};

}  // namespace

// No seed in regression_seeds.h from before the runs with damage is among them.
RunResult RunBackupWorld(const RunRequest& request) {
  return BackupWorld(request).Run(/*damages_all=*/request.seed % 8 == 7);
}

RunResult RunAssemblyWorld(const RunRequest& request) {
  return BackupWorld(request).Run(/*damages_all=*/true);
}

std::span<const std::string_view> RequiredBackupMarks() { return kBackupMarks; }

}  // namespace flotilla::simulation
