// What the commands share: the options that all of them take, the connection, and the way results
// and errors are shown.
#ifndef FLOTILLA_CLI_IO_CONTEXT_H_
#define FLOTILLA_CLI_IO_CONTEXT_H_

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "cli/io/database_clients.h"
#include "cli/io/environment.h"
#include "cli/io/exit_code.h"
#include "cli/io/next_step.h"
#include "cli/io/printer.h"
#include "flotilla/client.h"

namespace flotilla::cli {

struct GlobalOptions {
  std::string endpoints = "localhost:6170";
  std::optional<OutputFormat> output;
  // None: the command's own default.
  std::optional<std::chrono::milliseconds> timeout;
  std::string zone;
};

// Which options for credentials the command line has.
struct LoginOptions {
  bool user = false;
  bool password_file = false;
  bool cert_file = false;
  bool token_file = false;
};

class Context {
 public:
  // The environment outlives the context.
  explicit Context(Environment& environment)
      : environment_(environment), inherited_user_(environment.credentials.user) {}

  GlobalOptions options;
  std::string command;  // as in "shard split"

  // Call it once the options are parsed, so that a login that they name wins over FLOTILLA_TOKEN.
  void PreferLoginOptions(const LoginOptions& given);
  // The credentials for a connection. If they name a user but nothing to log in with, the first
  // call asks for the password on a terminal.
  const Credentials& LoginCredentials() const;

  // Connects on the first call. Reports the error and returns null if that fails.
  KvClient* Connect();
  DatabaseClients& databases() { return databases_; }
  std::chrono::milliseconds TimeoutOr(std::chrono::milliseconds otherwise) const {
    return options.timeout.value_or(otherwise);
  }

  bool WantsJson() const { return options.output == OutputFormat::kJson; }
  // Requests every node's status. Fails if no node answers.
  StatusOr<ClusterStatus> DescribeCluster();

  AdminOptions ForAnyNode() const;
  Printer MakePrinter() const;
  // Whether results go to a terminal and no format was chosen. Scripts never see such output.
  bool WantsSentences() const {
    return environment_.out_is_terminal && !options.output.has_value();
  }
  // Prints the line if WantsSentences.
  void Confirm(std::string_view line) const;
  // Prints a one-row result: as `sentence` if WantsSentences, and otherwise as PrintSingle does.
  void PrintResult(const Row& row, std::string_view sentence) const;
  // `what` as in "put \"k\"".
  ExitCode Report(std::string_view what, const Status& status) const {
    return ReportError(environment_.err, what, status, NextStepFor(status, command));
  }
  ExitCode ReportWrite(std::string_view what, const Status& status) const {
    return ReportWriteError(environment_.err, what, status, NextStepFor(status, command));
  }
  Environment& environment() { return environment_; }

 private:
  StatusOr<std::unique_ptr<KvClient>> NewClient(uint32_t database) const;

  Environment& environment_;
  const std::string inherited_user_;  // FLOTILLA_USER, which --user overwrites
  DatabaseClients databases_{[this](uint32_t database) { return NewClient(database); }};
  mutable bool owes_token_warning_ = false;
  mutable bool has_prompted_ = false;
};

// Returns the error if the nodes do not answer because the TLS settings or the port are wrong.
Status HandshakeErrorOf(const ClusterStatus& cluster);

bool AllShardsHaveLeaders(const ClusterStatus& cluster);

// Quotes a key for use in a message.
std::string Quoted(std::string_view key);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_IO_CONTEXT_H_
