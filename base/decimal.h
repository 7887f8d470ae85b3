// Parses and formats decimal numbers, with or without a unit.
#ifndef FLOTILLA_BASE_DECIMAL_H_
#define FLOTILLA_BASE_DECIMAL_H_

#include <charconv>
#include <cstdint>
#include <limits>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace flotilla {

// Returns nullopt unless the whole text is one number that fits the type.
template <typename Number>
std::optional<Number> ParseNumber(std::string_view text) {
  Number number{};
  const char* const end = text.data() + text.size();
  const auto [stopped, error] = std::from_chars(text.data(), end, number);
  if (error != std::errc() || stopped != end) return std::nullopt;
  return number;
}

// Parses a counter as Increment and Redis store it. Accepts exactly what std::to_string(int64_t)
// writes: no spaces, plus sign, leading zeros or -0.
inline std::optional<int64_t> ParseDecimal(std::string_view text) {
  const std::optional<int64_t> number = ParseNumber<int64_t>(text);
  if (!number.has_value()) return std::nullopt;
  const std::string_view digits = text.substr(text.front() == '-' ? 1 : 0);
  if (digits.front() == '0' && text.size() > 1) return std::nullopt;
  return number;
}

// nullopt on overflow.
inline std::optional<int64_t> AddExactly(int64_t a, int64_t b) {
  int64_t sum = 0;
  if (__builtin_add_overflow(a, b, &sum)) return std::nullopt;
  return sum;
}

// A suffix such as "ms" or "MiB", and its size in base units.
struct Unit {
  std::string_view name;
  int64_t factor = 1;
};

// Parses a number and one of the units, such as "1.5s", into base units. Returns nullopt if the
// text is malformed, negative or too large. The result is exact up to 2^53.
inline std::optional<int64_t> ParseQuantity(std::string_view text, std::span<const Unit> units) {
  const std::string_view digits = text.substr(0, text.find_first_not_of("0123456789."));
  const std::optional<double> number = ParseNumber<double>(digits);
  if (!number.has_value()) return std::nullopt;
  for (const Unit& unit : units) {
    if (text.substr(digits.size()) != unit.name) continue;
    const double product = *number * static_cast<double>(unit.factor);
    if (product >= static_cast<double>(std::numeric_limits<int64_t>::max())) return std::nullopt;
    return static_cast<int64_t>(product);
  }
  return std::nullopt;
}

// Uses the first of the units that divides the value, or else the last.
template <typename Number>
std::string FormatQuantity(Number value, std::span<const Unit> units) {
  for (const Unit& unit : units) {
    const auto factor = static_cast<Number>(unit.factor);
    if (value != 0 && value % factor == 0) return std::to_string(value / factor).append(unit.name);
  }
  return std::to_string(value).append(units.back().name);
}

// "1 replica", "2 replicas".
inline std::string CountOf(uint64_t count, const std::string& noun) {
  return std::to_string(count) + " " + noun + (count == 1 ? "" : "s");
}

}  // namespace flotilla

#endif  // FLOTILLA_BASE_DECIMAL_H_
