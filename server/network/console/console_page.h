// Serves the console's files. They hold no secret, so they need neither a user nor the executor.
#ifndef FLOTILLA_SERVER_NETWORK_CONSOLE_CONSOLE_PAGE_H_
#define FLOTILLA_SERVER_NETWORK_CONSOLE_CONSOLE_PAGE_H_

#include <optional>
#include <string_view>

#include "server/core/http/http_message.h"

namespace flotilla::server {

// Knows "/" and the files below "/console/". Thread-safe.
std::optional<HttpReply> ConsoleFile(std::string_view path);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_CONSOLE_CONSOLE_PAGE_H_
