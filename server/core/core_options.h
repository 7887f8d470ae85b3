// The settings of a ServerCore, besides those of its node.
#ifndef FLOTILLA_SERVER_CORE_CORE_OPTIONS_H_
#define FLOTILLA_SERVER_CORE_CORE_OPTIONS_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/clock.h"
#include "server/core/codec/request_codec.h"
#include "server/core/gateway/gateway.h"
#include "server/core/lua/interpreter.h"

namespace flotilla::server {

struct CoreOptions {
  std::string version{};
  Gateway::Options gateway{};  // the core fills in the guard and the tracer
  RequestOptions requests{};   // the core fills in the limits
  // No message could carry a larger command, however far an operator raises the cluster's limit.
  size_t largest_command_bytes = SIZE_MAX;
  size_t max_input_bytes = 256 << 20;
  size_t max_watches = 10'000;
  // The node serves no keys by an access policy that it has not confirmed for this long.
  Duration access_max_age = std::chrono::seconds(1);
  bool serves_redis = true;
  bool redis_redirect = false;
  lua::ScriptLimits script_limits{};
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_CORE_OPTIONS_H_
