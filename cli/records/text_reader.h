// One pass over the input as decoded text, with the line ends of all systems.
//
// The first flaw ends the pass. The readers on top of this one report their flaws here too.
#ifndef FLOTILLA_CLI_RECORDS_TEXT_READER_H_
#define FLOTILLA_CLI_RECORDS_TEXT_READER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "cli/io/input.h"
#include "cli/io/text_decoder.h"
#include "cli/records/byte_source.h"
#include "cli/records/record.h"

namespace flotilla::cli {

// The largest key and value fit, with every byte escaped.
inline constexpr size_t kRowBytesMax = 2 * kMaxValueBytes + (1 << 20);
inline constexpr size_t kJsonBytesMax = 6 * kMaxValueBytes + (1 << 20);

struct Line {
  std::string text;
  std::string_view end;  // "\n", "\r\n", "\r", or empty at the end of the input
  uint64_t number = 0;
};

// Where the text is, and how it is encoded.
struct TextSource {
  ByteSource& bytes;
  std::string encoding;
  uint64_t skip_lines = 0;
};

class TextReader {
 public:
  // Rewinds the source, which ends the pass of any earlier reader.
  explicit TextReader(const TextSource& source, ByteSource::Pass pass = ByteSource::Pass::kPreview);

  // These two return false at the end of the pass.
  bool ReadLine(Line& line, size_t bytes_max = kRowBytesMax);
  bool ReadByte(char& byte);
  // Returns up to `bytes` of the text ahead.
  std::string_view Peek(size_t bytes);

  // These end the pass, and return false for their caller to pass on.
  bool Refuse(Flaw flaw);
  bool RefuseLength(uint64_t line, size_t bytes_max);
  bool RefuseEncoding(uint64_t line);

  uint64_t line() const { return line_; }
  const std::optional<Flaw>& flaw() const { return flaw_; }
  // Tells the input's real end from a flaw and from the end of a pipe's head.
  bool has_read_all() const { return ended_ && !flaw_.has_value() && bytes_.pass_covers_all(); }

 private:
  bool Fill();
  bool HasText();

  ByteSource& bytes_;
  const std::string encoding_;
  TextDecoder decoder_;
  std::string buffer_;
  size_t position_ = 0;  // in buffer_
  uint64_t line_ = 1;    // of position_
  bool ended_ = false;
  bool undecodable_ = false;  // behind buffer_
  std::optional<Flaw> flaw_;
};

// Removes white space, and the Ctrl-Z with which DOS programs end a file.
std::string_view Trimmed(std::string_view text);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_RECORDS_TEXT_READER_H_
