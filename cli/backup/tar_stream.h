// A backup as one stream: the tar archive of its directory.
#ifndef FLOTILLA_CLI_BACKUP_TAR_STREAM_H_
#define FLOTILLA_CLI_BACKUP_TAR_STREAM_H_

#include <istream>
#include <memory>
#include <ostream>
#include <string>
#include <vector>

#include "backup/store.h"

namespace flotilla::cli {

// Writes each file to the stream, and has none to give back.
class TarStore final : public backup::Store {
 public:
  explicit TarStore(std::ostream& out) : out_(out) {}

  absl::Status Put(const std::string& name, std::string_view bytes) override;
  absl::StatusOr<std::string> Get(const std::string& name) override {
    return absl::NotFoundError(name);
  }
  absl::StatusOr<std::vector<std::string>> List(const std::string&) override {
    return std::vector<std::string>();
  }
  absl::StatusOr<std::unique_ptr<FileLock>> Lock(const char*) override {
    return std::make_unique<FileLock>();
  }
  absl::Status Finish();

 private:
  absl::Status Write(std::string_view bytes);

  std::ostream& out_;
};

// Puts the files of a backup into the store, from whichever directory of the archive they lie in.
// kDataLoss when the archive is cut off or damaged. kFailedPrecondition when `source`, a path or
// "-", is some other kind of file.
absl::Status Unpack(std::istream& in, const std::string& source, backup::Store& store);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_BACKUP_TAR_STREAM_H_
