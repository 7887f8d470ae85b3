// Keeps keys, values and other foreign text from sending commands to a terminal.
#ifndef FLOTILLA_CLI_IO_TERMINAL_FILTER_H_
#define FLOTILLA_CLI_IO_TERMINAL_FILTER_H_

#include <ostream>
#include <streambuf>
#include <string>
#include <string_view>

namespace flotilla::cli {

// Writes control characters and bidirectional overrides as \u001b, and bytes that are not UTF-8 as
// \xff. Tabs and line ends stay. JSON keeps its meaning, because it has the same escapes.
std::string EscapeForTerminal(std::string_view bytes);

// While the filter lives, all that is written to the stream passes through EscapeForTerminal.
class TerminalFilter final : public std::streambuf {
 public:
  // The stream outlives the filter.
  explicit TerminalFilter(std::ostream& stream);
  ~TerminalFilter() override;
  TerminalFilter(const TerminalFilter&) = delete;
  TerminalFilter& operator=(const TerminalFilter&) = delete;

  // Writes to any stream, past its filter if it has one.
  static void WriteVerbatim(std::ostream& stream, std::string_view bytes);

 private:
  std::streamsize xsputn(const char* bytes, std::streamsize count) override;
  int_type overflow(int_type c) override;
  int sync() override { return terminal_.pubsync(); }

  bool Send(std::string_view bytes);
  bool SendHeld();

  std::ostream& stream_;
  std::streambuf& terminal_;
  // The end of the last write, if the next byte decides what it means.
  std::string held_;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_IO_TERMINAL_FILTER_H_
