// Where the files of a backup lie. A file is written once, and whole.
#ifndef FLOTILLA_BACKUP_STORE_H_
#define FLOTILLA_BACKUP_STORE_H_

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "base/disk.h"

namespace flotilla::backup {

inline constexpr const char* kPointsFolder = "points";
inline constexpr const char* kTablesFolder = "tables";
inline constexpr const char* kLogFolder = "log";

// A name is one of the three folders, a slash and a plain name.
class Store {
 public:
  virtual ~Store() = default;
  virtual absl::Status Put(const std::string& name, std::string_view bytes) = 0;
  // kNotFound when the file is missing.
  virtual absl::StatusOr<std::string> Get(const std::string& name) = 0;
  // Returns the plain names, sorted.
  virtual absl::StatusOr<std::vector<std::string>> List(const std::string& folder) = 0;
};

// Each file is durable when Put returns.
class FolderStore final : public Store {
 public:
  FolderStore(Disk& disk, std::string root) : disk_(disk), root_(std::move(root)) {}

  // Makes the folders. kFailedPrecondition when the root holds anything but a backup.
  absl::Status Create();

  absl::Status Put(const std::string& name, std::string_view bytes) override;
  absl::StatusOr<std::string> Get(const std::string& name) override;
  absl::StatusOr<std::vector<std::string>> List(const std::string& folder) override;

 private:
  Disk& disk_;
  const std::string root_;
  std::unique_ptr<FileLock> lock_;  // keeps a second writer out
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_BACKUP_STORE_H_
