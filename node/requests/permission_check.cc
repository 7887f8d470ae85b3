#include "node/requests/permission_check.h"

#include "base/bytes.h"
#include "node/api/errors.h"

namespace flotilla::node {

absl::Status PermissionCheck::Of(const kv::Command& command) {
  if (kv::RoleOf(command.operation) == kv::Role::kInternal) Need(Action::kAdministrate, KeyRange());
  kv::ListKeys(command, [this](const kv::KeyUse& use) { Need(use); });
  return verdict_;
}

absl::Status PermissionCheck::Of(const kv::ReadRequest& read) {
  kv::ListKeys(read, [this](const kv::KeyUse& use) { Need(use); });
  return verdict_;
}

absl::Status PermissionCheck::Of(const kv::redis::Command& command, const kv::redis::Words& words) {
  command.ListKeys(words, [this](const kv::KeyUse& use) { Need(use); });
  return verdict_;
}

absl::Status PermissionCheck::Of(std::span<const std::string> keys, kv::Access access) {
  for (const std::string& key : keys) Need({access, key});
  return verdict_;
}

void PermissionCheck::Need(const kv::KeyUse& use) {
  // The string's terminator makes the key's successor without a copy.
  const std::string_view successor(use.key.c_str(), use.key.size() + 1);
  const KeyRange range{use.key, use.range_end == nullptr ? successor : *use.range_end, keyspace_};
  if (use.access != kv::Access::kRead) Need(Action::kWrite, range);
  if (use.access != kv::Access::kWrite) Need(Action::kRead, range);
}

void PermissionCheck::Need(Action action, const KeyRange& range) {
  if (verdict_.ok()) verdict_ = authorizer_.Authorize(principal_, action, range);
}

std::optional<Error> RefuseUnauthorized(Authorizer& authorizer, const WriteRequest& write) {
  const std::string& user = write.context.principal;
  if (!IsRestricted(authorizer, user, kv::KeyspaceOf(View(write.command)))) return std::nullopt;
  const absl::StatusOr<kv::Command> command = kv::DecodeCommand(View(write.command));
  if (!command.ok()) return InvalidRequest(command.status());
  const absl::Status allowed = PermissionCheck(authorizer, user, command->keyspace).Of(*command);
  return allowed.ok() ? std::nullopt : std::optional(NotAuthorized(allowed));
}

std::optional<Error> RefuseUnauthorized(Authorizer& authorizer, const ReadRequest& read) {
  const std::string& user = read.context.principal;
  if (!IsRestricted(authorizer, user, read.read.keyspace)) return std::nullopt;
  const absl::Status allowed = PermissionCheck(authorizer, user, read.read.keyspace).Of(read.read);
  return allowed.ok() ? std::nullopt : std::optional(NotAuthorized(allowed));
}

}  // namespace flotilla::node
