// A private directory for work files. It holds users' data, so it goes when this does, and also
// when a signal ends the process.
#ifndef FLOTILLA_CLI_BACKUP_SCRATCH_DIR_H_
#define FLOTILLA_CLI_BACKUP_SCRATCH_DIR_H_

#include <memory>
#include <string>
#include <thread>

#include "absl/status/statusor.h"

namespace flotilla::cli {

// There is one at a time.
class ScratchDir {
 public:
  // An empty `parent` stands for the system's directory of temporary files.
  static absl::StatusOr<std::unique_ptr<ScratchDir>> Make(const std::string& parent);
  ~ScratchDir();

  const std::string& path() const { return path_; }

 private:
  explicit ScratchDir(std::string path);
  void RemoveWhenTold() const;

  const std::string path_;
  std::thread remover_;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_BACKUP_SCRATCH_DIR_H_
