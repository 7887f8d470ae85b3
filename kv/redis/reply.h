// Replies in RESP, the wire format of Redis. An aggregate is its head, followed by its items.
#ifndef FLOTILLA_KV_REDIS_REPLY_H_
#define FLOTILLA_KV_REDIS_REPLY_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace flotilla::kv::redis {

using Reply = std::string;

inline constexpr const char* kOk = "+OK\r\n";
inline constexpr const char* kSyntaxError = "-ERR syntax error\r\n";
inline constexpr const char* kNotAnInteger = "-ERR value is not an integer or out of range\r\n";
inline constexpr const char* kInvalidCursor = "-ERR invalid cursor\r\n";
inline constexpr const char* kTooLong =
    "-ERR string exceeds maximum allowed size (max-value-size)\r\n";
inline constexpr const char* kWrongType =
    "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n";
inline constexpr const char* kReplyTooLarge =
    "-ERR the reply exceeds 10 MiB; ask for less at a time\r\n";
// The limit for the replies of one call together.
inline constexpr size_t kReplyBytesMax = 10 << 20;
// A pop that would return more fails before it removes anything. The rest of the limit is for the
// replies before it, so outside MULTI its own is never dropped.
inline constexpr size_t kPoppedBytesMax = 8 << 20;
inline constexpr const char* kPopTooLarge =
    "-ERR the elements exceed 8 MiB; pop fewer at a time\r\n";

// `text` begins with a code, such as ERR.
Reply Error(std::string_view text);
Reply WrongArity(std::string_view command);
Reply Integer(int64_t number);
Reply Count(uint64_t count);
Reply Bulk(std::string_view bytes);
Reply Null(bool resp3);
Reply NullArray(bool resp3);
// Has enough digits to be parsed into the same number again.
std::string FormatDouble(double number);
Reply Double(double number, bool resp3);
Reply ArrayHead(size_t items);
Reply SetHead(size_t items, bool resp3);
Reply PushHead(size_t items, bool resp3);
Reply MapHead(size_t pairs, bool resp3);
// `items` holds `count` replies.
Reply ScanReply(uint64_t cursor, size_t count, std::string_view items);

inline bool IsError(std::string_view reply) { return reply.starts_with('-'); }

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_REDIS_REPLY_H_
