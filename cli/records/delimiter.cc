#include "cli/records/delimiter.h"

#include <utility>

namespace flotilla::cli {

DelimiterUse UseOf(char delimiter, std::string_view start) {
  // A quote behind any possible delimiter opens a field. Behind another quote, it reopens one.
  constexpr std::string_view kBeforeQuote = "\r\n\t,;|\"";
  DelimiterUse use;
  bool quoted = false;
  bool row_counts = false;
  bool spaced = false;
  bool tight = false;
  char previous = '\n';
  for (size_t i = 0; i < start.size(); ++i) {
    const char c = start[i];
    if (c == '"') quoted = !quoted && kBeforeQuote.find(previous) != std::string_view::npos;
    if (c != ' ') previous = c;
    if (quoted) continue;
    if (c == '\r' || c == '\n') row_counts = false;
    if (c != delimiter || std::exchange(row_counts, true)) continue;
    ++use.rows;
    // A quoted or empty field says nothing about spacing.
    const char next = i + 1 < start.size() ? start[i + 1] : '\n';
    spaced |= next == ' ' || next == '\t';
    tight |= std::string_view(" \t\"\r\n").find(next) == std::string_view::npos;
  }
  use.space_always_follows = spaced && !tight;
  return use;
}

std::string LikeliestDelimiters(std::string_view candidates, std::string_view start) {
  std::string likeliest;
  size_t most = 1;
  for (const char candidate : candidates) {
    const size_t rows = UseOf(candidate, start).rows;
    if (rows < most) continue;
    if (rows > std::exchange(most, rows)) likeliest.clear();
    likeliest += candidate;
  }
  return likeliest;
}

}  // namespace flotilla::cli
