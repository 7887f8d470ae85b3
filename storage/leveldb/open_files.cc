#include "storage/leveldb/open_files.h"

#include <utility>
#include <vector>

#include "base/status_macros.h"

namespace flotilla::storage {

SometimesOpenFile::~SometimesOpenFile() { files_.Forget(*this); }

absl::StatusOr<std::string> SometimesOpenFile::Read(uint64_t offset, size_t size) const {
  FLOTILLA_ASSIGN_OR_RETURN(const std::shared_ptr<File> file, Use());
  return file->Read(offset, size);
}

bool SometimesOpenFile::ReadCached(uint64_t offset, size_t size, char* out) const {
  const std::shared_ptr<File> file = UseIfOpen();
  return file != nullptr && file->ReadCached(offset, size, out);
}

absl::StatusOr<std::shared_ptr<File>> SometimesOpenFile::Use() const {
  if (std::shared_ptr<File> file = UseIfOpen()) return file;
  return files_.OpenNow(*this);
}

std::shared_ptr<File> SometimesOpenFile::UseIfOpen() const {
  MutexLock lock(mu_);
  used_ = true;
  return file_;
}

absl::StatusOr<std::unique_ptr<SometimesOpenFile>> OpenFiles::Open(const std::string& path,
                                                                   OpenedFileCheck check) {
  std::unique_ptr<SometimesOpenFile> file(new SometimesOpenFile(*this, path, std::move(check)));
  FLOTILLA_RETURN_IF_ERROR(file->Use().status());
  return file;
}

size_t OpenFiles::open() const {
  MutexLock lock(mu_);
  return ring_.size();
}

void OpenFiles::MakeRoom() {
  std::vector<std::shared_ptr<File>> closed;  // after the lock is free
  MutexLock lock(mu_);
  while (ring_.size() + opening_ >= max_) {
    closed.push_back(TakeOldest());
    if (closed.back() == nullptr) break;
  }
  ++opening_;
}

absl::StatusOr<std::shared_ptr<File>> OpenFiles::OpenNow(const SometimesOpenFile& file) {
  MakeRoom();
  absl::StatusOr<std::unique_ptr<File>> opened = disk_.Open(file.path_, OpenMode::kReadOnly);
  // Other code has used more than its share of descriptors, so close some of ours and retry.
  while (absl::IsResourceExhausted(opened.status()) && CloseOne()) {
    opened = disk_.Open(file.path_, OpenMode::kReadOnly);
  }
  if (opened.ok() && file.check_ != nullptr) {
    if (absl::Status checked = file.check_(**opened); !checked.ok()) opened = std::move(checked);
  }
  std::shared_ptr<File> mine;  // closed after the locks are free, when another thread was faster
  if (opened.ok()) mine = std::move(*opened);
  MutexLock lock(mu_);
  --opening_;
  FLOTILLA_RETURN_IF_ERROR(opened.status());
  MutexLock file_lock(file.mu_);
  if (file.file_ == nullptr) {
    file.file_ = std::move(mine);
    file.place_ = ring_.insert(ring_.end(), &file);
  }
  return file.file_;
}

// The file is being destroyed: nobody reads it.
void OpenFiles::Forget(const SometimesOpenFile& file) {
  MutexLock lock(mu_);
  if (file.place_.has_value()) ring_.erase(*file.place_);
}

bool OpenFiles::CloseOne() {
  std::shared_ptr<File> closed;  // after the lock is free
  MutexLock lock(mu_);
  closed = TakeOldest();
  return closed != nullptr;
}

// Goes around twice at most: the first round may find all of them used.
std::shared_ptr<File> OpenFiles::TakeOldest() {
  for (size_t looks = 2 * ring_.size(); looks > 0; --looks) {
    const SometimesOpenFile& file = *ring_.front();
    ring_.splice(ring_.end(), ring_, ring_.begin());
    MutexLock lock(file.mu_);
    const bool is_read = file.file_.use_count() > 1;
    if (is_read || std::exchange(file.used_, false)) continue;
    ring_.erase(*std::exchange(file.place_, std::nullopt));
    return std::exchange(file.file_, nullptr);
  }
  return nullptr;
}

}  // namespace flotilla::storage
