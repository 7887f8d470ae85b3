#include "tests/simulation/backup/backup_tool.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "backup/prune.h"
#include "backup/restore.h"
#include "base/check.h"
#include "base/status_macros.h"
#include "tests/simulation/backup/sim_backup_client.h"
#include "tests/simulation/backup/tool_faults.h"

namespace flotilla::simulation {

namespace {

bool WaitingMayMend(const absl::Status& why) {
  return absl::IsUnavailable(why) || absl::IsAborted(why);
}

bool HasLogBeyondBudget(FaultyCluster& cluster) {
  const ClusterRun& run = cluster.run();
  return std::ranges::any_of(cluster.nodes(), [&run](NodeIndex node) {
    const WatchedNode* const process = run.host->node(node);
    return process != nullptr && process->Status().log.bytes > run.options.node.log.budget_bytes;
  });
}

}  // namespace

BackupTool::BackupTool(FaultyCluster& source, const WriteLedger& ledger, const Transfers& transfers)
    : source_(source),
      random_(source.run().world.Stream("backup tool")),
      overlaps_(source.run().world.Stream("overlapping commands")),
      disk_(random_.Next()),
      engines_(CliEngines(disk_)),
      judge_(source, ledger, transfers, disk_),
      interval_mean_(std::chrono::milliseconds(random_.Between(50, 800))) {}

void BackupTool::EndProcess(RunRecord& record) {
  EndToolProcess(disk_, source_.run().options.nemesis.crash, random_, record);
}

void BackupTool::WorkUnderFaults() {
  while (source_.has_faults()) {
    source_.RunFor(random_.Exponential(interval_mean_));
    const bool has_faults = random_.Chance(1, 2);
    if (random_.Chance(1, 4)) {
      if (has_faults) ArmToolFault(disk_, random_);
      if (!has_faults && overlaps_.Chance(1, 2)) PruneAroundCreate();
      // An operator repeats the command that was interrupted.
      while (!Prune() && random_.Chance(3, 4)) {
        EndProcess(source_.record());
        if (random_.Chance(1, 2)) ArmToolFault(disk_, random_);
      }
    } else {
      const DiskCounts before = disk_.counts();
      const uint64_t points = random_.Chance(1, 2) ? 1 : random_.Between(2, 8);
      const absl::Status created = Create(points, has_faults);
      if (!created.ok() && !WaitingMayMend(created) && !HasFailedSince(disk_, before)) {
        source_.record().Fail("backup create fails: " + created.ToString());
      }
    }
    EndProcess(source_.record());
    if (random_.Chance(1, 3)) judge_.CheckNewest();
  }
}

absl::Status BackupTool::Create(uint64_t points, bool has_faults) {
  SimBackupClient cluster(source_, disk_, random_.Split());
  cluster.WatchClocks([this](WallTime time) { judge_.OnClock(time); });
  const uint64_t faulty_point = has_faults ? random_.Below(points) : points;
  backup::DirStore store(disk_, kBackupDir);
  if (has_faults && random_.Chance(1, 8)) ArmToolFault(disk_, random_);
  FLOTILLA_RETURN_IF_ERROR(store.Create());
  FLOTILLA_ASSIGN_OR_RETURN(backup::Catalog catalog, backup::Catalog::Load(store));
  FLOTILLA_RETURN_IF_ERROR(catalog.damage());
  const auto prune_meanwhile = [this](const backup::Archiver::Progress&) {
    if (source_.has_faults() && random_.Chance(1, 50)) Prune();
  };
  backup::Archiver archiver(cluster, store, catalog,
                            {random_.Chance(1, 4) ? 10'000U : 0U, prune_meanwhile});
  for (uint64_t point = 0;; ++point) {
    if (point == faulty_point && random_.Chance(1, 6)) {
      cluster.DieAfterCalls(random_.Below(30));
    } else if (point == faulty_point) {
      ArmToolFault(disk_, random_);
    }
    absl::Status added = AddPoint(archiver, catalog);
    if (added.ok() && catalog.idle_point().has_value()) source_.record().Mark("backup.idle_point");
    const bool goes_on = added.ok() || (!catalog.points().empty() && WaitingMayMend(added));
    if (!goes_on || point + 1 == points || disk_.dead() || !source_.has_faults()) return added;
    source_.RunFor(random_.Exponential(interval_mean_));
    if (random_.Chance(1, 6)) Prune();
  }
}

absl::Status BackupTool::AddPoint(backup::Archiver& archiver, const backup::Catalog& catalog) {
  judge_.OnAttemptBegun();
  absl::Status added = archiver.AddPoint().status();
  judge_.OnAttemptEnded();
  source_.record().Trace(
      absl::StrCat("tool: create: ", added.ToString(), ", ", catalog.points().size(), " points"));
  if (added.ok()) judge_.OnPointAdded(catalog);
  return added;
}

// Prune waits for the lock that `create` holds, and then finds points that it has not seen.
void BackupTool::PruneAroundCreate() {
  backup::DirStore store(disk_, kBackupDir);
  if (!store.List(backup::kPointsDir).ok()) return;
  absl::StatusOr<std::unique_ptr<FileLock>> lock = store.Lock(backup::kFilesLock);
  if (!lock.ok()) return;
  Prune([&](Duration) {
    if (std::exchange(*lock, nullptr) == nullptr) return;
    source_.RunFor(overlaps_.Exponential(interval_mean_));
    if (Create(1, false).ok()) source_.record().Mark("backup.created_during_prune");
  });
  judge_.CheckNewest();
}

bool BackupTool::Prune(const backup::Waiter& wait) {
  const DiskCounts before = disk_.counts();
  backup::DirStore store(disk_, kBackupDir);
  const absl::StatusOr<backup::Catalog> catalog = backup::Catalog::Load(store);
  if (!catalog.ok() || !catalog->damage().ok() || catalog->points().empty()) return true;
  // Each process has a scratch directory of its own.
  if (!disk_.RemoveTree(kBackupScratch).ok()) return false;
  backup::PruneOptions options{.keep_last = random_.Between(1, 3),
                               .now = source_.true_clock().WallNow(),
                               .patience = std::chrono::milliseconds(20),
                               .wait = wait};
  if (random_.Chance(1, 3)) options.keep_within = random_.Exponential(std::chrono::seconds(2));
  judge_.OnPruneBegun(*catalog, options);
  const absl::StatusOr<backup::Pruned> pruned =
      backup::Prune(store, {store, disk_, engines_, JoinPath(kBackupScratch, "shard")}, options);
  source_.record().Trace("tool: prune: " + pruned.status().ToString());
  if (pruned.ok()) {
    if (pruned->removed_points > 0) source_.record().Mark("backup.pruned");
  } else if (absl::IsUnavailable(pruned.status()) || HasFailedSince(disk_, before)) {
    source_.record().Mark("backup.prune_interrupted");
  } else {
    source_.record().Fail("backup prune fails: " + pruned.status().ToString());
  }
  return pruned.ok();
}

void BackupTool::TakeLastBackup(const std::function<void()>& stop_load) {
  const std::string failure = "no backup of the healed cluster succeeds";
  absl::Status created;
  const auto create = [&] {
    created = Create(1, false);
    if (!created.ok() && !WaitingMayMend(created)) {
      source_.record().Fail("backup create fails: " + created.ToString());
    }
    return created.ok();
  };
  source_.Repeat(failure, [&] { return create() || HasLogBeyondBudget(source_); });
  if (created.ok()) return;
  stop_load();
  source_.Repeat(failure, create);
}

void BackupTool::FollowIdleCluster(const std::function<void()>& write) {
  if (source_.failed() || !overlaps_.Chance(1, 4)) return;
  SimBackupClient cluster(source_, disk_, overlaps_.Split());
  bool writes = overlaps_.Chance(1, 2);
  cluster.WatchClocks([&](WallTime time) {
    judge_.OnClock(time);
    if (writes) write();
  });
  backup::DirStore store(disk_, kBackupDir);
  FLOTILLA_CHECK(store.Create().ok());
  backup::Catalog catalog = backup::Catalog::Load(store).value();
  backup::Archiver archiver(cluster, store, catalog, {});
  for (int point = 0; point < 4; ++point) {
    source_.Repeat("backup create --follow adds no more points", [&] {
      const bool is_added = AddPoint(archiver, catalog).ok();
      writes = false;
      return is_added;
    });
    if (overlaps_.Chance(1, 2)) Prune();
    source_.HandOverSomeShard();
    source_.RunFor(std::chrono::milliseconds(200));
  }
}

void BackupTool::InterruptPrune() {
  if (source_.failed() || !overlaps_.Chance(1, 4)) return;
  disk_.DieAfterCall(DiskCall::kRemove, overlaps_.Between(1, 6), 0);
  Prune();
  EndProcess(source_.record());
}

void BackupTool::TakeBackupOnDamage() {
  const char* dir = random_.Chance(1, 2) ? backup::kTablesDir : backup::kLogDir;
  const std::vector<std::string> files = disk_.FilesBelow(JoinPath(kBackupDir, dir));
  if (files.empty() || source_.failed()) return;
  const std::string path = random_.Pick(files);
  const std::string bytes(disk_.Peek(path));
  const uint64_t offset = random_.Below(bytes.size() + 1);
  const absl::Status harmed =
      random_.Chance(1, 2) ? disk_.Remove(path) : disk_.FlipBit(path, offset, 0);
  FLOTILLA_CHECK(harmed.ok());
  const std::string damaged(disk_.Peek(path));
  const absl::Status created = Create(1, false);
  if (created.ok()) judge_.CheckNewest();
  if (absl::IsDataLoss(created)) source_.record().Mark("backup.damage_noticed");
  // A file that no point names may have been written anew meanwhile.
  if (disk_.Peek(path) != damaged) return;
  const absl::Status mended = ReplaceFileDurably(disk_, path, bytes);
  FLOTILLA_CHECK(mended.ok());
}

void BackupTool::ExpectOtherCluster() {
  backup::DirStore store(disk_, kBackupDir);
  const absl::StatusOr<backup::Catalog> catalog = backup::Catalog::Load(store);
  if (!catalog.ok() || catalog->points().empty()) return;
  source_.Repeat("backup create does not refuse the folder of the former cluster", [this] {
    const absl::Status created = Create(1, false);
    if (created.ok()) source_.record().Fail("a recovered cluster goes on with the old backup");
    return absl::IsFailedPrecondition(created);
  });
}

std::vector<DirJudge::Choice> BackupTool::CheckDir() {
  disk_.Crash(source_.run().options.nemesis.crash);
  return judge_.CheckAll();
}

void BackupTool::Restore(FaultyCluster& target, WallTime time) {
  bool was_interrupted = false;
  target.Repeat("the restore does not end", [&] {
    const DiskCounts before = disk_.counts();
    const absl::Status restored = RestoreOnce(target, time);
    target.record().Trace("tool: restore: " + restored.ToString());
    const bool is_excused = WaitingMayMend(restored) || HasFailedSince(disk_, before);
    EndProcess(target.record());
    if (restored.ok() && was_interrupted) target.record().Mark("backup.restore_resumed");
    // The last step of the attempt before may have arrived without its answer.
    const bool had_ended =
        was_interrupted && restored.message().find("has been completed") != absl::string_view::npos;
    if (restored.ok() || had_ended) return true;
    if (!is_excused) target.record().Fail("cannot be restored: " + restored.ToString());
    was_interrupted = true;
    return false;
  });
}

absl::Status BackupTool::RestoreOnce(FaultyCluster& target, WallTime time) {
  SimBackupClient cluster(target, disk_, random_.Split());
  backup::DirStore store(disk_, kBackupDir);
  FLOTILLA_RETURN_IF_ERROR(disk_.RemoveTree(kBackupScratch));
  FLOTILLA_ASSIGN_OR_RETURN(const backup::Catalog catalog, backup::Catalog::Load(store));
  if (target.has_faults() && random_.Chance(1, 2)) {
    cluster.DieAfterCalls(random_.Below(6 * target.run().host->Shards().size() + 2));
  } else if (target.has_faults() && random_.Chance(1, 2)) {
    ArmToolFault(disk_, random_);
  }
  return backup::Restore(catalog, {store, disk_, engines_, kBackupScratch}, cluster,
                         {.time = time, .now = [&target] { return target.true_clock().WallNow(); }})
      .status();
}

absl::StatusOr<backup::LiveRestoreProgress> BackupTool::RestoreLive(
    FaultyCluster& target, backup::KeyWriter& writer, const backup::LiveRestoreOptions& options) {
  backup::DirStore store(disk_, kBackupDir);
  FLOTILLA_RETURN_IF_ERROR(disk_.RemoveTree(kBackupScratch));
  FLOTILLA_ASSIGN_OR_RETURN(const backup::Catalog catalog, backup::Catalog::Load(store));
  const DiskCounts before = disk_.counts();
  if (target.has_faults() && random_.Chance(1, 6)) ArmToolFault(disk_, random_);
  absl::StatusOr<backup::LiveRestoreProgress> done = backup::RestoreLive(
      catalog, {store, disk_, engines_, kBackupScratch}, [&](uint32_t) { return &writer; },
      options);
  target.record().Trace("tool: live restore: " + done.status().ToString());
  if (!done.ok() && HasFailedSince(disk_, before)) done = absl::UnavailableError("a disk fault");
  EndProcess(target.record());
  return done;
}

}  // namespace flotilla::simulation
