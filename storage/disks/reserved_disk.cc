#include "storage/disks/reserved_disk.h"

#include <algorithm>
#include <utility>

#include "base/limit.h"
#include "base/status_macros.h"

namespace flotilla::storage {
namespace {

// Retries are bounded: others may take the released space first, or the error may have another
// cause.
constexpr int kReleaseTries = 5;
constexpr uint64_t kDiskBlockBytes = 4096;
// A name, a directory, a few blocks of the file system's own.
constexpr uint64_t kNameBytes = kDiskBlockBytes;
// With less free space than this, an error may be due to a full disk.
constexpr uint64_t kLittleBytes = 1 << 20;
constexpr uint64_t kRefillStepBytes = 32 * kDiskBlockBytes;
// Writers that ask for the free space wait while the reserve grows.
FLOTILLA_LIMIT(uint64_t, kReserveGrowthBytes, 256 << 20, 1 << 20);

// How much reserve to release for a write of `bytes` in step `i`. It starts at the write's own
// size, because others may take any surplus. It then grows, because a file system's overhead is
// unpredictable.
constexpr uint64_t PieceFor(uint64_t bytes, int i) {
  const uint64_t blocks = (bytes + kDiskBlockBytes - 1) / kDiskBlockBytes * kDiskBlockBytes;
  return i == 0 ? blocks : blocks + (uint64_t{16} << (2 * i)) * kDiskBlockBytes;
}

const absl::Status& StatusOf(const absl::Status& status) { return status; }
template <typename Value>
const absl::Status& StatusOf(const absl::StatusOr<Value>& value) {
  return value.status();
}

}  // namespace

// The lock keeps other threads from resizing the reserve during the retries.
template <typename Write>
auto ReservedDisk::WithSpace(uint64_t bytes, uint64_t leave, Write write) {
  auto result = write();
  if (!absl::IsResourceExhausted(StatusOf(result))) return result;
  MutexLock lock(mu_);
  const uint64_t before = FreeNow();
  int step = 0;
  for (int i = 0; i < kReleaseTries && absl::IsResourceExhausted(StatusOf(result)); ++i) {
    const uint64_t piece = PieceFor(bytes, step);
    const uint64_t free = FreeNow();
    if (!GiveUp(piece, leave)) break;
    result = write();
    // Another program that has taken this piece would take a larger one too.
    if (step == 0 || FreeNow() >= free + piece / 2) ++step;
  }
  TakeBack(before);
  return result;
}

// kResourceExhausted may also mean too many open files, so this checks what is missing.
template <typename Create>
auto ReservedDisk::WithInode(Create create) {
  auto result = create();
  for (int i = 0; i < kReleaseTries && absl::IsResourceExhausted(StatusOf(result)); ++i) {
    MutexLock lock(mu_);
    if (disk_.FreeInodes(ParentDir(path_)).value_or(1) > 0 || !GiveUpInode()) break;
    result = create();
  }
  if (!absl::IsResourceExhausted(StatusOf(result)) || FreeNow() >= kLittleBytes) return result;
  return WithSpace(kNameBytes, 0, create);
}

template <typename Free>
auto ReservedDisk::KeepingSpace(Free free) {
  std::optional<uint64_t> before;
  {
    MutexLock lock(mu_);
    if (Missing() > 0) before = FreeNow();
  }
  auto done = free();
  MutexLock lock(mu_);
  if (before.has_value()) TakeBack(*before);
  TakeInodes();
  return done;
}

bool ReservedDisk::IsShort() {
  MutexLock lock(mu_);
  return Missing() > 0;
}

absl::Status ReservedDisk::TruncateInSteps(File& file, uint64_t size) {
  for (uint64_t left = file.Size().value_or(0); left > size + kRefillStepBytes && IsShort();) {
    left -= kRefillStepBytes;
    FLOTILLA_RETURN_IF_ERROR(KeepingSpace([&] { return file.Truncate(left); }));
  }
  return KeepingSpace([&] { return file.Truncate(size); });
}

class ReservedDisk::GrowingFile : public File {
 public:
  enum class Kind { kTable, kRemoved, kOther };

  GrowingFile(ReservedDisk& disk, std::unique_ptr<File> file, Kind kind)
      : disk_(disk), file_(std::move(file)), kind_(kind) {}

  absl::StatusOr<std::string> Read(uint64_t offset, size_t size) const override {
    return file_->Read(offset, size);
  }
  absl::Status Write(uint64_t offset, std::string_view data) override {
    const uint64_t leave = kind_ == Kind::kTable ? KeptFromTables(disk_.bytes_) : 0;
    return disk_.WithSpace(data.size(), leave, [&] { return file_->Write(offset, data); });
  }
  absl::Status Sync() override { return file_->Sync(); }
  absl::Status DropCache() override { return file_->DropCache(); }
  absl::Status Truncate(uint64_t size) override {
    // A table is truncated only to discard it. A crash between steps could damage other files.
    if (kind_ != Kind::kOther) return disk_.TruncateInSteps(*file_, size);
    return disk_.KeepingSpace([&] { return file_->Truncate(size); });
  }
  // Allocating can wait, so it leaves the reserve alone.
  absl::Status Allocate(uint64_t size) override { return file_->Allocate(size); }
  void BypassCache() override { file_->BypassCache(); }
  absl::StatusOr<uint64_t> Size() const override { return file_->Size(); }
  absl::Status Close() override { return file_->Close(); }

 private:
  ReservedDisk& disk_;
  const std::unique_ptr<File> file_;
  const Kind kind_;
};

ReservedDisk::ReservedDisk(Disk& disk, std::string path, uint64_t bytes)
    : disk_(disk),
      path_(std::move(path)),
      extra_dir_(JoinPath(ParentDir(path_), "reserved")),
      extra_path_(JoinPath(extra_dir_, path_.substr(path_.rfind('/') + 1))),
      bytes_(bytes) {}

// --- The bytes.

absl::StatusOr<uint64_t> ReservedDisk::SizeOf(const std::string& path) {
  const absl::StatusOr<std::unique_ptr<File>> file = disk_.Open(path, OpenMode::kReadOnly);
  if (absl::IsNotFound(file.status())) return uint64_t{0};
  FLOTILLA_RETURN_IF_ERROR(file.status());
  return (*file)->Size();
}

absl::Status ReservedDisk::Resize(const std::string& path, uint64_t bytes) {
  FLOTILLA_ASSIGN_OR_RETURN(const uint64_t before, SizeOf(path));
  if (bytes == before) return absl::OkStatus();
  FLOTILLA_ASSIGN_OR_RETURN(const std::unique_ptr<File> file,
                            disk_.Open(path, OpenMode::kCreateOrReuse));
  FLOTILLA_RETURN_IF_ERROR(bytes > before ? file->Allocate(bytes) : file->Truncate(bytes));
  // Some file systems free space only on sync. A failure is harmless: the file holds no data. A
  // step of a refill is not worth a sync.
  if (bytes < before || bytes > before + kLittleBytes) file->Sync().IgnoreError();
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> ReservedDisk::Size() {
  if (size_.has_value()) return *size_;
  FLOTILLA_ASSIGN_OR_RETURN(const bool exists, disk_.Exists(path_));
  if (!exists) return uint64_t{0};
  FLOTILLA_ASSIGN_OR_RETURN(const uint64_t usual, SizeOf(path_));
  FLOTILLA_ASSIGN_OR_RETURN(const uint64_t extra, SizeOf(extra_path_));
  size_ = usual + extra;
  // The work for which an earlier process has enlarged the reserve may still be to do.
  if (extra > 0) full_bytes_ = std::max(full_bytes_, *size_);
  return *size_;
}

absl::Status ReservedDisk::SetSize(uint64_t bytes) {
  size_.reset();
  FLOTILLA_RETURN_IF_ERROR(Resize(path_, std::min(bytes, bytes_)));
  FLOTILLA_RETURN_IF_ERROR(Resize(extra_path_, bytes - std::min(bytes, bytes_)));
  size_ = bytes;
  return absl::OkStatus();
}

bool ReservedDisk::GiveUp(uint64_t bytes, uint64_t leave) {
  const uint64_t size = Size().value_or(0);
  return size > leave && SetSize(size - std::min(size - leave, bytes)).ok();
}

uint64_t ReservedDisk::Missing() {
  const uint64_t size = Size().value_or(UINT64_MAX);
  return size_.has_value() && size < full_bytes_ ? full_bytes_ - size : 0;
}

void ReservedDisk::TakeBack(uint64_t before) {
  const uint64_t missing = Missing();
  if (missing == 0) return;
  const uint64_t now = FreeNow();
  const uint64_t more = std::min(missing, now - std::min(now, before));
  // Try smaller sizes: others may have taken space first, and some file systems keep the last few
  // blocks for themselves.
  for (uint64_t part = more; part >= kDiskBlockBytes; part /= 2) {
    const uint64_t wanted = full_bytes_ - missing + part;
    if (Size().value_or(wanted) >= wanted || SetSize(wanted).ok()) return;
  }
}

absl::Status ReservedDisk::Refill() {
  MutexLock lock(mu_);
  FLOTILLA_ASSIGN_OR_RETURN(const uint64_t size, Size());
  FLOTILLA_ASSIGN_OR_RETURN(const uint64_t free, disk_.FreeBytes(ParentDir(path_)));
  const uint64_t wanted = std::min(bytes_, (size + free) / 2);
  // Skip small refills.
  if (wanted < size + std::max(bytes_ / 16, uint64_t{1})) return absl::OkStatus();
  return SetSize(wanted);
}

absl::StatusOr<uint64_t> ReservedDisk::FreeBytes(const std::string& dir) {
  // A later call retries a failed refill.
  if (JoinPath(dir, path_.substr(path_.rfind('/') + 1)) == path_) Refill().IgnoreError();
  // Read both sizes under the lock, because space moves between them.
  MutexLock lock(mu_);
  FLOTILLA_ASSIGN_OR_RETURN(const uint64_t free, disk_.FreeBytes(dir));
  return free + Size().value_or(0);
}

void ReservedDisk::ResizeReserve(uint64_t extra_bytes, uint64_t inodes) {
  if (bytes_ == 0) return;
  Refill().IgnoreError();
  MutexLock lock(mu_);
  if (Inodes().size() < inodes) disk_.CreateDir(extra_dir_).IgnoreError();
  full_inodes_ = inodes;
  TakeInodes();
  while (Inodes().size() > inodes && GiveUpInode()) continue;
  const uint64_t size = Size().value_or(0);
  const uint64_t affordable = std::min(size / 2 + FreeNow() / 2, size + kReserveGrowthBytes);
  full_bytes_ = std::min(bytes_ + extra_bytes, std::max(full_bytes_, affordable));
  const uint64_t wanted = std::min(full_bytes_, std::max(size, affordable));
  // The next call retries after a failure.
  if (wanted != size && std::max(wanted, size) > bytes_) SetSize(wanted).IgnoreError();
}

uint64_t ReservedDisk::ReservedBytes() {
  MutexLock lock(mu_);
  return Size().value_or(0);
}

// --- The inodes.

std::set<std::string>& ReservedDisk::Inodes() {
  if (inodes_.has_value()) return *inodes_;
  inodes_.emplace();
  for (std::string& name : disk_.List(extra_dir_).value_or(std::vector<std::string>())) {
    if (JoinPath(extra_dir_, name) != extra_path_) inodes_->insert(std::move(name));
  }
  return *inodes_;
}

bool ReservedDisk::GiveUpInode() {
  if (Inodes().empty()) return false;
  const absl::Status removed = disk_.Remove(JoinPath(extra_dir_, *Inodes().begin()));
  if (!removed.ok() && !absl::IsNotFound(removed)) return false;
  Inodes().erase(Inodes().begin());
  return true;
}

void ReservedDisk::TakeInodes() {
  for (uint64_t number = 0; number < full_inodes_ && Inodes().size() < full_inodes_; ++number) {
    std::string name = std::to_string(number);
    if (Inodes().contains(name)) continue;
    if (!disk_.Open(JoinPath(extra_dir_, name), OpenMode::kCreateOrReuse).ok()) return;
    Inodes().insert(std::move(name));
  }
}

absl::StatusOr<uint64_t> ReservedDisk::FreeInodes(const std::string& dir) {
  MutexLock lock(mu_);
  FLOTILLA_ASSIGN_OR_RETURN(const uint64_t free, disk_.FreeInodes(dir));
  return free + std::min<uint64_t>(Inodes().size(), UINT64_MAX - free);
}

// --- What may need space.

absl::StatusOr<std::unique_ptr<File>> ReservedDisk::Open(const std::string& path, OpenMode mode) {
  if (mode == OpenMode::kReadOnly) return disk_.Open(path, mode);
  auto file = WithInode([&] { return disk_.Open(path, mode); });
  FLOTILLA_RETURN_IF_ERROR(file.status());
  const auto kind = path.ends_with(".ldb") ? GrowingFile::Kind::kTable : GrowingFile::Kind::kOther;
  return std::make_unique<GrowingFile>(*this, *std::move(file), kind);
}

absl::Status ReservedDisk::Remove(const std::string& path) {
  return KeepingSpace([&] { return disk_.Remove(path); });
}

absl::StatusOr<std::unique_ptr<File>> ReservedDisk::RemoveAndHold(const std::string& path) {
  auto file = KeepingSpace([&] { return disk_.RemoveAndHold(path); });
  if (!file.ok() || *file == nullptr) return file;
  return std::make_unique<GrowingFile>(*this, *std::move(file), GrowingFile::Kind::kRemoved);
}

void ReservedDisk::RemoveTablesGradually(const std::string& dir) {
  for (const std::string& name : disk_.List(dir).value_or(std::vector<std::string>())) {
    if (name.ends_with(".ldb")) RemoveGradually(JoinPath(dir, name)).IgnoreError();
  }
}

absl::Status ReservedDisk::RemoveTree(const std::string& dir) {
  // A checkpoint or an old state may hold the last links to a whole shard's tables.
  if (IsShort()) RemoveTablesGradually(dir);
  return KeepingSpace([&] { return disk_.RemoveTree(dir); });
}

absl::Status ReservedDisk::Rename(const std::string& from, const std::string& to) {
  // It may replace a file.
  return KeepingSpace(
      [&] { return WithSpace(kNameBytes, 0, [&] { return disk_.Rename(from, to); }); });
}

absl::Status ReservedDisk::Link(const std::string& from, const std::string& to) {
  return WithInode([&] { return disk_.Link(from, to); });
}

absl::Status ReservedDisk::CreateDir(const std::string& dir) {
  return WithInode([&] { return disk_.CreateDir(dir); });
}

absl::StatusOr<std::unique_ptr<FileLock>> ReservedDisk::Lock(const std::string& path) {
  return WithInode([&] { return disk_.Lock(path); });
}

}  // namespace flotilla::storage
