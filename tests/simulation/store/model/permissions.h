// A model of users and their permissions as docs/security.md describes them. It shares no logic
// with the server's policy.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_MODEL_PERMISSIONS_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_MODEL_PERMISSIONS_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"

namespace flotilla::v1 {
class ChangeAccessRequest;
enum Permission : int;
}  // namespace flotilla::v1

namespace flotilla::simulation::store {

// A permission for all keys that begin with a prefix.
using Right = std::pair<v1::Permission, std::string>;

struct Permissions {
  // Whether the user's roles give all of these. It makes no difference whether control is on.
  bool Grant(const std::string& user, const std::vector<Right>& needed) const;
  bool IsAdministrator(const std::string& user) const;
  bool AllowChange(const std::string& user, const v1::ChangeAccessRequest& request) const;
  // Makes any change but the creation of a token.
  void Apply(const v1::ChangeAccessRequest& request);

  friend bool operator==(const Permissions&, const Permissions&) = default;

  bool enabled = false;
  std::map<std::string, std::set<std::string>> users;  // with their roles
  std::map<std::string, std::set<Right>> roles;
  std::map<uint64_t, std::string> tokens;  // with their users
};

// What the policy's row holds.
struct PolicyRow {
  uint64_t revision = 0;
  Permissions permissions;
  std::vector<uint64_t> change_ids;  // the newest last
};
absl::StatusOr<PolicyRow> DecodePolicyRow(std::string_view bytes);

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_MODEL_PERMISSIONS_H_
