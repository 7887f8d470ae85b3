// One revision of the users and their permissions, arranged for quick checks.
#ifndef FLOTILLA_SERVER_CORE_ACCESS_POLICY_H_
#define FLOTILLA_SERVER_CORE_ACCESS_POLICY_H_

#include <map>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "base/clock.h"
#include "server/core/access/key_set.h"

namespace flotilla::internal::v1 {
class AccessPolicy;
}  // namespace flotilla::internal::v1

namespace flotilla::server {

using StoredPolicy = internal::v1::AccessPolicy;

std::string EncodePolicy(const StoredPolicy& stored);
// Empty bytes are the policy of a new cluster. kDataLoss, kUnimplemented.
absl::Status DecodePolicy(std::string_view bytes, StoredPolicy& stored);

// This role administers all keys and the cluster. It always exists.
inline constexpr const char* kAdminRole = "admin";

// 0 means no limit.
struct UserLimits {
  uint64_t requests_per_second = 0;
  uint64_t bytes_per_second = 0;
  uint64_t connections = 0;
  uint64_t stored_bytes = 0;
  Duration burst{0};
};

struct Account {
  // An administrator of the cluster, who could grant any permission, has all in every database.
  const KeySet& KeysTo(node::Action action, uint32_t database = 0) const;
  bool IsAdministrator() const { return KeysTo(node::Action::kAdministrate).Covers({}); }

  std::string password_hash;
  std::map<std::pair<node::Action, uint32_t>, KeySet> keys;  // by action and database
  UserLimits limits;
};

struct Policy {
  struct Token {
    std::string user;
    WallTime end;
  };

  static Policy Of(const StoredPolicy& stored);
  // Returns null for an unknown user.
  const Account* Find(std::string_view user) const;
  // With users, access control is on, or may be switched on at any moment.
  bool has_users() const { return !accounts.empty(); }

  uint64_t revision = 0;
  bool enabled = false;
  uint64_t guarded_since = 0;
  std::string session_key;
  std::map<std::string, Account, std::less<>> accounts;
  std::map<std::string, Token> tokens;  // by digest
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_ACCESS_POLICY_H_
