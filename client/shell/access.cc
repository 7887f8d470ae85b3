#include "flotilla/access.h"

#include <algorithm>
#include <random>
#include <utility>

#include "client/shell/any_node.h"
#include "flotilla/v1/auth.grpc.pb.h"

namespace flotilla {
inline namespace client_v1 {

namespace {

using Request = v1::ChangeAccessRequest;

Request OnUser(v1::AccessChange change, const std::string& user,
               const std::vector<std::string>& roles = {}, const std::string& password = "") {
  Request request;
  request.set_change(change);
  request.set_user(user);
  request.mutable_roles()->Add(roles.begin(), roles.end());
  request.set_password(password);
  return request;
}

Request OnRole(v1::AccessChange change, const AccessRole& role) {
  Request request;
  request.set_change(change);
  request.mutable_role()->set_name(role.name);
  for (const AccessGrant& grant : role.grants) {
    v1::Grant& one = *request.mutable_role()->add_grants();
    one.set_permission(static_cast<v1::Permission>(grant.permission));
    one.set_prefix(grant.prefix);
    one.set_database(grant.database);
  }
  return request;
}

AccessUser Decode(const v1::User& user) {
  const v1::UserLimits& limits = user.limits();
  AccessUser decoded{.name = user.name(),
                     .roles = {user.roles().begin(), user.roles().end()},
                     .has_password = user.password_set(),
                     .limits = {limits.requests_per_second(), limits.bytes_per_second(),
                                limits.connections(), limits.stored_bytes(), limits.burst_ms()}};
  for (const v1::Token& token : user.tokens())
    decoded.tokens.push_back({token.id(), token.expire_time_ms()});
  return decoded;
}

AccessRole Decode(const v1::Role& role) {
  AccessRole decoded{role.name()};
  for (const v1::Grant& grant : role.grants()) {
    decoded.grants.push_back(
        {static_cast<Permission>(grant.permission()), grant.prefix(), grant.database()});
  }
  return decoded;
}

}  // namespace

class Access::Impl {
 public:
  Status Change(Request request, v1::ChangeAccessResponse* response = nullptr) const {
    if (Status fits = CheckDatabases(request.role()); !fits.ok()) return fits;
    std::random_device random;
    request.set_change_id(std::uniform_int_distribution<uint64_t>(1)(random));
    v1::ChangeAccessResponse unused;
    return nodes.Change([&](const auto& channel, grpc::ClientContext* context) {
      return v1::AuthService::Stub(channel).ChangeAccess(context, request,
                                                         response == nullptr ? &unused : response);
    });
  }

  Status Get(v1::GetAccessResponse& response) const {
    return nodes.Call([&](const auto& channel, grpc::ClientContext* context) {
      return v1::AuthService::Stub(channel).GetAccess(context, {}, &response);
    });
  }

  // A node of an earlier release would apply the grants to database 0.
  Status CheckDatabases(const v1::Role& role) const {
    const auto is_default = [](const v1::Grant& grant) { return grant.database() == 0; };
    if (std::all_of(role.grants().begin(), role.grants().end(), is_default)) return Status();
    v1::GetAccessResponse access;
    if (Status status = Get(access); !status.ok() || access.supports_databases()) return status;
    return Status(StatusCode::kFailedPrecondition,
                  "a database other than 0 needs cluster version 4; once all nodes run the new "
                  "release, run flotilla cluster upgrade");
  }

  client::AnyNode nodes;
};

StatusOr<Access> Access::Connect(std::string_view endpoints, const AdminOptions& options) {
  auto nodes = client::AnyNode::Of(endpoints, options);
  if (!nodes.ok()) return nodes.status();
  return Access(std::make_shared<Impl>(Impl{*std::move(nodes)}));
}

Access::Access(std::shared_ptr<const Impl> impl) : impl_(std::move(impl)) {}

StatusOr<std::string> Access::WhoAmI() const {
  v1::WhoAmIResponse response;
  Status status = impl_->nodes.Call([&](const auto& channel, grpc::ClientContext* context) {
    return v1::AuthService::Stub(channel).WhoAmI(context, {}, &response);
  });
  if (!status.ok()) return status;
  return response.user();
}

StatusOr<AccessList> Access::List() const {
  v1::GetAccessResponse response;
  Status status = impl_->Get(response);
  if (!status.ok()) return status;
  AccessList list{.enabled = response.enabled()};
  for (const v1::User& user : response.users()) list.users.push_back(Decode(user));
  for (const v1::Role& role : response.roles()) list.roles.push_back(Decode(role));
  return list;
}

Status Access::Enable() const { return impl_->Change(OnUser(v1::ACCESS_CHANGE_ENABLE, "")); }
Status Access::Disable() const { return impl_->Change(OnUser(v1::ACCESS_CHANGE_DISABLE, "")); }

Status Access::AddUser(const std::string& user, const std::string& password,
                       const std::vector<std::string>& roles) const {
  return impl_->Change(OnUser(v1::ACCESS_CHANGE_ADD_USER, user, roles, password));
}

Status Access::RemoveUser(const std::string& user) const {
  return impl_->Change(OnUser(v1::ACCESS_CHANGE_REMOVE_USER, user));
}

Status Access::SetPassword(const std::string& user, const std::string& password) const {
  return impl_->Change(OnUser(v1::ACCESS_CHANGE_SET_PASSWORD, user, {}, password));
}

Status Access::GrantRoles(const std::string& user, const std::vector<std::string>& roles) const {
  return impl_->Change(OnUser(v1::ACCESS_CHANGE_GRANT_ROLES, user, roles));
}

Status Access::RevokeRoles(const std::string& user, const std::vector<std::string>& roles) const {
  return impl_->Change(OnUser(v1::ACCESS_CHANGE_REVOKE_ROLES, user, roles));
}

Status Access::SetLimits(const std::string& user, const AccessLimits& limits) const {
  Request request = OnUser(v1::ACCESS_CHANGE_SET_LIMITS, user);
  v1::UserLimits& set = *request.mutable_limits();
  if (limits.requests_per_second) set.set_requests_per_second(*limits.requests_per_second);
  if (limits.bytes_per_second) set.set_bytes_per_second(*limits.bytes_per_second);
  if (limits.connections) set.set_connections(*limits.connections);
  if (limits.stored_bytes) set.set_stored_bytes(*limits.stored_bytes);
  if (limits.burst_ms) set.set_burst_ms(*limits.burst_ms);
  return impl_->Change(std::move(request));
}

StatusOr<AccessToken> Access::CreateToken(const std::string& user,
                                          std::chrono::milliseconds ttl) const {
  Request request = OnUser(v1::ACCESS_CHANGE_CREATE_TOKEN, user);
  request.set_token_ttl_ms(ttl.count());
  v1::ChangeAccessResponse response;
  if (Status status = impl_->Change(std::move(request), &response); !status.ok()) return status;
  return AccessToken{response.token().id(), response.token().expire_time_ms(),
                     response.token_secret()};
}

Status Access::RevokeToken(const std::string& user, uint64_t id) const {
  Request request = OnUser(v1::ACCESS_CHANGE_REVOKE_TOKEN, user);
  request.set_token_id(id);
  return impl_->Change(std::move(request));
}

Status Access::AddRole(const AccessRole& role) const {
  return impl_->Change(OnRole(v1::ACCESS_CHANGE_ADD_ROLE, role));
}

Status Access::RemoveRole(const std::string& role) const {
  return impl_->Change(OnRole(v1::ACCESS_CHANGE_REMOVE_ROLE, {role}));
}

Status Access::Grant(const AccessRole& more) const {
  return impl_->Change(OnRole(v1::ACCESS_CHANGE_GRANT_PERMISSIONS, more));
}

Status Access::Revoke(const AccessRole& less) const {
  return impl_->Change(OnRole(v1::ACCESS_CHANGE_REVOKE_PERMISSIONS, less));
}

}  // namespace client_v1
}  // namespace flotilla
