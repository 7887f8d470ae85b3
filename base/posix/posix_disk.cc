#include "base/posix/posix_disk.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "base/status_macros.h"

namespace flotilla {

namespace {

// Data directories and backups hold users' data and password hashes.
constexpr mode_t kFileMode = 0600;
constexpr mode_t kDirMode = 0700;

// Owns a descriptor.
class Descriptor {
 public:
  explicit Descriptor(int fd) : fd_(fd) {}
  Descriptor(Descriptor&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  Descriptor& operator=(Descriptor&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  ~Descriptor() {
    if (fd_ >= 0) ::close(fd_);
  }

  int get() const { return fd_; }
  // The result of close: 0, or -1 with errno.
  int Close() { return fd_ < 0 ? 0 : ::close(std::exchange(fd_, -1)); }

 private:
  int fd_;
};

// Calls again after a signal.
template <typename Call>
auto Retry(Call call) {
  auto result = call();
  while (result < 0 && errno == EINTR) result = call();
  return result;
}

absl::StatusOr<Descriptor> OpenDescriptor(PosixDescriptorReserve& reserve, const std::string& path,
                                          int flags) {
  const int fd = reserve.Run(
      [&] { return Retry([&] { return ::open(path.c_str(), flags | O_CLOEXEC, kFileMode); }); });
  if (fd < 0) return DiskError(errno, "open " + path);
  return Descriptor(fd);
}

// Its own number will do when there is none above.
Descriptor MoveAbove(int first, Descriptor descriptor) {
  if (descriptor.get() >= first) return descriptor;
  const int moved = ::fcntl(descriptor.get(), F_DUPFD_CLOEXEC, first);
  return moved < 0 ? std::move(descriptor) : Descriptor(moved);
}

// O_DIRECT needs memory, offsets and sizes that are aligned like this.
struct alignas(4096) DirectBlock {
  char bytes[4096];
};

class PosixFile : public File {
 public:
  PosixFile(Descriptor descriptor, std::string path)
      : descriptor_(std::move(descriptor)), path_(std::move(path)) {}

  absl::StatusOr<std::string> Read(uint64_t offset, size_t size) const override {
    SetDirect(false);
    std::string data(size, '\0');
    size_t done = 0;
    while (done < size) {
      const ssize_t got = Retry([&] {
        return ::pread(descriptor_.get(), data.data() + done, size - done,
                       static_cast<off_t>(offset + done));
      });
      if (got < 0) return Error("read");
      if (got == 0) break;
      done += static_cast<size_t>(got);
    }
    data.resize(done);
    return data;
  }

  // A kernel or file system without RWF_NOWAIT refuses the call, which counts as a miss.
  bool ReadCached(uint64_t offset, size_t size, char* out) const override {
    if (is_direct_) return false;
    const iovec into{.iov_base = out, .iov_len = size};
    return ::preadv2(descriptor_.get(), &into, 1, static_cast<off_t>(offset), RWF_NOWAIT) ==
           static_cast<ssize_t>(size);
  }

  absl::Status Write(uint64_t offset, std::string_view data) override {
    const uint64_t end = offset + data.size();
    while (!data.empty()) {
      if ((offset | data.size()) % sizeof(DirectBlock) != 0) SetDirect(false);
      const std::string_view piece = is_direct_ ? AlignedStartOf(data) : data;
      const ssize_t put = Retry([&] {
        return ::pwrite(descriptor_.get(), piece.data(), piece.size(), static_cast<off_t>(offset));
      });
      // The device needs larger blocks.
      if (put < 0 && errno == EINVAL && SetDirect(false)) continue;
      if (put < 0) return Error("write");
      data.remove_prefix(static_cast<size_t>(put));
      offset += static_cast<uint64_t>(put);
    }
    return is_direct_ ? absl::OkStatus() : WriteBehind(end);
  }

  // Not retried after a signal either: what an interrupted sync did is not known.
  absl::Status Sync() override {
    if (!written_behind_.ok()) return written_behind_;
    return ::fdatasync(descriptor_.get()) == 0 ? absl::OkStatus() : Error("sync");
  }

  // On a file system in memory it does nothing; there nothing is durable either.
  absl::Status DropCache() override {
    const int error = ::posix_fadvise(descriptor_.get(), 0, 0, POSIX_FADV_DONTNEED);
    return error == 0 ? absl::OkStatus() : DiskError(error, "drop the cache of " + path_);
  }

  absl::Status Truncate(uint64_t size) override {
    const int result =
        Retry([&] { return ::ftruncate(descriptor_.get(), static_cast<off_t>(size)); });
    return result == 0 ? absl::OkStatus() : Error("truncate");
  }

  absl::Status Allocate(uint64_t size) override {
    struct stat info;
    if (::fstat(descriptor_.get(), &info) != 0) return Error("stat");
    // The kernel visits every page of the range, so this skips a start that has no holes.
    const off_t from = info.st_blocks * S_BLKSIZE >= info.st_size ? info.st_size : 0;
    const off_t bytes = static_cast<off_t>(size) - from;
    // Where the file system cannot allocate, the C library writes single bytes.
    const bool was_direct = SetDirect(false);
    int error = bytes <= 0 ? 0 : EINTR;
    while (error == EINTR) error = ::posix_fallocate(descriptor_.get(), from, bytes);
    SetDirect(was_direct);
    return error == 0 ? absl::OkStatus() : DiskError(error, "allocate " + path_);
  }

  // The page cache costs a small sync much of its CPU time, and may write a whole large folio for
  // it.
  void BypassCache() override { SetDirect(true); }

  absl::StatusOr<uint64_t> Size() const override {
    struct stat info;
    if (::fstat(descriptor_.get(), &info) != 0) return Error("stat");
    return static_cast<uint64_t>(info.st_size);
  }

  absl::Status Close() override {
    return descriptor_.Close() == 0 ? absl::OkStatus() : Error("close");
  }

 private:
  // Returns whether the mode has changed.
  bool SetDirect(bool direct) const {
    if (direct == is_direct_ || ::fcntl(descriptor_.get(), F_SETFL, direct ? O_DIRECT : 0) != 0) {
      return false;
    }
    is_direct_ = direct;
    return true;
  }
  std::string_view AlignedStartOf(std::string_view data) {
    constexpr size_t kPieceBytesMax = 1 << 20;
    const size_t size = std::min(data.size(), kPieceBytesMax);
    if (aligned_.size() * sizeof(DirectBlock) < size) aligned_.resize(size / sizeof(DirectBlock));
    std::memcpy(aligned_.data(), data.data(), size);
    return {reinterpret_cast<const char*>(aligned_.data()), size};
  }

  // Has the device write a large file while it grows, and waits for what is not new: while it has
  // megabytes to write at once, each sync of the log takes tens of milliseconds, and with it every
  // write of every shard (RocksDB: strict_bytes_per_sync).
  absl::Status WriteBehind(uint64_t end) {
    constexpr uint64_t kStepBytes = 256 << 10;
    if (end < begun_upto_ + kStepBytes) return absl::OkStatus();
    const bool written = Range(begun_upto_, end, SYNC_FILE_RANGE_WRITE) &&
                         Range(waited_upto_, begun_upto_, SYNC_FILE_RANGE_WAIT_BEFORE);
    // The kernel tells it once: no later sync would hear of it.
    if (!written) written_behind_ = Error("write");
    waited_upto_ = std::exchange(begun_upto_, end);
    return written_behind_;
  }
  bool Range(uint64_t from, uint64_t to, unsigned flags) const {
    return from == to || ::sync_file_range(descriptor_.get(), static_cast<off64_t>(from),
                                           static_cast<off64_t>(to - from), flags) == 0;
  }
  absl::Status Error(const char* call) const {
    return DiskError(errno, std::string(call) + " " + path_);
  }

  Descriptor descriptor_;
  const std::string path_;
  // The first call that O_DIRECT cannot serve ends it.
  mutable bool is_direct_ = false;
  std::vector<DirectBlock> aligned_;
  // Invariant: waited_upto_ <= begun_upto_.
  uint64_t waited_upto_ = 0;
  uint64_t begun_upto_ = 0;
  absl::Status written_behind_;
};

class PosixLock : public FileLock {
 public:
  // Closing the descriptor releases the lock.
  explicit PosixLock(Descriptor descriptor) : descriptor_(std::move(descriptor)) {}

 private:
  Descriptor descriptor_;
};

int FlagsOf(OpenMode mode) {
  switch (mode) {
    case OpenMode::kReadOnly:
      return O_RDONLY;
    case OpenMode::kReadWrite:
      return O_RDWR;
    case OpenMode::kCreate:
      return O_RDWR | O_CREAT | O_EXCL;
    case OpenMode::kCreateOrReuse:
      return O_RDWR | O_CREAT;
  }
  return O_RDONLY;
}

absl::StatusCode CodeOf(int error_number) {
  switch (error_number) {
    case ENOENT:
      return absl::StatusCode::kNotFound;
    case EEXIST:
    case ENOTEMPTY:
      return absl::StatusCode::kAlreadyExists;
    case EACCES:
    case EPERM:
    case EROFS:
      return absl::StatusCode::kPermissionDenied;
    case ENOSPC:
    case EDQUOT:
    case EFBIG:
    case EMFILE:
    case ENFILE:
    case ENOMEM:
      return absl::StatusCode::kResourceExhausted;
    case EIO:
      return absl::StatusCode::kDataLoss;
    case EINVAL:
    case EISDIR:
    case ENOTDIR:
    case ENAMETOOLONG:
    case ELOOP:
      return absl::StatusCode::kInvalidArgument;
    default:
      return absl::StatusCode::kInternal;
  }
}

// The kernel grants a write lease only if no process has another descriptor of the file. Should one
// open it meanwhile, the kernel sends a signal, and SIGURG is ignored where SIGIO would be fatal.
bool IsOnlyDescriptor(int fd) {
  return ::fcntl(fd, F_SETSIG, SIGURG) == 0 && ::fcntl(fd, F_SETLEASE, F_WRLCK) == 0 &&
         ::fcntl(fd, F_SETLEASE, F_UNLCK) == 0;
}

bool IsDir(const std::string& path) {
  struct stat info;
  return ::stat(path.c_str(), &info) == 0 && S_ISDIR(info.st_mode);
}

}  // namespace

absl::Status DiskError(int error_number, const std::string& what) {
  std::string message = what + ": " + std::generic_category().message(error_number);
  if (error_number == EMFILE) message += "; raise the process's limit of open files (ulimit -n)";
  if (error_number == ENFILE) message += "; raise the system's limit (sysctl fs.file-max)";
  return absl::Status(CodeOf(error_number), message);
}

absl::StatusOr<std::unique_ptr<File>> PosixDisk::Open(const std::string& path, OpenMode mode) {
  FLOTILLA_ASSIGN_OR_RETURN(Descriptor descriptor, OpenDescriptor(reserve_, path, FlagsOf(mode)));
  struct stat info;
  if (::fstat(descriptor.get(), &info) != 0) return DiskError(errno, "stat " + path);
  // A directory can be opened for reading, but it is no File.
  if (S_ISDIR(info.st_mode)) return DiskError(EISDIR, "open " + path);
  return std::make_unique<PosixFile>(MoveAbove(first_descriptor_.load(), std::move(descriptor)),
                                     path);
}

absl::StatusOr<bool> CloseToOthers(const std::string& path) {
  struct stat info;
  if (::stat(path.c_str(), &info) != 0) {
    if (errno == ENOENT) return false;
    return DiskError(errno, "stat " + path);
  }
  if ((info.st_mode & S_IRWXO) == 0) return false;
  const mode_t closed = info.st_mode & (S_ISGID | S_IRWXU);
  if (::chmod(path.c_str(), closed) != 0) return DiskError(errno, "chmod " + path);
  return true;
}

absl::StatusOr<bool> PosixDisk::Exists(const std::string& path) {
  struct stat info;
  if (::stat(path.c_str(), &info) == 0) return true;
  if (errno == ENOENT || errno == ENOTDIR) return false;
  return DiskError(errno, "stat " + path);
}

absl::StatusOr<std::vector<std::string>> PosixDisk::List(const std::string& dir) {
  const std::unique_ptr<DIR, int (*)(DIR*)> stream(
      reserve_.Run([&] { return ::opendir(dir.c_str()); }), ::closedir);
  if (stream == nullptr) return DiskError(errno, "list " + dir);
  std::vector<std::string> names;
  for (;;) {
    errno = 0;
    const dirent* entry = ::readdir(stream.get());
    if (entry == nullptr) break;
    const std::string name = entry->d_name;
    if (name != "." && name != "..") names.push_back(name);
  }
  if (errno != 0) return DiskError(errno, "list " + dir);
  std::sort(names.begin(), names.end());
  return names;
}

absl::Status PosixDisk::Remove(const std::string& path) {
  return ::unlink(path.c_str()) == 0 ? absl::OkStatus() : DiskError(errno, "remove " + path);
}

// On ext4 with online discard, a sync took 10 to 30 ms behind the removal of 64 MiB, and 1 ms
// behind a step.
absl::StatusOr<std::unique_ptr<File>> PosixDisk::RemoveAndHold(const std::string& path) {
  auto file = OpenDescriptor(reserve_, path, O_WRONLY | O_NOFOLLOW);
  FLOTILLA_RETURN_IF_ERROR(Remove(path));
  struct stat info;
  // A checkpoint may have a link to the file, and a transfer may be reading it.
  if (!file.ok() || ::fstat(file->get(), &info) != 0 || info.st_nlink > 0 ||
      !IsOnlyDescriptor(file->get())) {
    return nullptr;
  }
  return std::make_unique<PosixFile>(*std::move(file), path);
}

absl::Status PosixDisk::RemoveTree(const std::string& dir) {
  std::error_code error;
  std::filesystem::remove_all(dir, error);
  return error ? DiskError(error.value(), "remove " + dir) : absl::OkStatus();
}

absl::Status PosixDisk::Rename(const std::string& from, const std::string& to) {
  return ::rename(from.c_str(), to.c_str()) == 0 ? absl::OkStatus()
                                                 : DiskError(errno, "rename " + from + " to " + to);
}

absl::Status PosixDisk::Link(const std::string& from, const std::string& to) {
  return ::link(from.c_str(), to.c_str()) == 0 ? absl::OkStatus()
                                               : DiskError(errno, "link " + from + " to " + to);
}

absl::Status PosixDisk::CreateDir(const std::string& dir) {
  for (size_t end = dir.find('/', 1);; end = dir.find('/', end + 1)) {
    const std::string part = dir.substr(0, end);
    if (::mkdir(part.c_str(), kDirMode) != 0) {
      // Also where the parent is not ours to write to: it is enough that it exists.
      const int error = errno;
      if (!IsDir(part)) return DiskError(error, "create directory " + part);
    }
    if (end == std::string::npos) return absl::OkStatus();
  }
}

absl::Status PosixDisk::SyncDir(const std::string& dir) {
  constexpr auto kPause = std::chrono::milliseconds(10);
  auto descriptor = OpenDescriptor(reserve_, dir, O_RDONLY | O_DIRECTORY);
  // Nothing has failed to be synced yet.
  while (absl::IsResourceExhausted(descriptor.status())) {
    std::this_thread::sleep_for(kPause);
    descriptor = OpenDescriptor(reserve_, dir, O_RDONLY | O_DIRECTORY);
  }
  FLOTILLA_RETURN_IF_ERROR(descriptor.status());
  return ::fsync(descriptor->get()) == 0 ? absl::OkStatus() : DiskError(errno, "sync " + dir);
}

absl::StatusOr<uint64_t> PosixDisk::FreeBytes(const std::string& dir) {
  struct statvfs info;
  if (::statvfs(dir.c_str(), &info) != 0) return DiskError(errno, "statvfs " + dir);
  return static_cast<uint64_t>(info.f_bavail) * info.f_frsize;
}

absl::StatusOr<uint64_t> PosixDisk::FreeInodes(const std::string& dir) {
  struct statvfs info;
  if (::statvfs(dir.c_str(), &info) != 0) return DiskError(errno, "statvfs " + dir);
  // A file system without a fixed number of inodes, such as Btrfs, reports none at all.
  return info.f_files == 0 ? UINT64_MAX : static_cast<uint64_t>(info.f_favail);
}

absl::StatusOr<std::unique_ptr<FileLock>> PosixDisk::Lock(const std::string& path) {
  FLOTILLA_ASSIGN_OR_RETURN(Descriptor descriptor,
                            OpenDescriptor(reserve_, path, O_RDWR | O_CREAT));
  if (Retry([&] { return ::flock(descriptor.get(), LOCK_EX | LOCK_NB); }) != 0) {
    if (errno != EWOULDBLOCK) return DiskError(errno, "lock " + path);
    return absl::FailedPreconditionError(path + ": is locked by another process");
  }
  return std::make_unique<PosixLock>(std::move(descriptor));
}

}  // namespace flotilla
