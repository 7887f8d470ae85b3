// A file that replaces an older one only once it is whole and on disk. Pipes and devices are
// written directly, and a terminal gets text without control characters.
#ifndef FLOTILLA_CLI_IO_OUTPUT_FILE_H_
#define FLOTILLA_CLI_IO_OUTPUT_FILE_H_

#include <cstdio>
#include <filesystem>
#include <string>
#include <string_view>

namespace flotilla::cli {

class OutputFile {
 public:
  OutputFile() = default;
  // Drops a file that was never committed.
  ~OutputFile();
  OutputFile(const OutputFile&) = delete;
  OutputFile& operator=(const OutputFile&) = delete;

  // Each returns false on failure, with errno set.
  bool Open(const std::string& name);
  bool Write(std::string_view bytes);
  bool Commit();

  bool target_is_untouched() const { return !touched_; }

 private:
  bool OpenAside();
  bool Rename();
  bool CopyIntoTarget();

  std::filesystem::path target_;
  std::filesystem::path aside_;  // empty if the target's directory takes no new file
  bool aside_has_name_ = false;
  bool touched_ = false;
  bool is_terminal_ = false;
  std::FILE* file_ = nullptr;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_IO_OUTPUT_FILE_H_
