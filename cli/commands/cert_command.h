// flotilla cert: a CA, and certificates for nodes and users, in the directory of --certs.
#ifndef FLOTILLA_CLI_COMMANDS_CERT_COMMAND_H_
#define FLOTILLA_CLI_COMMANDS_CERT_COMMAND_H_

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "cli/io/context.h"

namespace flotilla::cli {

struct CertArguments {
  std::string ca_key;  // empty: ca.key in the directory
  std::optional<std::chrono::milliseconds> lifetime;
  bool rotate = false;
  bool retire = false;
  uint64_t node = 0;
  std::vector<std::string> hosts;
  std::string user;
};

ExitCode RunCertCa(Context& context, const CertArguments& arguments);
ExitCode RunCertNode(Context& context, const CertArguments& arguments);
ExitCode RunCertClient(Context& context, const CertArguments& arguments);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COMMANDS_CERT_COMMAND_H_
