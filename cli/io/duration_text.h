// Times as users write them: "250ms", "5s", "2m", "1h".
#ifndef FLOTILLA_CLI_IO_DURATION_TEXT_H_
#define FLOTILLA_CLI_IO_DURATION_TEXT_H_

#include <chrono>
#include <optional>
#include <string_view>

namespace flotilla::cli {

// nullopt when malformed, zero, or longer than a year.
std::optional<std::chrono::milliseconds> ParseDuration(std::string_view text);
// The same for a time to live, which may be in days ("7d") and of any length.
std::optional<std::chrono::milliseconds> ParseTtl(std::string_view text);
inline constexpr const char* kMalformedTtl =
    "is not a duration such as 30s or 7d, from 1ms to 2^63 ms";
// The same for a validity or a retention period, which is a century at most.
std::optional<std::chrono::milliseconds> ParseValidity(std::string_view text);
inline constexpr const char* kMalformedValidity =
    "is not a duration such as 30s or 7d, from 1ms to a century";

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_IO_DURATION_TEXT_H_
