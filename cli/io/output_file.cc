#include "cli/io/output_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <random>
#include <system_error>
#include <tuple>
#include <utility>

#include "cli/io/terminal_filter.h"

namespace flotilla::cli {

namespace {

namespace fs = std::filesystem;

// Follows symbolic links, also to a file that has yet to be made. Returns an empty path for a link
// to an open descriptor, such as /dev/stdout.
fs::path Resolve(const std::string& name) {
  constexpr int kLinksMax = 40;
  std::error_code error;
  fs::path path = fs::absolute(name, error);
  for (int links = 0; fs::is_symlink(path, error); ++links) {
    const fs::path dir = fs::canonical(path.parent_path(), error);
    if (links == kLinksMax || dir.string().starts_with("/proc/")) return {};
    path = dir / fs::read_symlink(path, error);
  }
  return path;
}

bool Sync(std::FILE* file) { return std::fflush(file) == 0 && fsync(fileno(file)) == 0; }

bool SyncDir(const fs::path& dir) {
  const int descriptor = open(dir.c_str(), O_RDONLY | O_DIRECTORY);
  if (descriptor < 0) return errno == EACCES;
  const bool synced = fsync(descriptor) == 0 || errno == EINVAL;
  close(descriptor);
  return synced;
}

// A writable file may be a mount point, or lie in a directory that is closed to the user.
bool ForbidsReplacing(int error) {
  return error == EACCES || error == EPERM || error == EROFS || error == EBUSY;
}

}  // namespace

OutputFile::~OutputFile() {
  if (file_ != nullptr) std::fclose(file_);
  // This object has created the name, and the command has failed before the file was whole.
  if (aside_has_name_) unlink(aside_.c_str());
}

bool OutputFile::Open(const std::string& name) {
  target_ = Resolve(name);
  struct stat older = {};
  const bool exists = stat(name.c_str(), &older) == 0;
  if (target_.empty() || (exists && !S_ISREG(older.st_mode))) {
    touched_ = true;
    file_ = std::fopen(name.c_str(), exists && S_ISREG(older.st_mode) ? "ab" : "wb");
    is_terminal_ = file_ != nullptr && isatty(fileno(file_)) == 1;
    return file_ != nullptr;
  }
  if (!exists) return errno == ENOENT && OpenAside();
  if (access(name.c_str(), W_OK) != 0) return false;
  if (!OpenAside()) {
    aside_.clear();
    if (ForbidsReplacing(errno)) file_ = std::tmpfile();
    return file_ != nullptr;
  }
  // Only root may keep another owner, and some file systems have no modes.
  std::ignore = fchown(fileno(file_), geteuid() == 0 ? older.st_uid : geteuid(), older.st_gid);
  std::ignore = fchmod(fileno(file_), older.st_mode & 0777);
  return true;
}

bool OutputFile::OpenAside() {
  const fs::path dir = target_.parent_path();
  aside_ = dir / (".flotilla-" + std::to_string(std::random_device()()) + ".part");
  // A nameless file vanishes with a killed process. Giving it a name later takes /proc.
  int descriptor =
      access("/proc/self/fd", X_OK) == 0 ? open(dir.c_str(), O_TMPFILE | O_RDWR, 0666) : -1;
  if (descriptor < 0) {
    descriptor = open(aside_.c_str(), O_CREAT | O_EXCL | O_RDWR, 0666);
    if (descriptor < 0) return false;
    aside_has_name_ = true;
  }
  file_ = fdopen(descriptor, "w+b");
  return file_ != nullptr;
}

bool OutputFile::Write(std::string_view bytes) {
  const std::string escaped = is_terminal_ ? EscapeForTerminal(bytes) : "";
  if (is_terminal_) bytes = escaped;
  return std::fwrite(bytes.data(), 1, bytes.size(), file_) == bytes.size();
}

bool OutputFile::Commit() {
  if (touched_) return std::fflush(file_) == 0;
  // The user has named the target, and its older content goes only for a whole, synced file.
  if (!Sync(file_)) return false;
  if (aside_.empty()) return CopyIntoTarget();
  if (Rename()) return SyncDir(target_.parent_path());
  return ForbidsReplacing(errno) && CopyIntoTarget();
}

bool OutputFile::Rename() {
  const std::string self = "/proc/self/fd/" + std::to_string(fileno(file_));
  if (!aside_has_name_ &&
      linkat(AT_FDCWD, self.c_str(), AT_FDCWD, aside_.c_str(), AT_SYMLINK_FOLLOW) != 0)
    return false;
  touched_ = std::rename(aside_.c_str(), target_.c_str()) == 0;
  aside_has_name_ = !touched_;
  return touched_;
}

bool OutputFile::CopyIntoTarget() {
  std::FILE* const target = fdopen(open(target_.c_str(), O_WRONLY), "wb");
  if (target == nullptr) return false;
  // A full disk must show while the older content is still there.
  const off_t size = ftello(file_);
  if (size > 0 && fallocate(fileno(target), FALLOC_FL_KEEP_SIZE, 0, size) != 0 &&
      errno != EOPNOTSUPP) {
    std::fclose(target);
    return false;
  }
  touched_ = true;
  std::FILE* const whole = std::exchange(file_, target);
  bool copied = std::fseek(whole, 0, SEEK_SET) == 0;
  std::array<char, 64 << 10> piece;
  while (copied && std::feof(whole) == 0) {
    copied = Write({piece.data(), std::fread(piece.data(), 1, piece.size(), whole)}) &&
             std::ferror(whole) == 0;
  }
  std::fclose(whole);
  return copied && ftruncate(fileno(file_), size) == 0 && Sync(file_);
}

}  // namespace flotilla::cli
