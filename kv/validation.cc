// Validate: what can be refused without looking at the state.
#include <string>
#include <type_traits>
#include <variant>

#include "kv/command.h"
#include "kv/commands/validator.h"
#include "kv/read.h"

namespace flotilla::kv {

namespace {

Validator ValidatorFor(uint32_t keyspace, const Limits& configured) {
  static constexpr Limits kDefaults;
  Validator check(keyspace == kSystemKeyspace ? kDefaults : configured);
  if (keyspace >= kDatabaseCount && keyspace != kSystemKeyspace) {
    check.Refuse("unknown keyspace " + std::to_string(keyspace));
  }
  return check;
}

void CheckIdentity(const WriteIdentity& identity, Role role, Validator& check) {
  const bool in_session = identity.session.has_value();
  switch (role) {
    case Role::kInternal:
      return check.Require(!in_session, "a shard's own command in a session");
    case Role::kOpenSession:
      return check.Require(!in_session, "a session is opened outside any other");
    case Role::kOnSession:
      check.Require(!identity.is_cluster_wide(),
                    "a cluster-wide session cannot be closed or kept alive; let it expire, and "
                    "open another");
      return check.Require(in_session, "the command names no session");
    case Role::kData:
      if (!in_session) return;
      check.Require(identity.sequence != 0, "sequence numbers begin at 1");
      if (identity.acknowledged_below <= identity.sequence) return;
      return check.Refuse("the write has sequence number " + std::to_string(identity.sequence) +
                          ", but all below " + std::to_string(identity.acknowledged_below) +
                          " are acknowledged");
  }
}

template <typename T, typename... Ts>
constexpr bool kIsOneOf = (std::is_same_v<T, Ts> || ...);

template <typename T>
void CheckArguments(const T& request, uint32_t keyspace, Validator& check) {
  if constexpr (kIsOneOf<T, GrantLease, RenewLease, LeasePut, RevokeLease, Lock, GetLease,
                         KeepHistory, ReadChanges>) {
    check.Require(!IsOtherDatabase(keyspace), "only database 0 has leases, locks and watches");
  }
  request.Validate(check);
  if constexpr (ListsKeys<T>) {
    if (!check.ok()) return;
    request.ListKeys([&check](const KeyUse& use) {
      if (use.range_end == nullptr) return check.Key(use.key);
      check.Range(use.key, *use.range_end);
    });
  }
}

}  // namespace

absl::Status Validate(const Command& command, const Limits& limits) {
  Validator check = ValidatorFor(command.keyspace, limits);
  const auto check_operation = [&]<typename T>(const T& operation) {
    CheckIdentity(command.identity, T::kRole, check);
    if constexpr (RunsOutsideSessions<T>) {
      check.Require(!command.identity.session.has_value(), "the operation takes no session");
    }
    if constexpr (std::is_same_v<T, BeginTxn>) {
      check.Require(command.keyspace != kSystemKeyspace,
                    "only users' keys take transactions across slots");
    }
    if (T::kRole == Role::kData) check.RequireAtomic();
    CheckArguments(operation, command.keyspace, check);
  };
  std::visit(check_operation, command.operation);
  return check.Finish();
}

absl::Status Validate(const ReadRequest& request, const Limits& limits) {
  Validator check = ValidatorFor(request.keyspace, limits);
  std::visit([&](const auto& operation) { CheckArguments(operation, request.keyspace, check); },
             request.operation);
  return check.Finish();
}

}  // namespace flotilla::kv
