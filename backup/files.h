// Reads the points, the tables and the log of a backup, and compares their checksums.
#ifndef FLOTILLA_BACKUP_FILES_H_
#define FLOTILLA_BACKUP_FILES_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "backup/catalog.h"
#include "backup/point.h"
#include "backup/store.h"

namespace flotilla::backup {

// Here and below, kDataLoss names a file that is missing or damaged.
absl::StatusOr<Point> ReadPoint(Store& store, const std::string& name);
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

// A queue of files to check. It reads each once, however many bases and pieces name it.
class FileCheck {
 public:
  explicit FileCheck(Store& store) : store_(store) {}

  void Add(const Base& base);
  void Add(const LogPiece& piece) { queue_[NameOf(piece)].pieces.push_back(piece); }
  // These two add the bases and pieces that their argument lists.
  void Add(const Recipe& recipe);
  void Add(const Point& point);
  void AddPointFile(const std::string& name) { queue_.try_emplace(name); }
  void Clear() { queue_.clear(); }

  bool empty() const { return queue_.empty(); }
  // Returns the bytes that it has checked. A file that fails stays in the queue.
  absl::StatusOr<uint64_t> CheckNext();
  absl::Status CheckAll();

 private:
  // A file with neither is a point.
  struct Contents {
    std::optional<storage::SnapshotFile> table;
    std::vector<LogPiece> pieces;
  };

  Store& store_;
  std::map<std::string, Contents> queue_;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_BACKUP_FILES_H_
