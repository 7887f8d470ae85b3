#include "cli/backup/new_folders.h"

#include <unistd.h>

#include <system_error>

#include "backup/store.h"

namespace flotilla::cli {

NewFolders::NewFolders(const std::string& root) {
  namespace fs = std::filesystem;
  std::error_code unknown;
  for (fs::path path = fs::weakly_canonical(fs::absolute(root, unknown), unknown);
       !path.empty() && fs::symlink_status(path, unknown).type() == fs::file_type::not_found;
       path = path.parent_path()) {
    missing_.push_back(path);
  }
}

void NewFolders::RemoveIfUnused() const {
  if (missing_.empty()) return;
  const std::filesystem::path& root = missing_.front();
  // The last one marks the directory as a backup's, so a later run accepts what a crash leaves.
  const auto folders = {backup::kTablesFolder, backup::kLogFolder, backup::kPointsFolder};
  std::error_code unknown;
  for (const char* folder : folders) {
    if (!std::filesystem::is_empty(root / folder, unknown)) return;
  }
  for (const char* lock : {backup::kFilesLock, backup::kWriterLock, backup::kCreateLock}) {
    (void)::unlink((root / lock).c_str());
  }
  // rmdir spares a directory into which somebody else has put a file.
  for (const char* folder : folders) (void)::rmdir((root / folder).c_str());
  for (const std::filesystem::path& folder : missing_) (void)::rmdir(folder.c_str());
}

}  // namespace flotilla::cli
