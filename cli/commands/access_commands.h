// flotilla auth, user and role.
#ifndef FLOTILLA_CLI_COMMANDS_ACCESS_COMMANDS_H_
#define FLOTILLA_CLI_COMMANDS_ACCESS_COMMANDS_H_

#include <chrono>
#include <string>
#include <vector>

#include "cli/io/context.h"
#include "flotilla/access.h"

namespace flotilla::cli {

struct AccessArguments {
  std::string user;
  std::vector<std::string> roles;
  bool no_password = false;
  AccessLimits limits;
  std::chrono::milliseconds ttl = std::chrono::days(30);
  uint64_t token = 0;
  AccessRole role;
};

class AccessCommand {
 public:
  using Action = Status (AccessCommand::*)();
  // Connects, carries the action out, and reports its error.
  static ExitCode Run(Context& context, const std::string& name, Action action,
                      const AccessArguments& arguments);

  Status Enable() { return access_.Enable(); }
  Status Disable() { return access_.Disable(); }
  Status ShowStatus();

  Status ListUsers();
  Status AddUser();
  Status RemoveUser() { return access_.RemoveUser(given_.user); }
  Status SetPassword();
  Status GrantRoles() { return access_.GrantRoles(given_.user, given_.roles); }
  Status RevokeRoles() { return access_.RevokeRoles(given_.user, given_.roles); }
  Status SetLimits() { return access_.SetLimits(given_.user, given_.limits); }

  Status ListTokens();
  Status CreateToken();
  Status RevokeToken() { return access_.RevokeToken(given_.user, given_.token); }

  Status ListRoles();
  Status AddRole() { return access_.AddRole(given_.role); }
  Status RemoveRole() { return access_.RemoveRole(given_.role.name); }
  Status Grant() { return access_.Grant(given_.role); }
  Status Revoke() { return access_.Revoke(given_.role); }

 private:
  AccessCommand(Context& context, const Access& access, const AccessArguments& given)
      : context_(context), access_(access), given_(given) {}

  StatusOr<std::string> ReadNewPassword();

  Context& context_;
  const Access& access_;
  const AccessArguments& given_;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COMMANDS_ACCESS_COMMANDS_H_
