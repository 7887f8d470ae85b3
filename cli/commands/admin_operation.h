// What the commands that change a cluster share: the connection, progress, and how they end.
#ifndef FLOTILLA_CLI_COMMANDS_ADMIN_OPERATION_H_
#define FLOTILLA_CLI_COMMANDS_ADMIN_OPERATION_H_

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include "cli/io/context.h"
#include "cli/io/progress.h"
#include "flotilla/admin.h"

namespace flotilla::cli {

// "3.2 s"
std::string InSeconds(double seconds);

// One run of an operation: connects, shows how it goes on, and says in the end what was done.
class AdminOperation {
 public:
  // `name` is for example "shard split 1". `overview` is the hint shown when the target is missing
  // or in the wrong state. The context outlives the operation.
  AdminOperation(Context& context, std::string name, std::string overview);

  // Reports the error and returns null if connecting fails.
  Admin* Connect();
  double seconds() const;
  ExitCode Report(const Status& status) { return Report(status, overview_); }
  // Shows `remedy` if the target is missing or in the wrong state.
  ExitCode Report(const Status& status, const std::string& remedy);
  // Clears the line that showed the progress.
  void Finish() { line_.Clear(); }

 private:
  Context& context_;
  const std::string name_;
  const std::string overview_;
  StatusLine line_;
  const std::chrono::steady_clock::time_point started_;
  std::unique_ptr<Admin> admin_;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COMMANDS_ADMIN_OPERATION_H_
