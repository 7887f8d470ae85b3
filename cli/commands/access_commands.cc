#include "cli/commands/access_commands.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_join.h"
#include "absl/time/time.h"
#include "client/shell/secret_line.h"

namespace flotilla::cli {

namespace {

std::string NameOf(Permission permission) {
  if (permission == Permission::kAdminister) return "administer";
  return permission == Permission::kRead ? "read" : "write";
}

AccessRole RoleIn(const AccessArguments& given) {
  AccessRole role = given.role;
  for (AccessGrant& grant : role.grants) grant.database = given.database.value_or(0);
  return role;
}

bool NamesOtherDatabase(const AccessRole& role) {
  return std::ranges::any_of(role.grants, [](const auto& grant) { return grant.database != 0; });
}

Field::Value LimitOrNone(std::optional<uint64_t> limit) {
  return limit.value_or(0) == 0 ? Field::Value(nullptr) : *limit;
}

std::string ExpiryOf(const AccessToken& token) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ",
                          absl::FromUnixMillis(static_cast<int64_t>(token.expire_unix_ms)),
                          absl::UTCTimeZone());
}

}  // namespace

ExitCode AccessCommand::Run(Context& context, const std::string& name, Action action,
                            const AccessArguments& arguments) {
  const StatusOr<Access> access = Access::Connect(context.options.endpoints, context.ForAnyNode());
  const Status status =
      access.ok() ? (AccessCommand(context, *access, arguments).*action)() : access.status();
  if (status.ok()) return kExitOk;
  const ExitCode code = ExitCodeOf(status);
  if (code == kExitDenied || code == kExitUnavailable || code == kExitUsage) {
    return context.Report(name, status);
  }
  std::string next_step = "flotilla user list and flotilla role list show the users and roles";
  if (name.starts_with("auth")) next_step = "flotilla auth status; docs/security.md has the steps";
  const Credentials& given = context.environment().credentials;
  if (name == "auth enable" && given.user.empty() && given.token.empty() &&
      given.cert_file.empty()) {
    next_step = "add --user NAME of an administrator; without --user, --certs sends no certificate";
  }
  if (name == "user token revoke") next_step = "flotilla user token list shows the tokens";
  return ReportError(context.environment().err, name, status, next_step);
}

Status AccessCommand::Confirmed(Status status, const std::string& sentence) {
  if (status.ok()) context_.Confirm(sentence);
  return status;
}

Status AccessCommand::Enable() { return Confirmed(access_.Enable(), "Access control is enabled"); }

Status AccessCommand::Disable() {
  return Confirmed(access_.Disable(), "Access control is disabled");
}

Status AccessCommand::ShowStatus() {
  const StatusOr<std::string> user = access_.WhoAmI();
  const StatusOr<AccessList> list = user.ok() ? access_.List() : user.status();
  if (!list.ok()) return list.status();
  context_.MakePrinter().Print({{"enabled", list->enabled}, {"user", *user, Field::Use::kValue}});
  return Status();
}

Status AccessCommand::ListUsers() {
  const StatusOr<AccessList> list = access_.List();
  if (!list.ok()) return list.status();
  Printer printer = context_.MakePrinter();
  if (list->users.empty()) context_.Confirm("No users");
  for (const AccessUser& user : list->users) {
    printer.Print({{"user", user.name, Field::Use::kValue},
                   {"roles", absl::StrJoin(user.roles, ",")},
                   {"password", user.has_password},
                   {"requests_per_s", LimitOrNone(user.limits.requests_per_second)},
                   {"bytes_per_s", LimitOrNone(user.limits.bytes_per_second)},
                   {"connections", LimitOrNone(user.limits.connections)},
                   {"stored_bytes", LimitOrNone(user.limits.stored_bytes)},
                   {"burst_ms", LimitOrNone(user.limits.burst_ms)}});
  }
  return Status();
}

// A password never stands on the command line, where other users of the machine would see it.
StatusOr<std::string> AccessCommand::ReadNewPassword() {
  Environment& environment = context_.environment();
  if (given_.no_password) return std::string();
  if (environment.ask_secret == nullptr) return client::ReadSecretLine(environment.in);
  std::string password = environment.ask_secret("New password for " + given_.user + ": ");
  if (password.empty()) {
    return Status(StatusCode::kInvalidArgument,
                  "the password is empty; to set none, use --no-password");
  }
  if (password == environment.ask_secret("Repeat the password: ")) return password;
  return Status(StatusCode::kInvalidArgument, "the two passwords differ");
}

Status AccessCommand::AddUser() {
  const StatusOr<std::string> password = ReadNewPassword();
  if (!password.ok()) return password.status();
  return Confirmed(access_.AddUser(given_.user, *password, given_.roles),
                   "Added user " + given_.user);
}

Status AccessCommand::RemoveUser() {
  return Confirmed(access_.RemoveUser(given_.user), "Removed user " + given_.user);
}

Status AccessCommand::SetPassword() {
  const StatusOr<std::string> password = ReadNewPassword();
  if (!password.ok()) return password.status();
  const std::string verb = given_.no_password ? "Removed" : "Changed";
  return Confirmed(access_.SetPassword(given_.user, *password),
                   verb + " the password of user " + given_.user);
}

Status AccessCommand::GrantRoles() {
  return Confirmed(access_.GrantRoles(given_.user, given_.roles),
                   "Granted " + absl::StrJoin(given_.roles, ", ") + " to user " + given_.user);
}

Status AccessCommand::RevokeRoles() {
  return Confirmed(access_.RevokeRoles(given_.user, given_.roles),
                   "Revoked " + absl::StrJoin(given_.roles, ", ") + " from user " + given_.user);
}

Status AccessCommand::SetLimits() {
  return Confirmed(access_.SetLimits(given_.user, given_.limits),
                   "Changed the limits of user " + given_.user);
}

Status AccessCommand::ListTokens() {
  const StatusOr<AccessList> list = access_.List();
  if (!list.ok()) return list.status();
  Printer printer = context_.MakePrinter();
  bool found = false;
  for (const AccessUser& user : list->users) {
    for (const AccessToken& token : user.tokens) {
      found = true;
      printer.Print({{"user", user.name},
                     {"id", token.id, Field::Use::kValue},
                     {"expires", ExpiryOf(token)}});
    }
  }
  if (!found) context_.Confirm("No tokens");
  return Status();
}

Status AccessCommand::CreateToken() {
  const StatusOr<AccessToken> token = access_.CreateToken(given_.user, given_.ttl);
  if (!token.ok()) return token.status();
  context_.Confirm("Created token " + std::to_string(token->id) + " for user " + given_.user +
                   ", valid until " + ExpiryOf(*token) + ". It is shown only once:");
  context_.MakePrinter().PrintSingle({{"token", token->secret, Field::Use::kValue},
                                      {"id", token->id, Field::Use::kDetail},
                                      {"expires", ExpiryOf(*token), Field::Use::kDetail}});
  return Status();
}

Status AccessCommand::RevokeToken() {
  return Confirmed(access_.RevokeToken(given_.user, given_.token),
                   "Revoked token " + std::to_string(given_.token) + " of user " + given_.user);
}

Status AccessCommand::ListRoles() {
  const StatusOr<AccessList> list = access_.List();
  if (!list.ok()) return list.status();
  Printer printer = context_.MakePrinter();
  const bool shows_database = std::ranges::any_of(list->roles, NamesOtherDatabase);
  const auto print = [&](Row row, Field::Value database) {
    if (shows_database) row.push_back({"database", std::move(database)});
    printer.Print(row);
  };
  for (const AccessRole& role : list->roles) {
    const Field name{"role", role.name, Field::Use::kValue};
    if (role.grants.empty()) print({name, {"permission", nullptr}, {"prefix", nullptr}}, nullptr);
    for (const AccessGrant& grant : role.grants) {
      print({name, {"permission", NameOf(grant.permission)}, {"prefix", grant.prefix}},
            uint64_t{grant.database});
    }
  }
  return Status();
}

Status AccessCommand::AddRole() {
  return Confirmed(access_.AddRole(RoleIn(given_)), "Added role " + given_.role.name);
}

Status AccessCommand::RemoveRole() {
  return Confirmed(access_.RemoveRole(given_.role.name), "Removed role " + given_.role.name);
}

Status AccessCommand::Grant() {
  return Confirmed(access_.Grant(RoleIn(given_)),
                   "Granted the permissions to role " + given_.role.name);
}

Status AccessCommand::Revoke() {
  return Confirmed(access_.Revoke(RoleIn(given_)),
                   "Revoked the permissions from role " + given_.role.name);
}

}  // namespace flotilla::cli
