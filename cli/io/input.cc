#include "cli/io/input.h"

#include <algorithm>
#include <istream>

namespace flotilla::cli {

std::optional<std::string> ReadInput(Context& context, size_t limit) {
  constexpr size_t kStep = 64 << 10;
  Environment& environment = context.environment();
  if (environment.ask_secret != nullptr && environment.err_is_terminal) {
    environment.err << "Reading from standard input; press Ctrl-D on an empty line to finish.\n";
  }
  std::string text;
  // Reading one byte beyond the limit detects longer input. The loop avoids stream iterators, which
  // throw on an unreadable descriptor.
  while (environment.in && text.size() <= limit) {
    const size_t had = text.size();
    text.resize(had + std::min(kStep, limit + 1 - had));
    environment.in.read(text.data() + had, static_cast<std::streamsize>(text.size() - had));
    text.resize(had + static_cast<size_t>(environment.in.gcount()));
  }
  if (environment.in.bad()) {
    (void)ReportUsageError(environment.err, "standard input cannot be read",
                           "give it as an argument, or pipe it in");
    return std::nullopt;
  }
  if (text.size() > limit) {
    (void)ReportUsageError(
        environment.err,
        "standard input is longer than the limit of " + std::to_string(limit) + " bytes",
        "docs/limitations.md lists the size limits; flotilla import loads many keys at once");
    return std::nullopt;
  }
  return text;
}

}  // namespace flotilla::cli
