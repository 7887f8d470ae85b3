// A fake cluster, and the directory of its backup on a simulated disk.
#ifndef FLOTILLA_TESTS_BACKUP_BACKUP_RIG_H_
#define FLOTILLA_TESTS_BACKUP_BACKUP_RIG_H_

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "backup/archiver.h"
#include "backup/prune.h"
#include "backup/restore.h"
#include "base/posix/posix_background_pool.h"
#include "base/posix/posix_clock.h"
#include "base/posix/posix_disk.h"
#include "storage/disks/never_syncing_disk.h"
#include "tests/backup/fake_cluster.h"
#include <gmock/gmock.h>

namespace flotilla::backup {

using KeyValues = std::map<std::string, std::string>;

// What one process of `backup create` has.
class Writer {
 public:
  Writer(Cluster& cluster, Disk& disk);
  // Returns the time that the backup reaches.
  absl::StatusOr<WallTime> AddPoint();

 private:
  DirStore store_;
  Catalog catalog_;
  std::optional<Archiver> archiver_;
};

// A compaction on demand waits for a thread, and the simulated disk allows none.
struct Scratch {
  Scratch();
  ~Scratch();

  std::string dir;
  PosixDisk real_disk;
  storage::NeverSyncingDisk disk{real_disk};
  PosixClock clock;
  PosixBackgroundPool pool{1};
  storage::LevelDBEngineSource engines{
      {.reserved_disk_bytes = 0}, disk, clock, pool, [](const absl::Status&) {}};
};

class BackupRig : public testing::Test {
 protected:
  // A time, and what the cluster held then.
  struct Moment {
    WallTime time;
    KeyValues keys;
  };

  // Adds a point as a process of its own.
  Moment Create() { return {Writer(cluster_, disk_).AddPoint().value(), cluster_.Keys()}; }
  // Nothing happens in the ten seconds before it and after it.
  Moment Note();
  Catalog Load() { return Catalog::Load(store_).value(); }
  absl::Status RestoreInto(FakeCluster& target, WallTime time);
  // Both restore into a new cluster.
  testing::AssertionResult Restores(const Moment& moment);
  testing::AssertionResult Refuses(WallTime time);
  // The files of the three directories, with their sizes.
  std::map<std::string, uint64_t> Files();
  Workshop workshop() {
    return {store_, scratch_.disk, scratch_.engines, JoinPath(scratch_.dir, "shard")};
  }

  FakeCluster cluster_;
  simulation::SimDisk disk_{1};
  DirStore store_{disk_, "backup"};
  Scratch scratch_;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_TESTS_BACKUP_BACKUP_RIG_H_
