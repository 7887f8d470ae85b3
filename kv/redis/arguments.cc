#include "kv/redis/arguments.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <cerrno>
#include <charconv>
#include <cmath>
#include <cstdio>
#include <cstdlib>

#include "base/decimal.h"

namespace flotilla::kv::redis {

namespace {

// The largest long double fits.
constexpr size_t kFloatBytesMax = 5 << 10;

// Each of these moves `at` behind the piece of the pattern that it has read.

bool MatchesClass(std::string_view pattern, size_t& at, char c) {
  const bool negated = pattern.substr(at).starts_with('^');
  bool found = false;
  for (at += negated ? 1 : 0; at < pattern.size() && pattern[at] != ']'; ++at) {
    if (pattern[at] == '\\' && at + 1 < pattern.size()) {
      found |= pattern[++at] == c;
    } else if (at + 2 < pattern.size() && pattern[at + 1] == '-') {
      found |= std::min(pattern[at], pattern[at + 2]) <= c &&
               c <= std::max(pattern[at], pattern[at + 2]);
      at += 2;
    } else {
      found |= pattern[at] == c;
    }
  }
  at = std::min(at + 1, pattern.size());
  return found != negated;
}

bool MatchesByte(std::string_view pattern, size_t& at, char c) {
  const char wanted = pattern[at++];
  if (wanted == '[') return MatchesClass(pattern, at, c);
  if (wanted == '\\' && at < pattern.size()) return pattern[at++] == c;
  return wanted == '?' || wanted == c;
}

}  // namespace

bool Is(std::string_view word, std::string_view name) {
  return std::ranges::equal(word, name, {}, [](unsigned char c) { return std::tolower(c); });
}

std::optional<long double> ParseFloat(const std::string& text) {
  if (text.empty() || text.size() >= kFloatBytesMax ||
      std::isspace(static_cast<unsigned char>(text[0])) != 0)
    return std::nullopt;
  char* end = nullptr;
  errno = 0;
  const long double number = std::strtold(text.c_str(), &end);
  const bool out_of_range = errno == ERANGE && (std::isinf(number) || number == 0);
  if (end != text.data() + text.size() || out_of_range || std::isnan(number)) return std::nullopt;
  return number;
}

std::string FormatFloat(long double number) {
  std::array<char, kFloatBytesMax> buffer;
  std::string text(buffer.data(), std::snprintf(buffer.data(), buffer.size(), "%.17Lf", number));
  while (text.back() == '0') text.pop_back();
  if (text.back() == '.') text.pop_back();
  return text == "-0" ? "0" : text;
}

// A mismatch goes back to the last star only, so no pattern takes exponential time.
bool MatchesGlob(std::string_view pattern, std::string_view text) {
  size_t at = 0;
  size_t behind_star = 0;
  size_t star_covers = 0;  // the text up to here
  for (size_t i = 0; i < text.size();) {
    if (at < pattern.size() && pattern[at] == '*') {
      behind_star = ++at;
      star_covers = i;
    } else if (at < pattern.size() && MatchesByte(pattern, at, text[i])) {
      ++i;
    } else if (behind_star > 0) {
      at = behind_star;
      i = ++star_covers;
    } else {
      return false;
    }
  }
  return pattern.find_first_not_of('*', at) == std::string_view::npos;
}

std::optional<Reply> ParseScanOptions(std::span<const std::string> words, ScanOptions& options) {
  const char* const end = words[0].data() + words[0].size();
  const auto [stop, error] = std::from_chars(words[0].data(), end, options.cursor);
  if (error != std::errc() || stop != end) return kInvalidCursor;
  for (size_t i = 1; i < words.size(); i += 2) {
    if (i + 1 == words.size()) return kSyntaxError;
    if (Is(words[i], "count")) {
      const std::optional<int64_t> count = ParseDecimal(words[i + 1]);
      if (!count.has_value()) return kNotAnInteger;
      if (*count < 1) return kSyntaxError;
      options.count = *count;
    } else if (Is(words[i], "match")) {
      if (words[i + 1].size() > kPatternBytesMax) return kPatternTooLong;
      options.pattern = words[i + 1];
    } else if (Is(words[i], "type")) {
      options.type = words[i + 1];
    } else {
      return kSyntaxError;
    }
  }
  return std::nullopt;
}

void RemoveOwnDatabase(std::vector<std::string>& copy, uint32_t database) {
  const auto option =
      std::adjacent_find(copy.begin() + 3, copy.end(), [&](const auto& name, const auto& value) {
        return Is(name, "db") && value == std::to_string(database);
      });
  if (option != copy.end()) copy.erase(option, option + 2);
}

}  // namespace flotilla::kv::redis
