// The arguments that the pops of lists, sets and sorted sets share.
#ifndef FLOTILLA_KV_REDIS_COLLECTIONS_POP_ARGUMENTS_H_
#define FLOTILLA_KV_REDIS_COLLECTIONS_POP_ARGUMENTS_H_

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "kv/commands/redis_call.h"
#include "kv/redis/reply.h"

namespace flotilla::kv::redis {

inline constexpr const char* kNotPositive = "-ERR value is out of range, must be positive\r\n";
inline constexpr const char* kNoKeyCount = "-ERR numkeys should be greater than 0\r\n";
inline constexpr const char* kNegativeTimeout = "-ERR timeout is negative\r\n";

// Returns the error, unless the word is a timeout in seconds.
std::optional<Reply> CheckTimeout(const std::string& word);

struct MultiPop {
  std::span<const std::string> keys;
  bool from_back = false;
  uint64_t count = 1;
};
// Parses LMPOP, ZMPOP or their blocking forms, in which `front` and `back` name the two ends.
// Returns the error, if there is one.
std::optional<Reply> ParseMultiPop(const Words& words, std::string_view front,
                                   std::string_view back, MultiPop& pop);

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_REDIS_COLLECTIONS_POP_ARGUMENTS_H_
