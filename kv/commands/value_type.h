// What a key holds. Everything but a string is a collection, which only Redis commands can change.
#ifndef FLOTILLA_KV_COMMANDS_VALUE_TYPE_H_
#define FLOTILLA_KV_COMMANDS_VALUE_TYPE_H_

#include <cstdint>
#include <string_view>

namespace flotilla::kv {

// The numbers are stored and sent.
enum class ValueType : uint8_t { kString, kHash, kList, kSet, kSortedSet, kStream };

// Whether the elements are kept in trees (decision 50). These types need cluster version 4.
constexpr bool IsTreeType(ValueType type) {
  return type >= ValueType::kList && type <= ValueType::kStream;
}

// The reply to TYPE.
constexpr std::string_view RedisName(ValueType type) {
  constexpr std::string_view kNames[] = {"string", "hash", "list", "set", "zset", "stream"};
  return kNames[static_cast<uint8_t>(type)];
}

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_COMMANDS_VALUE_TYPE_H_
