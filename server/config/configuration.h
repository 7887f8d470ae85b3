// Merges the sources of settings. Flags override the environment, which overrides the file, which
// overrides the defaults. CLI11 cannot do this, because it ranks the file above the environment.
#ifndef FLOTILLA_SERVER_CONFIG_CONFIGURATION_H_
#define FLOTILLA_SERVER_CONFIG_CONFIGURATION_H_

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "server/config/server_options.h"

namespace flotilla::server {

// One value of one setting, and its origin: "flag --node-id", "file a.yaml, line 3".
struct Assignment {
  std::string name;
  std::string value;
  std::string origin;
};

struct CommandLine {
  enum class Action { kServe, kHelp, kVersion, kCheckConfig, kPrintConfig };
  Action action = Action::kServe;
  std::string config_file;
  // Only the command line can set this, because a file or variable could be left over from a test.
  bool may_lose_data = false;
  std::vector<Assignment> flags;
};

struct Configuration {
  ServerOptions options;
  // By name of the setting; one that is absent has its default.
  std::map<std::string, std::string, std::less<>> origins;
  // The reasons why the node may run out of memory. They do not prevent a start.
  std::vector<std::string> memory_warnings;
};

// All errors are kInvalidArgument and name the place. For an unknown name they suggest the nearest
// known one.
absl::StatusOr<CommandLine> ParseCommandLine(const std::vector<std::string>& arguments);

// Takes "NAME=value" strings as in environ. Ignores unknown FLOTILLA_ variables, which may belong
// to the client or an orchestrator, unless one looks like a misspelt setting.
absl::StatusOr<std::vector<Assignment>> ReadEnvironment(const std::vector<std::string>& variables);

// YAML: keys as the settings' names, `raft.tick` also as `raft: {tick: ...}`, lists as sequences.
absl::StatusOr<std::vector<Assignment>> ReadConfigText(const std::string& text,
                                                       const std::string& file_name);
absl::StatusOr<std::vector<Assignment>> ReadConfigFile(const std::string& file_name);
// Returns a scalar that reads back as `value`.
std::string ToYaml(const std::string& value);

// Applies in order: later ones win.
absl::StatusOr<Configuration> Merge(const std::vector<Assignment>& assignments);

// All of the above, with this machine's memory divided, and validated.
absl::StatusOr<Configuration> Configure(const CommandLine& command_line,
                                        const std::vector<std::string>& environment);

// Every setting with its value and origin, as a configuration file that says the same.
std::string PrintConfiguration(const Configuration& configuration);

// What --help prints.
std::string Help();

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CONFIG_CONFIGURATION_H_
