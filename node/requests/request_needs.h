// What a request needs before it may run: permissions, and space.
//
// A write whose answer or effect depends on a stored value needs to read that key too.
#ifndef FLOTILLA_NODE_REQUESTS_REQUEST_NEEDS_H_
#define FLOTILLA_NODE_REQUESTS_REQUEST_NEEDS_H_

#include <string_view>

#include "base/bytes.h"
#include "kv/command.h"
#include "kv/read.h"
#include "kv/redis/commands.h"
#include "node/api/authorizer.h"

namespace flotilla::node {

// Asks the authorizer about every key of a valid request, and returns the first refusal.
class PermissionCheck {
 public:
  PermissionCheck(Authorizer& authorizer, std::string_view principal)
      : authorizer_(authorizer), principal_(principal) {}

  absl::Status Of(const kv::Command& command);
  absl::Status Of(const kv::ReadRequest& read);
  absl::Status Of(const kv::redis::Command& command, const kv::redis::Words& words);

 private:
  template <typename Operation>
  void Visit(const Operation& operation);
  void Visit(const std::vector<kv::SimpleOperation>& operations);
  void Visit(const kv::redis::Call& call);
  void Need(Action action, const std::string& key);
  void Need(Action action, const KeyRange& range);

  Authorizer& authorizer_;
  const std::string_view principal_;
  absl::Status verdict_;
};

// Deletes, and the sessions that they need, are accepted while space is short.
bool NeedsSpace(const SharedBytes& command);
// Returns the memory that the request holds while it waits.
size_t BytesOf(const kv::ReadRequest& read);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REQUESTS_REQUEST_NEEDS_H_
