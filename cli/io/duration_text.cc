#include "cli/io/duration_text.h"

#include <array>

#include "base/decimal.h"

namespace flotilla::cli {

namespace {

using std::chrono::milliseconds;

constexpr milliseconds kLongest = std::chrono::hours(24 * 365);
constexpr std::array kMillisecondUnits = {Unit{"ms", 1}, Unit{"s", 1'000}, Unit{"m", 60'000},
                                          Unit{"h", 3'600'000}, Unit{"d", 86'400'000}};

// Unlike the server's settings, the tool's options take whole numbers only.
std::optional<milliseconds> ParseUpTo(std::string_view text, milliseconds longest) {
  if (text.find('.') != std::string_view::npos) return std::nullopt;
  const milliseconds time(ParseQuantity(text, kMillisecondUnits).value_or(0));
  if (time.count() == 0 || time > longest) return std::nullopt;
  return time;
}

}  // namespace

std::optional<milliseconds> ParseDuration(std::string_view text) {
  return text.ends_with('d') ? std::nullopt : ParseUpTo(text, kLongest);
}

std::optional<milliseconds> ParseTtl(std::string_view text) {
  return ParseUpTo(text, milliseconds::max());
}

std::optional<milliseconds> ParseValidity(std::string_view text) {
  return ParseUpTo(text, std::chrono::days(36'525));
}

}  // namespace flotilla::cli
