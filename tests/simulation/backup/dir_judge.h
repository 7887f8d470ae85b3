// Knows what the backup tool has promised about its directory, and checks that by restoring from
// it.
#ifndef FLOTILLA_TESTS_SIMULATION_BACKUP_DIR_JUDGE_H_
#define FLOTILLA_TESTS_SIMULATION_BACKUP_DIR_JUDGE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "backup/catalog.h"
#include "backup/prune.h"
#include "tests/simulation/backup/faulty_cluster.h"
#include "tests/simulation/backup/transfers.h"
#include "tests/simulation/backup/write_ledger.h"

namespace flotilla::simulation {

inline constexpr const char* kBackupDir = "/backup";
inline constexpr const char* kBackupScratch = "/scratch";

class DirJudge {
 public:
  struct Choice {
    WallTime time;
    CopyBounds bounds;
  };

  // The references outlive this object. The directory lies on `disk`.
  DirJudge(FaultyCluster& source, const WriteLedger& ledger, const Transfers& transfers,
           SimDisk& disk);

  // The tool reports each attempt to add a point, with the wall times that it has seen.
  void OnAttemptBegun();
  void OnClock(WallTime time) { attempt_of_[time] = attempts_.size() - 1; }
  void OnAttemptEnded() { attempts_.back().ended = source_.now(); }
  void OnPointAdded(const backup::Catalog& catalog);
  void OnPruneBegun(const backup::Catalog& catalog, const backup::PruneOptions& options);

  // These need a working disk. The first restores the newest point.
  void CheckNewest();
  // Restores every point and some times between them, and returns those that were not refused.
  std::vector<Choice> CheckAll();

 private:
  struct Attempt {
    Duration began{};
    Duration ended{};
  };

  // Returns nullopt if there is no point, or if one that was promised is missing.
  std::optional<backup::Catalog> LoadCatalog();
  const Attempt& AttemptOf(const backup::Point& point) const;
  bool HasTrueTime(const backup::Point& point) const;
  Choice ChoiceOf(const backup::Point& point) const;
  CopyBounds BoundsAt(const backup::Catalog& catalog, WallTime time,
                      const std::vector<backup::Recipe>& recipes) const;
  // Returns false if the restore refuses the time.
  bool CheckRestore(const backup::Catalog& catalog, const Choice& choice, bool may_refuse);

  FaultyCluster& source_;
  const WriteLedger& ledger_;
  const Transfers& transfers_;
  backup::DirStore store_;
  Random random_;
  SimDisk scratch_{0};
  storage::MapEngineSource engines_;
  std::vector<Attempt> attempts_;
  // A point's time is a reading of some clock, which tells the attempt that has made it.
  std::map<WallTime, size_t> attempt_of_;
  uint64_t last_promised_ = 0;
  Duration last_promise_began_{};
  // The points from this number on must stay.
  uint64_t first_kept_ = 1;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_BACKUP_DIR_JUDGE_H_
