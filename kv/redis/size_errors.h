// Errors for sizes that Redis itself accepts.
#ifndef FLOTILLA_KV_REDIS_SIZE_ERRORS_H_
#define FLOTILLA_KV_REDIS_SIZE_ERRORS_H_

#include <string_view>

#include "kv/redis/reply.h"

namespace flotilla::kv::redis {

inline constexpr const char* kTooManyElements =
    "-ERR the command would process more than 32 MiB of elements\r\n";
inline constexpr const char* kCopyTooLarge = "-ERR COPY takes a collection of at most 32 MiB\r\n";
inline constexpr const char* kHashTooLarge = "-ERR the hash exceeds 10 MiB; use HSCAN\r\n";
inline constexpr const char* kEntryTooLong =
    "-ERR stream entry exceeds maximum allowed size (max-value-size)\r\n";

// A transaction goes on after most errors. After one of these, LRANGE and LTRIM, or COPY and DEL,
// would lose the elements.
inline bool IsSizeError(std::string_view reply) {
  return reply == kReplyTooLarge || reply == kPopTooLarge || reply == kCopyTooLarge ||
         reply == kHashTooLarge || reply == kTooManyElements;
}

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_REDIS_SIZE_ERRORS_H_
