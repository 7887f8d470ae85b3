// The query parameters of the routes below /v1. All functions fail with kInvalidArgument.
#ifndef FLOTILLA_SERVER_CORE_REST_PARAMETERS_H_
#define FLOTILLA_SERVER_CORE_REST_PARAMETERS_H_

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "server/core/http/http_message.h"

namespace flotilla::server {

using ParameterTaker =
    std::function<absl::Status(const std::string& name, const std::string& text)>;

// Passes each parameter to `take`, and refuses those that are not `known`.
absl::Status TakeParameters(const HttpQuery& query, const std::vector<std::string>& known,
                            const ParameterTaker& take);

// The bare name switches it on.
absl::Status ParseSwitch(const std::string& text, bool& value);
// Parses a positive duration. Rounds up, because 0 would mean "none".
absl::StatusOr<uint64_t> ParseMillis(const std::string& text);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_REST_PARAMETERS_H_
