// By which key a request is routed.
#ifndef FLOTILLA_NODE_REQUESTS_REQUEST_KEYS_H_
#define FLOTILLA_NODE_REQUESTS_REQUEST_KEYS_H_

#include <string_view>

#include "kv/command.h"
#include "kv/read.h"

namespace flotilla::node {

// Returns the routing key as a view into the argument, or an empty view if there is none. For a
// range, the key does not determine the shard.
std::string_view KeyOf(const kv::Command& command);
std::string_view KeyOf(const kv::ReadRequest& read);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REQUESTS_REQUEST_KEYS_H_
