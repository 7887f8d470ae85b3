#include "server/core/access/policy.h"

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "base/crc32c.h"
#include "base/status_macros.h"
#include "flotilla/internal/v1/access_policy.pb.h"

namespace flotilla::server {

namespace {

constexpr uint8_t kPolicyKind = 'U';
constexpr uint8_t kPolicyVersion = 1;

using Roles = std::map<std::string_view, const v1::Role*>;

decltype(Account::keys) KeysOf(const internal::v1::Account& account, const Roles& roles) {
  std::map<std::pair<node::Action, uint32_t>, std::vector<std::string>> prefixes;
  const auto add = [&](v1::Permission permission, uint32_t database, const std::string& prefix) {
    const bool administers = permission == v1::PERMISSION_ADMINISTER;
    if (administers || permission == v1::PERMISSION_READ)
      prefixes[{node::Action::kRead, database}].push_back(prefix);
    if (administers || permission == v1::PERMISSION_WRITE)
      prefixes[{node::Action::kWrite, database}].push_back(prefix);
    if (administers) prefixes[{node::Action::kAdministrate, database}].push_back(prefix);
  };
  for (const std::string& name : account.roles()) {
    if (name == kAdminRole) add(v1::PERMISSION_ADMINISTER, 0, "");
    if (!roles.contains(name)) continue;
    for (const v1::Grant& grant : roles.at(name)->grants())
      add(grant.permission(), grant.database(), grant.prefix());
  }
  decltype(Account::keys) keys;
  for (auto& [use, list] : prefixes) keys.emplace(use, std::move(list));
  return keys;
}

UserLimits LimitsOf(const v1::UserLimits& limits) {
  return {limits.requests_per_second(), limits.bytes_per_second(), limits.connections(),
          limits.stored_bytes(),
          std::chrono::milliseconds(limits.burst_ms() == 0 ? 1000 : limits.burst_ms())};
}

}  // namespace

std::string EncodePolicy(const StoredPolicy& stored) {
  const std::string body = stored.SerializeAsString();
  std::string bytes;
  PutFormatHeader(bytes, kPolicyKind, kPolicyVersion);
  PutFixed32(bytes, Crc32c(body));
  return bytes + body;
}

absl::Status DecodePolicy(std::string_view bytes, StoredPolicy& stored) {
  stored.Clear();
  if (bytes.empty()) return absl::OkStatus();
  Decoder in(bytes);
  FLOTILLA_RETURN_IF_ERROR(ReadFormatHeader(in, kPolicyKind, kPolicyVersion, "access policy"));
  const uint32_t checksum = in.Fixed32();
  const bool is_whole =
      in.ok() && checksum == Crc32c(in.rest()) && stored.ParseFromString(std::string(in.rest()));
  return is_whole ? absl::OkStatus() : absl::DataLossError("the access policy is damaged");
}

const KeySet& Account::KeysTo(node::Action action, uint32_t database) const {
  static const auto* const kNone = new KeySet();
  if (database != 0 && IsAdministrator()) database = 0;
  const auto found = keys.find({action, database});
  return found == keys.end() ? *kNone : found->second;
}

Policy Policy::Of(const StoredPolicy& stored) {
  Policy policy{stored.revision(), stored.enabled(), stored.guarded_since(), stored.session_key()};
  Roles roles;
  for (const v1::Role& role : stored.roles()) roles[role.name()] = &role;
  for (const internal::v1::Account& account : stored.accounts()) {
    policy.accounts[account.name()] = {.password_hash = account.password_hash(),
                                       .keys = KeysOf(account, roles),
                                       .limits = LimitsOf(account.limits())};
    for (const internal::v1::StoredToken& token : account.tokens()) {
      policy.tokens[token.digest()] = {
          account.name(), WallTime(std::chrono::milliseconds(token.token().expire_time_ms()))};
    }
  }
  return policy;
}

const Account* Policy::Find(std::string_view user) const {
  const auto found = accounts.find(user);
  return found == accounts.end() ? nullptr : &found->second;
}

}  // namespace flotilla::server
