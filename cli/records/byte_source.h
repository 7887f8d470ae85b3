// Input that can be previewed any number of times before it is read for good.
//
// A preview covers all of a file. A pipe may be endless, so its preview covers only a head that
// is kept in memory.
#ifndef FLOTILLA_CLI_RECORDS_BYTE_SOURCE_H_
#define FLOTILLA_CLI_RECORDS_BYTE_SOURCE_H_

#include <chrono>
#include <cstdint>
#include <istream>
#include <optional>
#include <string>
#include <string_view>

#include "cli/io/environment.h"
#include "cli/io/progress.h"

namespace flotilla::cli {

class ByteSource {
 public:
  enum class Pass : uint8_t { kPreview, kFinal };

  // Waits for the head of a pipe. Both arguments outlive the source.
  ByteSource(Environment& environment, std::istream& in);

  void Rewind(Pass pass);
  // Returns the next bytes, which are valid until the next call. They are empty at the pass's end.
  std::string_view Read();

  bool failed() const { return in_.bad(); }
  bool pass_covers_all() const { return pass_ == Pass::kFinal || is_file() || in_.eof(); }
  bool is_file() const { return size_.has_value(); }
  std::optional<uint64_t> size() const { return size_; }

 private:
  void ReadHead(Environment& environment);
  std::string_view ReadStream();

  std::istream& in_;
  const std::streampos start_;
  std::optional<uint64_t> size_;
  std::string head_;
  std::string chunk_;
  Pass pass_ = Pass::kPreview;
  uint64_t offset_ = 0;
  StatusLine status_;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_RECORDS_BYTE_SOURCE_H_
