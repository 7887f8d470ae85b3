// Reads values and passwords that are not given on the command line.
#ifndef FLOTILLA_CLI_IO_INPUT_H_
#define FLOTILLA_CLI_IO_INPUT_H_

#include <cstddef>
#include <istream>
#include <optional>
#include <string>

#include "cli/io/context.h"
#include "flotilla/status.h"

namespace flotilla::cli {

// No cluster takes a longer key or value, whatever its settings.
inline constexpr size_t kMaxKeyBytes = 4 << 10;
inline constexpr size_t kMaxValueBytes = 8 << 20;
// This exceeds the largest call, even with every byte escaped.
inline constexpr size_t kMaxTransactionBytes = 64 << 20;

// Reads all of standard input. Reports the error and returns nullopt if it is unreadable or longer
// than `limit`.
std::optional<std::string> ReadInput(Context& context, size_t limit);

// Reads a password: the first line, without a byte order mark and the line's end.
inline StatusOr<std::string> ReadSecretLine(std::istream& in) {
  std::string line;
  for (char next = 0; line.size() <= 1024 && in.get(next) && next != '\n' && next != '\r';)
    line += next;
  if (line.starts_with("\xef\xbb\xbf")) line.erase(0, 3);
  if (!line.empty() && line.size() <= 1000 && line.find('\0') == std::string::npos) return line;
  return Status(StatusCode::kInvalidArgument,
                "expected a password: one line of 1 to 1000 bytes, in UTF-8");
}

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_IO_INPUT_H_
