// How the library and the CLI read a password or a token.
#ifndef FLOTILLA_CLIENT_SHELL_SECRET_LINE_H_
#define FLOTILLA_CLIENT_SHELL_SECRET_LINE_H_

#include <istream>
#include <string>

#include "flotilla/status.h"

namespace flotilla::client {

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

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SHELL_SECRET_LINE_H_
