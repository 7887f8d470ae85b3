// By which key a request is routed.
#ifndef FLOTILLA_NODE_REQUESTS_REQUEST_KEYS_H_
#define FLOTILLA_NODE_REQUESTS_REQUEST_KEYS_H_

#include <string_view>

#include "kv/command.h"
#include "kv/read.h"

namespace flotilla::node {

// The key that decides where it belongs; of a range it decides nothing. Empty where there is none.
// A part of what is given.
std::string_view KeyOf(const kv::Command& command);
std::string_view KeyOf(const kv::ReadRequest& read);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REQUESTS_REQUEST_KEYS_H_
