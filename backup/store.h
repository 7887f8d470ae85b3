// Where the files of a backup lie. A file appears whole or not at all.
#ifndef FLOTILLA_BACKUP_STORE_H_
#define FLOTILLA_BACKUP_STORE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "base/clock.h"
#include "base/disk.h"

namespace flotilla::backup {

inline constexpr const char* kPointsDir = "points";
inline constexpr const char* kTablesDir = "tables";
inline constexpr const char* kLogDir = "log";

// `create` holds these two while it runs. Release 0.2.0 takes only the first.
inline constexpr const char* kWriterLock = "LOCK";
inline constexpr const char* kCreateLock = "LOCK-create";
// Its holder may rely on files that no point names. Nothing is removed meanwhile.
inline constexpr const char* kFilesLock = "LOCK-files";
inline constexpr const char* kPruneLock = "LOCK-prune";

// Lets time pass, on the clock of whoever hosts this code.
using Waiter = std::function<void(Duration)>;

// A name is one of the three directories, a slash and a plain name.
class Store {
 public:
  virtual ~Store() = default;
  virtual absl::Status Put(const std::string& name, std::string_view bytes) = 0;
  // kNotFound when the file is missing.
  virtual absl::StatusOr<std::string> Get(const std::string& name) = 0;
  // Returns the plain names, sorted.
  virtual absl::StatusOr<std::vector<std::string>> List(const std::string& dir) = 0;
  // kFailedPrecondition while another process has the lock.
  virtual absl::StatusOr<std::unique_ptr<FileLock>> Lock(const char* name) = 0;
};

// kFailedPrecondition when the other process keeps the lock for longer than `patience`.
absl::StatusOr<std::unique_ptr<FileLock>> AwaitLock(Store& store, const char* name,
                                                    Duration patience, const Waiter& wait);

// Each file is durable when Put returns, and a point only after all tables.
class DirStore final : public Store {
 public:
  DirStore(Disk& disk, std::string root) : disk_(disk), root_(std::move(root)) {}

  // Makes the directories, and keeps a second writer out. kFailedPrecondition when there is one, or
  // when the root holds anything but a backup.
  absl::Status Create(const Waiter& wait = [](Duration) {});

  absl::Status Put(const std::string& name, std::string_view bytes) override;
  absl::StatusOr<std::string> Get(const std::string& name) override;
  absl::StatusOr<std::vector<std::string>> List(const std::string& dir) override;
  absl::StatusOr<std::unique_ptr<FileLock>> Lock(const char* name) override;

  // Like Put, for a file that makes others needless. It gets its name only after it has been read
  // back from the device. kDataLoss when it differs; an older file of that name then stays.
  absl::Status PutAndVerify(const std::string& name, std::string_view bytes);
  absl::StatusOr<uint64_t> SizeOf(const std::string& name);
  // Makes the names in one of the three directories durable, whichever process has put them there.
  absl::Status Sync(const char* dir);
  // A crash may bring the file back. Only Prune can tell that a file is needless.
  absl::Status Remove(const std::string& name);

 private:
  Disk& disk_;
  const std::string root_;
  std::unique_ptr<FileLock> create_lock_;
  std::unique_ptr<FileLock> writer_lock_;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_BACKUP_STORE_H_
