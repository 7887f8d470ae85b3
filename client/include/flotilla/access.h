// Users, roles and their limits (docs/security.md).
//
//   auto access = flotilla::Access::Connect("localhost:6170");
//   if (!access.ok()) return Fail(access.status());
//   auto role = access->AddRole({"shop", {{flotilla::Permission::kRead, "shop/"}}});
//   auto user = access->AddUser("ada", password, {"shop"});
#ifndef FLOTILLA_CLIENT_INCLUDE_FLOTILLA_ACCESS_H_
#define FLOTILLA_CLIENT_INCLUDE_FLOTILLA_ACCESS_H_

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "flotilla/admin.h"

namespace flotilla {
inline namespace client_v1 {

// kAdminister allows reading, writing and granting within the prefix. With an empty prefix in
// database 0 it also allows managing the cluster and its users, and covers all databases.
enum class Permission : uint8_t { kRead = 1, kWrite = 2, kAdminister = 3 };

struct AccessGrant {
  Permission permission = Permission::kRead;
  std::string prefix;     // empty: all keys
  uint32_t database = 0;  // the Redis database of those keys
};

struct AccessRole {
  std::string name;
  std::vector<AccessGrant> grants;
};

// 0 means no limit. SetLimits leaves an unset field as it is.
struct AccessLimits {
  // Each node enforces the first three limits separately.
  std::optional<uint64_t> requests_per_second;
  std::optional<uint64_t> bytes_per_second;
  std::optional<uint64_t> connections;
  std::optional<uint64_t> stored_bytes;  // summed over all keys that the user may write
  std::optional<uint64_t> burst_ms;      // how much unused rate may accumulate; default 1000
};

struct AccessToken {
  uint64_t id = 0;
  uint64_t expire_unix_ms = 0;
  std::string secret;  // returned only by CreateToken
};

struct AccessUser {
  std::string name;
  std::vector<std::string> roles;
  bool has_password = false;
  std::vector<AccessToken> tokens;
  AccessLimits limits;
};

struct AccessList {
  bool enabled = false;
  std::vector<AccessUser> users;
  std::vector<AccessRole> roles;
};

// Calls block, retry until the timeout, and take effect once. Thread-safe.
//
// They fail with NOT_FOUND, ALREADY_EXISTS, UNAUTHENTICATED, PERMISSION_DENIED, or with
// FAILED_PRECONDITION if the change would lock the caller out.
class FLOTILLA_EXPORT Access {
 public:
  static StatusOr<Access> Connect(std::string_view endpoints, const AdminOptions& options = {});

  // Returns "" for an unknown caller while access control is off.
  StatusOr<std::string> WhoAmI() const;
  // An administrator sees all users and roles, and other users see only their own.
  StatusOr<AccessList> List() const;

  // Requires an administrator's credentials, which proves that someone can log in afterwards.
  Status Enable() const;
  Status Disable() const;

  // With an empty password, the user can log in only with a certificate or a token.
  Status AddUser(const std::string& user, const std::string& password,
                 const std::vector<std::string>& roles = {}) const;
  Status RemoveUser(const std::string& user) const;
  Status SetPassword(const std::string& user, const std::string& password) const;
  Status GrantRoles(const std::string& user, const std::vector<std::string>& roles) const;
  Status RevokeRoles(const std::string& user, const std::vector<std::string>& roles) const;
  Status SetLimits(const std::string& user, const AccessLimits& limits) const;
  StatusOr<AccessToken> CreateToken(const std::string& user, std::chrono::milliseconds ttl) const;
  Status RevokeToken(const std::string& user, uint64_t id) const;

  // The role "admin" is built in.
  Status AddRole(const AccessRole& role) const;
  Status RemoveRole(const std::string& role) const;
  Status Grant(const AccessRole& more) const;
  Status Revoke(const AccessRole& less) const;

 private:
  class Impl;
  explicit Access(std::shared_ptr<const Impl> impl);

  std::shared_ptr<const Impl> impl_;
};

}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_INCLUDE_FLOTILLA_ACCESS_H_
