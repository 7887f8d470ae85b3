// The directories that `backup create` is about to make, so that a refusal can take them back.
#ifndef FLOTILLA_CLI_BACKUP_NEW_DIRS_H_
#define FLOTILLA_CLI_BACKUP_NEW_DIRS_H_

#include <filesystem>
#include <string>
#include <vector>

namespace flotilla::cli {

class NewDirs {
 public:
  // Notes which of `root` and its parents do not exist yet.
  explicit NewDirs(const std::string& root);

  // Removes them unless they hold any data. Call it only while holding the backup's locks, since
  // another command may have made the same directory meanwhile.
  void RemoveIfUnused() const;

 private:
  std::vector<std::filesystem::path> missing_;  // the root first
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_BACKUP_NEW_DIRS_H_
