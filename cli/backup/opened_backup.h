// A backup that is ready to be read, with a scratch directory that goes when this does.
#ifndef FLOTILLA_CLI_BACKUP_OPENED_BACKUP_H_
#define FLOTILLA_CLI_BACKUP_OPENED_BACKUP_H_

#include <memory>
#include <optional>
#include <string>

#include "backup/catalog.h"
#include "backup/rebuilt_shard.h"
#include "base/posix/posix_background_pool.h"
#include "base/posix/posix_clock.h"
#include "base/posix/posix_disk.h"
#include "cli/backup/scratch_dir.h"
#include "storage/disks/never_syncing_disk.h"
#include "storage/leveldb/leveldb_engine_source.h"

namespace flotilla::cli {

class OpenedBackup {
 public:
  // `source` is a directory, a tar archive, or "-" for an archive on `in`. An empty `scratch`
  // stands for the system's directory of temporary files. The catalog has a point at least.
  static absl::StatusOr<std::unique_ptr<OpenedBackup>> Open(const std::string& source,
                                                            std::istream& in,
                                                            const std::string& scratch);
  // For a directory that is no backup, where only the workshop is of use.
  static absl::StatusOr<std::unique_ptr<OpenedBackup>> WithoutCatalog(const std::string& dir,
                                                                      const std::string& scratch);

  const backup::Catalog& catalog() const { return catalog_; }
  backup::Workshop workshop() {
    return {*store_, disk_, engines_, JoinPath(scratch_->path(), "shard")};
  }

 private:
  OpenedBackup();
  absl::Status OpenStore(const std::string& source, std::istream& in);

  std::unique_ptr<ScratchDir> scratch_;
  PosixDisk real_disk_;
  // Nothing in the scratch directory needs to survive a crash.
  storage::NeverSyncingDisk disk_{real_disk_};
  PosixClock clock_;
  PosixBackgroundPool compactions_{1};
  storage::LevelDBEngineSource engines_;
  std::optional<backup::DirStore> store_;
  backup::Catalog catalog_;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_BACKUP_OPENED_BACKUP_H_
