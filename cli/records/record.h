// What import reads and export writes (docs/import-export.md).
#ifndef FLOTILLA_CLI_RECORDS_RECORD_H_
#define FLOTILLA_CLI_RECORDS_RECORD_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "backup/element.h"
#include "kv/commands/value_type.h"

namespace flotilla::cli {

enum class RecordFormat : uint8_t {
  kJson,  // objects, one a line or in an array
  kTab,   // export's own lines, with backslash escapes
  kTsv,   // the tables of other programs, with quotes
  kCsv,
};

// Why some input cannot be taken, and what the user can do about it.
struct Flaw {
  uint64_t line = 0;  // 0: the input as a whole
  std::string why;
  std::string advice;
  std::string alternative{};  // further advice, or empty
};

inline constexpr const char* kExpiryField = "expire_time_ms";
// The files of other programs may well have a field "database".
inline constexpr const char* kDatabaseField = "redis_database";
inline constexpr const char* kPartField = "part";
inline constexpr const char* kMoreField = "more";

// In JSON, such elements are plain strings, and all others are arrays.
constexpr bool HasPlainElements(kv::ValueType type) {
  return type == kv::ValueType::kList || type == kv::ValueType::kSet;
}

// A large collection takes several consecutive records.
struct CollectionPart {
  kv::ValueType type = kv::ValueType::kHash;
  backup::Elements elements{};
  uint64_t number = 1;
  bool has_more = false;
};

struct Record {
  std::string key;
  std::string value;
  std::optional<CollectionPart> collection;  // the value is then empty
  uint64_t expire_time_ms = 0;               // since 1970; 0: the key has no TTL
  uint32_t database = 0;
  uint64_t line = 0;
  size_t input_bytes = 0;
  // A malformed record keeps its place, so that --skip can pass it.
  std::optional<Flaw> flaw;
};

// What the user has said about the input. Its content decides the rest.
struct InputOptions {
  std::optional<RecordFormat> format;
  std::optional<std::string> encoding;
  std::optional<char> delimiter;
  std::optional<bool> header;
  std::optional<bool> trim;
  bool quotes = true;
  std::optional<std::string> key_column;  // a name, or a number from 1
  std::optional<std::string> value_column;
  uint64_t skip_lines = 0;
  uint64_t skip = 0;  // records

  bool chooses_columns() const { return key_column.has_value() || value_column.has_value(); }
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_RECORDS_RECORD_H_
