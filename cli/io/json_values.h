// Reads bytes and numbers out of JSON that a user wrote, and prints JSON for users.
#ifndef FLOTILLA_CLI_IO_JSON_VALUES_H_
#define FLOTILLA_CLI_IO_JSON_VALUES_H_

#include <cstdint>
#include <ostream>
#include <string>

#include "flotilla/status.h"
#include <nlohmann/json_fwd.hpp>

namespace flotilla::cli {

// A string, or {"base64":"..."}. INVALID_ARGUMENT names the field.
StatusOr<std::string> BytesField(const nlohmann::json& object, const char* name);
StatusOr<int64_t> IntegerField(const nlohmann::json& object, const char* name, int64_t otherwise);

// Prints one line and flushes it, because a watcher may be reading from a pipe.
void PrintJson(std::ostream& out, const nlohmann::ordered_json& object);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_IO_JSON_VALUES_H_
