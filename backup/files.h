// Reads the tables and the log of a backup, and compares their checksums.
#ifndef FLOTILLA_BACKUP_FILES_H_
#define FLOTILLA_BACKUP_FILES_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "backup/point.h"
#include "backup/store.h"

namespace flotilla::backup {

// Here and below, kDataLoss names a file that is missing or damaged.
absl::StatusOr<std::string> ReadTable(Store& store, const storage::SnapshotFile& table);

class LogReader {
 public:
  explicit LogReader(Store& store) : store_(store) {}
  absl::StatusOr<std::vector<raft::Entry>> Read(const LogPiece& piece);

 private:
  Store& store_;
  // Neighbouring pieces mostly share a file, so the last one stays.
  std::string name_;
  std::string file_;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_BACKUP_FILES_H_
