#include "cli/commands/access_commands.h"

#include "absl/strings/str_join.h"
#include "absl/time/time.h"
#include "cli/io/input.h"

namespace flotilla::cli {

namespace {

std::string NameOf(Permission permission) {
  if (permission == Permission::kAdminister) return "administer";
  return permission == Permission::kRead ? "read" : "write";
}

Field::Value LimitOrNone(std::optional<uint64_t> limit) {
  return limit.value_or(0) == 0 ? Field::Value(nullptr) : *limit;
}

std::string EndOf(const AccessToken& token) {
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
  if (code == kExitDenied || code == kExitUnavailable) return context.Report(name, status);
  return ReportError(context.environment().err, name, status,
                     code == kExitUsage
                         ? "flotilla " + name + " --help"
                         : "flotilla user list and flotilla role list show what there is");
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
  if (environment.ask_secret == nullptr) return ReadSecretLine(environment.in);
  std::string password = environment.ask_secret("New password of " + given_.user + ": ");
  if (!password.empty() && password == environment.ask_secret("Once more: ")) return password;
  return Status(StatusCode::kInvalidArgument, "the passwords are empty or differ");
}

Status AccessCommand::AddUser() {
  const StatusOr<std::string> password = ReadNewPassword();
  return password.ok() ? access_.AddUser(given_.user, *password, given_.roles) : password.status();
}

Status AccessCommand::SetPassword() {
  const StatusOr<std::string> password = ReadNewPassword();
  return password.ok() ? access_.SetPassword(given_.user, *password) : password.status();
}

Status AccessCommand::ListTokens() {
  const StatusOr<AccessList> list = access_.List();
  if (!list.ok()) return list.status();
  Printer printer = context_.MakePrinter();
  for (const AccessUser& user : list->users) {
    for (const AccessToken& token : user.tokens) {
      printer.Print(
          {{"user", user.name}, {"id", token.id, Field::Use::kValue}, {"expires", EndOf(token)}});
    }
  }
  return Status();
}

Status AccessCommand::CreateToken() {
  const StatusOr<AccessToken> token = access_.CreateToken(given_.user, given_.ttl);
  if (!token.ok()) return token.status();
  context_.MakePrinter().PrintSingle({{"token", token->secret, Field::Use::kValue},
                                      {"id", token->id, Field::Use::kDetail},
                                      {"expires", EndOf(*token), Field::Use::kDetail}});
  return Status();
}

Status AccessCommand::ListRoles() {
  const StatusOr<AccessList> list = access_.List();
  if (!list.ok()) return list.status();
  Printer printer = context_.MakePrinter();
  for (const AccessRole& role : list->roles) {
    const Field name{"role", role.name, Field::Use::kValue};
    if (role.grants.empty()) printer.Print({name, {"permission", nullptr}, {"prefix", nullptr}});
    for (const AccessGrant& grant : role.grants) {
      printer.Print({name, {"permission", NameOf(grant.permission)}, {"prefix", grant.prefix}});
    }
  }
  return Status();
}

}  // namespace flotilla::cli
