#include "base/posix/posix_small_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <map>
#include <utility>

#include "base/mutex.h"

namespace flotilla {

namespace {

struct DrainedPipes {
  Mutex mu;
  // By path and inode, since a file system reuses inodes and a process reuses /dev/fd/N.
  std::map<std::pair<std::string, ino_t>, absl::StatusOr<std::string>> contents ABSL_GUARDED_BY(mu);
};

absl::Status Unreadable(const std::string& path, int error) {
  return absl::InvalidArgumentError(path + ": " + std::strerror(error));
}

absl::StatusOr<std::string> ReadToEnd(const std::string& path, size_t max_bytes) {
  const int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOCTTY);
  if (file < 0) return Unreadable(path, errno);
  std::string content;
  std::array<char, 4096> buffer;
  int error = 0;
  while (error == 0 && content.size() <= max_bytes) {
    const ssize_t bytes = ::read(file, buffer.data(), buffer.size());
    if (bytes == 0) break;
    if (bytes > 0) content.append(buffer.data(), static_cast<size_t>(bytes));
    if (bytes < 0 && errno != EINTR) error = errno;
  }
  ::close(file);
  if (error != 0) return Unreadable(path, error);
  if (content.size() <= max_bytes) return content;
  return absl::InvalidArgumentError(path + ": the file is larger than " +
                                    std::to_string(max_bytes >> 10) + " KiB");
}

}  // namespace

absl::StatusOr<std::string> ReadSmallFile(const std::string& path, size_t max_bytes) {
  struct stat info {};
  if (::stat(path.c_str(), &info) != 0) return Unreadable(path, errno);
  if (!S_ISFIFO(info.st_mode)) return ReadToEnd(path, max_bytes);
  static auto* const kPipes = new DrainedPipes;
  MutexLock lock(kPipes->mu);
  const auto [entry, is_new] = kPipes->contents.try_emplace({path, info.st_ino});
  if (is_new) entry->second = ReadToEnd(path, max_bytes);
  return entry->second;
}

}  // namespace flotilla
