#include "server/core/access/policy_changes.h"

#include <algorithm>

#include "base/limit.h"
#include "base/net/certificate_names.h"
#include "base/sha256.h"
#include "base/status_macros.h"
#include "flotilla/internal/v1/access_policy.pb.h"
#include "kv/commands/limits.h"
#include "kv/expiry.h"
#include "server/core/access/secrets.h"

namespace flotilla::server {

namespace {

FLOTILLA_LIMIT(int, kRememberedChanges, 64, 16);
constexpr int kTokensOfAUser = 32;
constexpr uint64_t kHourMs = 3'600'000;
constexpr uint64_t kTokenTtlMsMax = kHourMs * 24 * 3660;

void EraseIf(auto* list, auto matches) {
  list->erase(std::remove_if(list->begin(), list->end(), matches), list->end());
}

auto* FindNamed(auto* list, const std::string& name) {
  const auto found =
      std::find_if(list->begin(), list->end(), [&](const auto& one) { return one.name() == name; });
  return found == list->end() ? nullptr : &*found;
}

bool Contains(const auto& list, const auto& value) {
  return std::find(list.begin(), list.end(), value) != list.end();
}

class Change {
 public:
  Change(const v1::ChangeAccessRequest& request, const ChangeContext& context, StoredPolicy& stored,
         v1::ChangeAccessResponse& response)
      : request_(request),
        context_(context),
        stored_(stored),
        response_(response),
        account_(FindNamed(stored.mutable_accounts(), request.user())),
        role_(FindNamed(stored.mutable_roles(), request.role().name())) {}

  absl::Status Apply() {
    switch (request_.change()) {
      case v1::ACCESS_CHANGE_ENABLE:
        return Enable();
      case v1::ACCESS_CHANGE_DISABLE:
        stored_.set_enabled(false);
        return absl::OkStatus();
      case v1::ACCESS_CHANGE_ADD_USER:
        return AddUser();
      case v1::ACCESS_CHANGE_REMOVE_USER:
        return OnUser(&Change::RemoveUser);
      case v1::ACCESS_CHANGE_SET_PASSWORD:
        return OnUser(&Change::SetPassword);
      case v1::ACCESS_CHANGE_GRANT_ROLES:
        return OnUser(&Change::GrantRoles);
      case v1::ACCESS_CHANGE_REVOKE_ROLES:
        return OnUser(&Change::RevokeRoles);
      case v1::ACCESS_CHANGE_SET_LIMITS:
        return OnUser(&Change::SetLimits);
      case v1::ACCESS_CHANGE_CREATE_TOKEN:
        return OnUser(&Change::CreateToken);
      case v1::ACCESS_CHANGE_REVOKE_TOKEN:
        return OnUser(&Change::RevokeToken);
      case v1::ACCESS_CHANGE_ADD_ROLE:
        return AddRole();
      case v1::ACCESS_CHANGE_REMOVE_ROLE:
        return OnRole(&Change::RemoveRole);
      case v1::ACCESS_CHANGE_GRANT_PERMISSIONS:
        return OnRole(&Change::GrantPermissions);
      case v1::ACCESS_CHANGE_REVOKE_PERMISSIONS:
        return OnRole(&Change::RevokePermissions);
      default:
        return absl::InvalidArgumentError("this server knows no such change");
    }
  }

 private:
  using Step = absl::Status (Change::*)();

  absl::Status OnUser(Step step) {
    return account_ == nullptr ? absl::NotFoundError("there is no user " + request_.user())
                               : (this->*step)();
  }

  absl::Status OnRole(Step step) {
    const std::string& name = request_.role().name();
    if (name == kAdminRole)
      return absl::FailedPreconditionError("the role admin is built in and stays as it is");
    return role_ == nullptr ? absl::NotFoundError("there is no role " + name) : (this->*step)();
  }

  absl::Status Enable() {
    stored_.set_enabled(true);
    const Policy policy = Policy::Of(stored_);
    const Account* const caller = policy.Find(context_.caller);
    if (caller != nullptr && caller->IsAdministrator()) return absl::OkStatus();
    return absl::FailedPreconditionError(
        "this would lock you out: add a user with the role admin, and ask again with that user's "
        "credentials");
  }

  absl::Status AddUser() {
    if (!IsUserName(request_.user())) return absl::InvalidArgumentError(kNameRule);
    if (account_ != nullptr)
      return absl::AlreadyExistsError("the user " + request_.user() + " exists");
    if (stored_.accounts().empty()) {
      stored_.set_guarded_since(stored_.revision());
      stored_.set_session_key(context_.random(32));
    }
    account_ = stored_.add_accounts();
    account_->set_name(request_.user());
    account_->set_password_hash(context_.password_hash);
    return GrantRoles();
  }

  absl::Status RemoveUser() {
    EraseIf(stored_.mutable_accounts(),
            [&](const auto& one) { return one.name() == request_.user(); });
    return absl::OkStatus();
  }

  absl::Status SetPassword() {
    account_->set_password_hash(context_.password_hash);
    return absl::OkStatus();
  }

  absl::Status GrantRoles() {
    for (const std::string& name : request_.roles()) {
      if (name != kAdminRole && FindNamed(&stored_.roles(), name) == nullptr) {
        return absl::NotFoundError("there is no role " + name);
      }
      if (!Contains(account_->roles(), name)) account_->add_roles(name);
    }
    return absl::OkStatus();
  }

  // A revocation that misses is an error, because its caller would believe a door closed.
  absl::Status RevokeRoles() {
    for (const std::string& name : request_.roles()) {
      if (!Contains(account_->roles(), name))
        return absl::NotFoundError("the user lacks the role " + name);
    }
    EraseIf(account_->mutable_roles(),
            [&](const auto& name) { return Contains(request_.roles(), name); });
    return absl::OkStatus();
  }

  absl::Status SetLimits() {
    if (request_.limits().burst_ms() > kHourMs)
      return absl::InvalidArgumentError("a burst lasts an hour at most");
    account_->mutable_limits()->MergeFrom(request_.limits());
    return absl::OkStatus();
  }

  absl::Status CreateToken() {
    if (request_.token_ttl_ms() == 0 || request_.token_ttl_ms() > kTokenTtlMsMax) {
      return absl::InvalidArgumentError("a token needs an end, within ten years");
    }
    const uint64_t now = kv::UnixMillis(context_.now);
    EraseIf(account_->mutable_tokens(),
            [&](const auto& one) { return one.token().expire_time_ms() <= now; });
    if (account_->tokens_size() >= kTokensOfAUser) {
      return absl::FailedPreconditionError("the user has 32 tokens; revoke one first");
    }
    response_.mutable_token()->set_id(stored_.revision());
    response_.mutable_token()->set_expire_time_ms(now + request_.token_ttl_ms());
    response_.set_token_secret(NewTokenSecret(context_.random));
    internal::v1::StoredToken& token = *account_->add_tokens();
    *token.mutable_token() = response_.token();
    token.set_digest(Sha256(response_.token_secret()));
    return absl::OkStatus();
  }

  absl::Status RevokeToken() {
    const int before = account_->tokens_size();
    EraseIf(account_->mutable_tokens(),
            [&](const auto& one) { return one.token().id() == request_.token_id(); });
    return account_->tokens_size() < before ? absl::OkStatus()
                                            : absl::NotFoundError("the user has no such token");
  }

  absl::Status AddRole() {
    const std::string& name = request_.role().name();
    if (!IsUserName(name)) return absl::InvalidArgumentError(kNameRule);
    if (role_ != nullptr || name == kAdminRole)
      return absl::AlreadyExistsError("the role " + name + " exists");
    role_ = stored_.add_roles();
    role_->set_name(name);
    return GrantPermissions();
  }

  absl::Status RemoveRole() {
    const std::string& name = request_.role().name();
    EraseIf(stored_.mutable_roles(), [&](const auto& one) { return one.name() == name; });
    for (auto& account : *stored_.mutable_accounts()) {
      EraseIf(account.mutable_roles(), [&](const auto& one) { return one == name; });
    }
    return absl::OkStatus();
  }

  absl::Status GrantPermissions() {
    for (const v1::Grant& grant : request_.role().grants()) {
      if (grant.permission() == v1::PERMISSION_UNSPECIFIED ||
          !v1::Permission_IsValid(grant.permission())) {
        return absl::InvalidArgumentError("a grant is to read, to write or to administer");
      }
      if (grant.database() >= kv::kDatabaseCount)
        return absl::InvalidArgumentError("databases are numbered from 0 to 15");
      Drop(grant);
      *role_->add_grants() = grant;
    }
    return absl::OkStatus();
  }

  absl::Status RevokePermissions() {
    for (const v1::Grant& grant : request_.role().grants()) {
      if (!Drop(grant))
        return absl::NotFoundError(
            "the role has no grant with exactly this permission and prefix in this database");
    }
    return absl::OkStatus();
  }

  bool Drop(const v1::Grant& grant) {
    const int before = role_->grants_size();
    EraseIf(role_->mutable_grants(), [&](const v1::Grant& one) {
      return one.permission() == grant.permission() && one.prefix() == grant.prefix() &&
             one.database() == grant.database();
    });
    return role_->grants_size() < before;
  }

  const v1::ChangeAccessRequest& request_;
  const ChangeContext& context_;
  StoredPolicy& stored_;
  v1::ChangeAccessResponse& response_;
  internal::v1::Account* account_;
  v1::Role* role_;
};

// The caller has just proven a way in. So administrators stay while none can give that up alone.
absl::Status CheckWayIn(const Policy& before, const Policy& after, const std::string& caller) {
  const Account* const was = before.Find(caller);
  if (!after.enabled || was == nullptr) return absl::OkStatus();
  const Account* const is = after.Find(caller);
  const auto administers = [](const auto& account) { return account.second.IsAdministrator(); };
  const bool loses =
      was->IsAdministrator() && (is == nullptr || !is->IsAdministrator() ||
                                 (is->password_hash.empty() && !was->password_hash.empty()));
  if (!loses && std::ranges::any_of(after.accounts, administers)) return absl::OkStatus();
  return absl::FailedPreconditionError("this would lock you out; another administrator can do it");
}

}  // namespace

absl::Status MayChange(const Policy& policy, const std::string& caller,
                       const v1::ChangeAccessRequest& request) {
  const Account* const account = policy.Find(caller);
  if (!policy.enabled || (account != nullptr && account->IsAdministrator()))
    return absl::OkStatus();
  const auto& grants = request.role().grants();
  const bool is_on_grants = request.change() == v1::ACCESS_CHANGE_GRANT_PERMISSIONS ||
                            request.change() == v1::ACCESS_CHANGE_REVOKE_PERMISSIONS;
  const auto is_own = [account](const v1::Grant& grant) {
    return account->KeysTo(node::Action::kAdministrate, grant.database())
        .Covers({grant.prefix(), EndOfPrefix(grant.prefix())});
  };
  if (account != nullptr && is_on_grants && !grants.empty() &&
      std::all_of(grants.begin(), grants.end(), is_own)) {
    return absl::OkStatus();
  }
  return absl::PermissionDeniedError("user " + caller + " may not make this change");
}

absl::Status ApplyChange(const v1::ChangeAccessRequest& request, const ChangeContext& context,
                         StoredPolicy& stored, v1::ChangeAccessResponse& response) {
  const Policy before = Policy::Of(stored);
  FLOTILLA_RETURN_IF_ERROR(MayChange(before, context.caller, request));
  stored.set_revision(stored.revision() + 1);
  // The secret of a first try's token is gone, so a retry makes another.
  if (request.change_id() != 0 && request.change() != v1::ACCESS_CHANGE_CREATE_TOKEN) {
    auto& recent = *stored.mutable_recent_change_ids();
    if (Contains(recent, request.change_id())) return absl::OkStatus();
    if (recent.size() >= kRememberedChanges) recent.erase(recent.begin());
    recent.Add(request.change_id());
  }
  FLOTILLA_RETURN_IF_ERROR(Change(request, context, stored, response).Apply());
  return CheckWayIn(before, Policy::Of(stored), context.caller);
}

void DescribePolicy(const StoredPolicy& stored, const std::string& caller,
                    v1::GetAccessResponse& response) {
  const bool sees_all = MayChange(Policy::Of(stored), caller, {}).ok();
  const auto* const own = FindNamed(&stored.accounts(), caller);
  response.set_enabled(stored.enabled());
  for (const auto& account : stored.accounts()) {
    if (!sees_all && &account != own) continue;
    v1::User& user = *response.add_users();
    user.set_name(account.name());
    *user.mutable_roles() = account.roles();
    user.set_password_set(!account.password_hash().empty());
    for (const auto& token : account.tokens()) *user.add_tokens() = token.token();
    *user.mutable_limits() = account.limits();
  }
  if (sees_all) {
    v1::Role& admin = *response.add_roles();
    admin.set_name(kAdminRole);
    admin.add_grants()->set_permission(v1::PERMISSION_ADMINISTER);
  }
  for (const v1::Role& role : stored.roles()) {
    if (sees_all || (own != nullptr && Contains(own->roles(), role.name())))
      *response.add_roles() = role;
  }
}

}  // namespace flotilla::server
