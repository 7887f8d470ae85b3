// A key with its value, as reads and transactions return it (docs/formats.md, "Read result").
#ifndef FLOTILLA_KV_ROW_H_
#define FLOTILLA_KV_ROW_H_

#include <cstdint>
#include <optional>
#include <string>

#include "base/coding.h"
#include "kv/commands/value_type.h"

namespace flotilla::kv {

struct Row {
  std::string key;
  std::string value;
  uint64_t version = 0;
  // The version of the write that created the row. A Put always counts as creating it, because it
  // does not read the old row. Conditional writes, increments and appends keep it.
  uint64_t created_version = 0;
  uint64_t expire_unix_ms = 0;          // Expiry::unix_ms; 0: the key does not expire
  ValueType type = ValueType::kString;  // the value of a collection is empty
  bool is_leased = false;

  bool is_collection() const { return type != ValueType::kString; }
  friend bool operator==(const Row&, const Row&) = default;
};

// Null and nullopt stand for an absent key.
void PutRow(std::string& out, const Row* row);
std::optional<Row> TakeRow(Decoder& in);

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_ROW_H_
