// The fields of an entry that get, mget and scan print alike.
#ifndef FLOTILLA_CLI_IO_ENTRY_FIELDS_H_
#define FLOTILLA_CLI_IO_ENTRY_FIELDS_H_

#include <cstdint>
#include <string>

#include "base/decimal.h"
#include "cli/io/printer.h"
#include "flotilla/types.h"
#include "kv/commands/value_type.h"

namespace flotilla::cli {

inline std::string CountOfKeys(uint64_t count) { return CountOf(count, "key"); }

// As Redis names it. A later release may have types that this one does not know.
inline std::string TypeNameOf(const Entry& entry) {
  if (entry.value_type > ValueType::kStream) return "collection";
  return std::string(kv::RedisName(static_cast<kv::ValueType>(entry.value_type)));
}

// A collection has a null value, so that readers can tell it from an empty string.
inline Field ValueField(const Entry& entry) {
  if (entry.is_hash) return {"value", nullptr, Field::Use::kValue};
  return {"value", entry.value, Field::Use::kValue};
}

// Adds the details that only some keys have.
inline void AddExpiryAndKind(const Entry& entry, Row& row) {
  if (entry.expire_time_ms != 0)
    row.push_back({"expire_time_ms", entry.expire_time_ms, Field::Use::kDetail});
  if (entry.is_hash) {
    row.push_back({"is_hash", true, Field::Use::kDetail});
    row.push_back({"value_type", TypeNameOf(entry), Field::Use::kDetail});
  }
  if (entry.is_leased) row.push_back({"is_leased", true, Field::Use::kDetail});
}

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_IO_ENTRY_FIELDS_H_
