// Reads bytes and numbers out of JSON that a user wrote, and prints JSON for users.
#ifndef FLOTILLA_CLI_IO_JSON_VALUES_H_
#define FLOTILLA_CLI_IO_JSON_VALUES_H_

#include <cstddef>
#include <cstdint>
#include <ostream>
#include <string>
#include <string_view>

#include "flotilla/status.h"
#include <nlohmann/json_fwd.hpp>

namespace flotilla::cli {

struct JsonLimits {
  size_t depth = 0;   // of arrays and objects within each other
  size_t values = 0;  // the elements and fields of all arrays and objects together
};

// Call this before parsing: a parsed value takes up to a hundred times the size of its text. It
// allocates nothing and leaves syntax errors to the parser. INVALID_ARGUMENT names the limit.
Status CheckJsonLimits(std::string_view text, const JsonLimits& limits);

// A string, or {"base64":"..."}. INVALID_ARGUMENT names the field.
StatusOr<std::string> BytesField(const nlohmann::json& object, const char* name);
StatusOr<int64_t> IntegerField(const nlohmann::json& object, const char* name, int64_t otherwise);

// Prints one line and flushes it, because a watcher may be reading from a pipe.
void PrintJson(std::ostream& out, const nlohmann::ordered_json& object);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_IO_JSON_VALUES_H_
