#include "tests/simulation/store/model/permissions.h"

#include <algorithm>

#include "base/status_macros.h"
#include "flotilla/internal/v1/access_policy.pb.h"
#include "flotilla/v1/auth.pb.h"
#include "server/core/access/policy.h"
#include "tests/simulation/store/model/timeline.h"

namespace flotilla::simulation::store {

namespace {

std::vector<Right> PermissionsIn(const v1::Role& role) {
  std::vector<Right> permissions;
  for (const v1::Grant& grant : role.grants())
    permissions.emplace_back(grant.permission(), NameIn(grant.database(), grant.prefix()));
  return permissions;
}

}  // namespace

absl::StatusOr<PolicyRow> DecodePolicyRow(std::string_view bytes) {
  server::StoredPolicy stored;
  FLOTILLA_RETURN_IF_ERROR(server::DecodePolicy(bytes, stored));
  Permissions permissions{.enabled = stored.enabled()};
  for (const auto& account : stored.accounts()) {
    permissions.users[account.name()].insert(account.roles().begin(), account.roles().end());
    for (const auto& token : account.tokens())
      permissions.tokens[token.token().id()] = account.name();
  }
  for (const v1::Role& role : stored.roles()) {
    const std::vector<Right> granted = PermissionsIn(role);
    permissions.roles[role.name()].insert(granted.begin(), granted.end());
  }
  const auto& ids = stored.recent_change_ids();
  return PolicyRow{stored.revision(), std::move(permissions),
                   std::vector<uint64_t>(ids.begin(), ids.end())};
}

bool Permissions::Grant(const std::string& user, const std::vector<Right>& needed) const {
  const auto account = users.find(user);
  if (account == users.end()) return false;
  if (account->second.contains("admin")) return true;
  std::set<Right> held;
  for (const auto& [name, granted] : roles) {
    if (account->second.contains(name)) held.insert(granted.begin(), granted.end());
  }
  if (held.contains({v1::PERMISSION_ADMINISTER, ""})) return true;
  return std::ranges::all_of(needed, [&held](const Right& need) {
    return std::ranges::any_of(held, [&need](const Right& right) {
      return (right.first == need.first || right.first == v1::PERMISSION_ADMINISTER) &&
             DatabaseOf(need.second) == DatabaseOf(right.second) &&
             need.second.starts_with(right.second);
    });
  });
}

bool Permissions::IsAdministrator(const std::string& user) const {
  return Grant(user, {{v1::PERMISSION_ADMINISTER, ""}});
}

bool Permissions::AllowChange(const std::string& user,
                              const v1::ChangeAccessRequest& request) const {
  if (!enabled || IsAdministrator(user)) return true;
  std::vector<Right> needed = PermissionsIn(request.role());
  for (Right& need : needed) need.first = v1::PERMISSION_ADMINISTER;
  const bool is_on_grants = request.change() == v1::ACCESS_CHANGE_GRANT_PERMISSIONS ||
                            request.change() == v1::ACCESS_CHANGE_REVOKE_PERMISSIONS;
  return is_on_grants && Grant(user, needed);
}

void Permissions::Apply(const v1::ChangeAccessRequest& request) {
  const std::string& user = request.user();
  const std::string& role = request.role().name();
  const std::vector<Right> named = PermissionsIn(request.role());
  switch (request.change()) {
    case v1::ACCESS_CHANGE_ENABLE:
    case v1::ACCESS_CHANGE_DISABLE:
      enabled = request.change() == v1::ACCESS_CHANGE_ENABLE;
      break;
    case v1::ACCESS_CHANGE_ADD_USER:
    case v1::ACCESS_CHANGE_GRANT_ROLES:
      users[user].insert(request.roles().begin(), request.roles().end());
      break;
    case v1::ACCESS_CHANGE_REMOVE_USER:
      users.erase(user);
      std::erase_if(tokens, [&user](const auto& token) { return token.second == user; });
      break;
    case v1::ACCESS_CHANGE_REVOKE_ROLES:
      for (const std::string& revoked : request.roles()) users[user].erase(revoked);
      break;
    case v1::ACCESS_CHANGE_REVOKE_TOKEN:
      tokens.erase(request.token_id());
      break;
    case v1::ACCESS_CHANGE_ADD_ROLE:
    case v1::ACCESS_CHANGE_GRANT_PERMISSIONS:
      roles[role].insert(named.begin(), named.end());
      break;
    case v1::ACCESS_CHANGE_REMOVE_ROLE:
      roles.erase(role);
      for (auto& [name, held] : users) held.erase(role);
      break;
    case v1::ACCESS_CHANGE_REVOKE_PERMISSIONS:
      for (const Right& revoked : named) roles[role].erase(revoked);
      break;
    default:
      break;
  }
}

}  // namespace flotilla::simulation::store
