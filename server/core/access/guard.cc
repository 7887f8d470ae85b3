#include "server/core/access/guard.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"

namespace flotilla::server {

namespace {

const char* NameOf(node::Action action) {
  if (action == node::Action::kAdministrate) return "administer";
  return action == node::Action::kRead ? "read" : "write";
}

}  // namespace

void Guard::Adopt(Policy policy) {
  policy_ = std::move(policy);
  ++adoptions_;
  is_enabled_ = policy_.enabled;
  is_open_ = !policy_.enabled;
  for (const auto& [user, account] : policy_.accounts) quotas_[user].SetLimits(account.limits);
}

bool Guard::IsCertain() const {
  return knows_policy() && (!policy_.has_users() || clock_.Now() < confirmed_ + max_age_);
}

absl::Status Guard::CheckCertain() const {
  if (IsCertain()) return absl::OkStatus();
  return absl::UnavailableError(
      "this node cannot confirm the cluster's users and rights now; flotilla cluster health says "
      "why");
}

absl::Status Guard::Authorize(std::string_view principal, node::Action action,
                              const node::KeyRange& range) {
  // Administrators go by the last known policy, so that they can repair its shard.
  const bool administers = action == node::Action::kAdministrate;
  if (!administers || !knows_policy()) FLOTILLA_RETURN_IF_ERROR(CheckCertain());
  if (!policy_.enabled) return absl::OkStatus();
  // The request was let in a moment ago, and its retry will be asked for credentials.
  if (principal.empty()) return absl::UnavailableError("access control has just been switched on");
  const Account* const account = policy_.Find(principal);
  if (account != nullptr && account->KeysTo(action, range.keyspace).Covers(range))
    return absl::OkStatus();
  // A denial is final, so it must not come from a policy that may lack a grant.
  FLOTILLA_RETURN_IF_ERROR(CheckCertain());
  constexpr size_t kShownBytes = 128;
  audit_.Warning("permission_denied", {{"user", principal},
                                       {"action", NameOf(action)},
                                       {"key", range.from.substr(0, kShownBytes)},
                                       {"database", uint64_t{range.keyspace}}});
  return absl::PermissionDeniedError(
      absl::StrCat("user ", AbslView(principal), " may not ", NameOf(action),
                   administers ? " the cluster" : " all the keys of this request",
                   range.keyspace == 0 ? "" : absl::StrCat(" in database ", range.keyspace)));
}

bool Guard::AllowsAllKeys(std::string_view principal) {
  if (!IsCertain()) return false;
  if (!policy_.enabled) return true;
  const Account* const account = policy_.Find(principal);
  return account != nullptr && account->KeysTo(node::Action::kRead).Covers({}) &&
         account->KeysTo(node::Action::kWrite).Covers({});
}

bool Guard::Allows(std::string_view principal, node::Action action, const std::string& key,
                   uint32_t database) const {
  if (!policy_.enabled) return knows_policy();
  const Account* const account = policy_.Find(principal);
  return account != nullptr && account->KeysTo(action, database).Covers({key, key + '\0'});
}

UserQuota* Guard::LimitedQuotaOf(const std::string& user) {
  const auto found = quotas_.find(user);
  return found != quotas_.end() && found->second.LimitsRequests() ? &found->second : nullptr;
}

}  // namespace flotilla::server
