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
