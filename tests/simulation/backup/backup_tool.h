// Runs `backup create`, `prune` and `restore` as cli/backup/ does, on a machine with one disk. A
// command may fail only for a fault that it has met.
#ifndef FLOTILLA_TESTS_SIMULATION_BACKUP_BACKUP_TOOL_H_
#define FLOTILLA_TESTS_SIMULATION_BACKUP_BACKUP_TOOL_H_

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "backup/archiver.h"
#include "backup/live_restore.h"
#include "backup/store.h"
#include "tests/simulation/backup/dir_judge.h"
#include "tests/simulation/backup/faulty_cluster.h"
#include "tests/simulation/backup/write_ledger.h"

namespace flotilla::simulation {

class BackupTool {
 public:
  // The references outlive this object.
  BackupTool(FaultyCluster& source, const WriteLedger& ledger, const Transfers& transfers);

  // Takes backups and prunes them for as long as the source has faults.
  void WorkUnderFaults();
  // The source has healed, so a backup must succeed. Under load that is promised only while the
  // logs are within their budget, so an attempt that fails beyond it calls `stop_load`.
  void TakeLastBackup(const std::function<void()>& stop_load);
  // The writers have stopped. One `--follow` must go on through prunes, and while the logs grow by
  // entries that change no key.
  // It calls `write` between the steps of one point, so that the last writes straddle its end.
  void FollowIdleCluster(const std::function<void()>& write);
  // Sometimes runs a prune that dies right after it has removed a file.
  void InterruptPrune();
  // A backup on top of a damaged or missing file must fail, or do without that file.
  void TakeBackupOnDamage();
  // The source has been recovered, and its history must not be added to the directory.
  void ExpectOtherCluster();
  // Cuts the power, checks the directory, and returns the times that it can restore.
  std::vector<DirJudge::Choice> CheckDir();
  // Repeats the restore until it has ended.
  void Restore(FaultyCluster& target, WallTime time);
  // Runs one process of `backup restore --live`. kUnavailable stands for a fault of its disk too.
  absl::StatusOr<backup::LiveRestoreProgress> RestoreLive(
      FaultyCluster& target, backup::KeyWriter& writer, const backup::LiveRestoreOptions& options);

 private:
  // Adds more than one point as `--follow` does. Returns the result of the last attempt.
  absl::Status Create(uint64_t points, bool has_faults);
  // Makes one attempt, and tells the judge of it.
  absl::Status AddPoint(backup::Archiver& archiver, const backup::Catalog& catalog);
  // Returns false if it was interrupted.
  bool Prune(const backup::Waiter& wait = [](Duration) {});
  void PruneAroundCreate();
  absl::Status RestoreOnce(FaultyCluster& target, WallTime time);
  void EndProcess(RunRecord& record);

  FaultyCluster& source_;
  Random random_;
  Random overlaps_;
  SimDisk disk_;
  storage::MapEngineSource engines_;
  DirJudge judge_;
  const Duration interval_mean_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_BACKUP_BACKUP_TOOL_H_
