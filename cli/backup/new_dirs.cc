#include "cli/backup/new_dirs.h"

#include <unistd.h>

#include <system_error>

#include "backup/store.h"

namespace flotilla::cli {

NewDirs::NewDirs(const std::string& root) {
  namespace fs = std::filesystem;
  std::error_code unknown;
  for (fs::path path = fs::weakly_canonical(fs::absolute(root, unknown), unknown);
       !path.empty() && fs::symlink_status(path, unknown).type() == fs::file_type::not_found;
       path = path.parent_path()) {
    missing_.push_back(path);
  }
}

void NewDirs::RemoveIfUnused() const {
  if (missing_.empty()) return;
  const std::filesystem::path& root = missing_.front();
  // The last one marks the directory as a backup's, so a later run accepts what a crash leaves.
  const auto dirs = {backup::kTablesDir, backup::kLogDir, backup::kPointsDir};
  // This command has made the root, and the lock files are all that it holds.
  std::error_code unknown;
  for (const char* dir : dirs) {
    if (!std::filesystem::is_empty(root / dir, unknown)) return;
  }
  for (const char* lock : {backup::kFilesLock, backup::kWriterLock, backup::kCreateLock}) {
    (void)::unlink((root / lock).c_str());
  }
  // rmdir spares a directory into which somebody else has put a file.
  for (const char* dir : dirs) (void)::rmdir((root / dir).c_str());
  for (const std::filesystem::path& dir : missing_) (void)::rmdir(dir.c_str());
}

}  // namespace flotilla::cli
