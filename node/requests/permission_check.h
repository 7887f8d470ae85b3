// The permissions that a request needs. They follow from the keys that its definition lists.
#ifndef FLOTILLA_NODE_REQUESTS_PERMISSION_CHECK_H_
#define FLOTILLA_NODE_REQUESTS_PERMISSION_CHECK_H_

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "kv/command.h"
#include "kv/read.h"
#include "kv/redis/commands.h"
#include "node/api/authorizer.h"
#include "node/api/request.h"

namespace flotilla::node {

// Asks the authorizer about every key of a valid request, and returns the first refusal.
class PermissionCheck {
 public:
  PermissionCheck(Authorizer& authorizer, std::string_view principal, uint32_t keyspace)
      : authorizer_(authorizer), principal_(principal), keyspace_(keyspace) {}

  absl::Status Of(const kv::Command& command);
  absl::Status Of(const kv::ReadRequest& read);
  absl::Status Of(const kv::redis::Command& command, const kv::redis::Words& words);
  absl::Status Of(std::span<const std::string> keys, kv::Access access);

 private:
  void Need(const kv::KeyUse& use);
  void Need(Action action, const KeyRange& range);

  Authorizer& authorizer_;
  const std::string_view principal_;
  const uint32_t keyspace_;
  absl::Status verdict_;
};

// Whether the principal's requests need a PermissionCheck.
inline bool IsRestricted(Authorizer& authorizer, std::string_view principal, uint32_t keyspace) {
  return principal != kNodePrincipal &&
         (kv::IsOtherDatabase(keyspace) || !authorizer.AllowsAllKeys(principal));
}

// These return the refusal, if any. A request that has waited for a lock is checked again, because
// its user may have lost a permission meanwhile.
std::optional<Error> RefuseUnauthorized(Authorizer& authorizer, const WriteRequest& write);
std::optional<Error> RefuseUnauthorized(Authorizer& authorizer, const ReadRequest& read);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REQUESTS_PERMISSION_CHECK_H_
