// A private folder for work files. It holds users' data, so it goes when this does, and also when a
// signal ends the process.
#ifndef FLOTILLA_CLI_BACKUP_SCRATCH_FOLDER_H_
#define FLOTILLA_CLI_BACKUP_SCRATCH_FOLDER_H_

#include <memory>
#include <string>
#include <thread>

#include "absl/status/statusor.h"

namespace flotilla::cli {

// There is one at a time.
class ScratchFolder {
 public:
  // An empty `parent` stands for the system's folder of temporary files.
  static absl::StatusOr<std::unique_ptr<ScratchFolder>> Make(const std::string& parent);
  ~ScratchFolder();

  const std::string& path() const { return path_; }

 private:
  explicit ScratchFolder(std::string path);
  void RemoveWhenTold() const;

  const std::string path_;
  std::thread remover_;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_BACKUP_SCRATCH_FOLDER_H_
