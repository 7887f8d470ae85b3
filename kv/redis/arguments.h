// Reads the arguments of commands as Redis does.
#ifndef FLOTILLA_KV_REDIS_ARGUMENTS_H_
#define FLOTILLA_KV_REDIS_ARGUMENTS_H_

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "kv/redis/reply.h"

namespace flotilla::kv::redis {

// Compares without regard to case. `name` is in lower case.
bool Is(std::string_view word, std::string_view name);

std::optional<long double> ParseFloat(const std::string& text);
std::string FormatFloat(long double number);

// Bounds the memory of a Glob, and its steps for each byte of text.
inline constexpr size_t kPatternBytesMax = 1024;
inline constexpr const char* kPatternTooLong = "-ERR a pattern has at most 1024 bytes\r\n";

struct ScanOptions {
  uint64_t cursor = 0;
  uint64_t count = 10;
  std::string pattern = "*";
  std::optional<std::string> type;
};
// `words` begin at the cursor. Returns the error, if there is one.
std::optional<Reply> ParseScanOptions(std::span<const std::string> words, ScanOptions& options);

// COPY refuses the option DB, because a shard cannot tell whether it names another database.
// This removes the option if it names the current one.
void RemoveOwnDatabase(std::vector<std::string>& copy, uint32_t database);

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_REDIS_ARGUMENTS_H_
