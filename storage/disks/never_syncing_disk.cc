#include "storage/disks/never_syncing_disk.h"

#include <utility>

#include "base/status_macros.h"

namespace flotilla::storage {
namespace {

class NeverSyncingFile : public File {
 public:
  explicit NeverSyncingFile(std::unique_ptr<File> file) : file_(std::move(file)) {}

  absl::Status Sync() override { return absl::OkStatus(); }

  absl::StatusOr<std::string> Read(uint64_t offset, size_t size) const override {
    return file_->Read(offset, size);
  }
  bool ReadCached(uint64_t offset, size_t size, char* out) const override {
    return file_->ReadCached(offset, size, out);
  }
  absl::Status Write(uint64_t offset, std::string_view data) override {
    return file_->Write(offset, data);
  }
  absl::Status DropCache() override { return file_->DropCache(); }
  absl::Status Truncate(uint64_t size) override { return file_->Truncate(size); }
  absl::Status Allocate(uint64_t size) override { return file_->Allocate(size); }
  absl::StatusOr<uint64_t> Size() const override { return file_->Size(); }
  absl::Status Close() override { return file_->Close(); }

 private:
  const std::unique_ptr<File> file_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<File>> NeverSyncingDisk::Open(const std::string& path,
                                                             OpenMode mode) {
  FLOTILLA_ASSIGN_OR_RETURN(std::unique_ptr<File> file, disk_.Open(path, mode));
  return std::make_unique<NeverSyncingFile>(std::move(file));
}

absl::Status NeverSyncingDisk::SyncDir(const std::string& dir) {
  FLOTILLA_ASSIGN_OR_RETURN(const bool exists, disk_.Exists(dir));
  return exists ? absl::OkStatus() : absl::NotFoundError(dir + ": no such folder");
}

}  // namespace flotilla::storage
