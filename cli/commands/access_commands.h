// flotilla auth, user and role.
#ifndef FLOTILLA_CLI_COMMANDS_ACCESS_COMMANDS_H_
#define FLOTILLA_CLI_COMMANDS_ACCESS_COMMANDS_H_

#include <chrono>
#include <optional>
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
  std::optional<uint32_t> database;  // of all grants of `role`
};

class AccessCommand {
 public:
  using Action = Status (AccessCommand::*)();
  // Connects, carries the action out, and reports its error.
  static ExitCode Run(Context& context, const std::string& name, Action action,
                      const AccessArguments& arguments);

  Status Enable();
  Status Disable();
  Status ShowStatus();

  Status ListUsers();
  Status AddUser();
  Status RemoveUser();
  Status SetPassword();
  Status GrantRoles();
  Status RevokeRoles();
  Status SetLimits();

  Status ListTokens();
  Status CreateToken();
  Status RevokeToken();

  Status ListRoles();
  Status AddRole();
  Status RemoveRole();
  Status Grant();
  Status Revoke();

 private:
  AccessCommand(Context& context, const Access& access, const AccessArguments& given)
      : context_(context), access_(access), given_(given) {}

  StatusOr<std::string> ReadNewPassword();
  // Returns `status`, and confirms a success on a terminal.
  Status Confirmed(Status status, const std::string& sentence);

  Context& context_;
  const Access& access_;
  const AccessArguments& given_;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COMMANDS_ACCESS_COMMANDS_H_
