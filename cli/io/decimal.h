// Reads a whole text as one decimal number.
#ifndef FLOTILLA_CLI_IO_DECIMAL_H_
#define FLOTILLA_CLI_IO_DECIMAL_H_

#include <charconv>
#include <optional>
#include <string_view>

namespace flotilla::client::cli {

template <typename Number>
std::optional<Number> ParseDecimal(std::string_view text) {
  Number number{};
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  const bool whole = error == std::errc() && end == text.data() + text.size();
  return whole ? std::optional<Number>(number) : std::nullopt;
}

}  // namespace flotilla::client::cli

#endif  // FLOTILLA_CLI_IO_DECIMAL_H_
