#include "server/config/configuration.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/net/address_text.h"
#include "base/status_macros.h"
#include "server/config/available_memory.h"
#include "server/config/memory_budget.h"
#include "server/config/settings.h"
#include "server/config/small_volume.h"

namespace flotilla::server {
namespace {

constexpr std::string_view kPrefix = "FLOTILLA_";
constexpr std::string_view kConfigVariable = "FLOTILLA_CONFIG";
constexpr std::string_view kConsent = "--i-want-to-lose-data";

absl::Status Unknown(std::string_view what, std::string_view name, std::string_view origin) {
  std::string message =
      absl::StrCat(AbslView(origin), ": there is no ", AbslView(what), " \"", AbslView(name), "\"");
  const Setting* nearest = NearestSetting(name);
  if (nearest != nullptr)
    absl::StrAppend(&message, "; did you mean ", AbslView(nearest->name), "?");
  return absl::InvalidArgumentError(message);
}

// Handles the command-line switches that select an action rather than a setting.
bool TakeAction(std::string_view argument, CommandLine::Action* action) {
  const std::pair<std::string_view, CommandLine::Action> actions[] = {
      {"--help", CommandLine::Action::kHelp},
      {"-h", CommandLine::Action::kHelp},
      {"--version", CommandLine::Action::kVersion},
      {"--check-config", CommandLine::Action::kCheckConfig},
      {"--print-config", CommandLine::Action::kPrintConfig}};
  for (const auto& [name, meaning] : actions) {
    if (argument != name) continue;
    *action = meaning;
    return true;
  }
  return false;
}

// An environment variable that is spelt like a setting's, but not quite.
const Setting* MisspeltSetting(std::string_view variable) {
  std::string name(variable.substr(kPrefix.size()));
  std::ranges::transform(name, name.begin(), [](char c) {
    return c == '_' ? '-' : static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  });
  return NearestSetting(name);
}

absl::Status CheckConsent(const Configuration& configuration, bool may_lose_data) {
  if (may_lose_data || configuration.options.breakage == Breakage()) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      configuration.origins.at("test.break"), ": ", FormatValue(configuration.options.breakage),
      " violates the store's guarantees on purpose, and loses data; pass ", AbslView(kConsent),
      " on the command line to accept that"));
}

// An address keeps no scheme, so this looks at the text of the assignments that are in effect.
absl::Status CheckSchemes(const Configuration& configuration,
                          const std::vector<Assignment>& assignments) {
  const ServerOptions& options = configuration.options;
  for (const auto& [name, value, origin] : assignments) {
    const bool is_dialled = name == "join" || name == "advertise-peer";
    const bool is_address =
        is_dialled || name.starts_with("listen-") || name.starts_with("advertise-");
    if (!is_address || !AsksForTls(value) || configuration.origins.at(name) != origin) continue;
    if (!UsesTls(options)) {
      return absl::InvalidArgumentError(absl::StrCat(
          origin, ": ", value, " asks for TLS; set tls.dir, or tls.ca, tls.cert and tls.key"));
    }
    if (is_dialled && options.tls_mode == TlsMode::kAccept) {
      return absl::InvalidArgumentError(absl::StrCat(
          origin, ": ", value, " asks for TLS, but tls.mode accept dials peers in plain text"));
    }
  }
  return absl::OkStatus();
}

// A variable that is filled from a file often keeps that file's last line end.
std::string WithoutLineEnd(std::string value) {
  value.erase(value.find_last_not_of("\r\n") + 1);
  return value;
}

std::string IndentAndWrap(std::string_view text) {
  constexpr size_t kWidth = 74;
  std::string lines;
  while (!text.empty()) {
    const size_t end = text.size() <= kWidth ? text.size() : text.rfind(' ', kWidth);
    absl::StrAppend(&lines, "      ", AbslView(text.substr(0, end)), "\n");
    text.remove_prefix(end < text.size() ? end + 1 : text.size());
  }
  return lines;
}

// PEM text begins with five dashes, and is a value.
bool IsFlag(std::string_view argument) {
  return argument.starts_with("--") && !argument.starts_with("---");
}

}  // namespace

absl::StatusOr<CommandLine> ParseCommandLine(const std::vector<std::string>& arguments) {
  CommandLine command_line;
  std::set<std::string> given;
  for (size_t i = 0; i < arguments.size(); ++i) {
    const std::string_view argument = arguments[i];
    if (TakeAction(argument, &command_line.action)) continue;
    if (argument == kConsent) {
      command_line.may_lose_data = true;
      continue;
    }
    if (!argument.starts_with("--")) {
      return absl::InvalidArgumentError(
          absl::StrCat("\"", AbslView(argument), "\" is not a flag; flags begin with --"));
    }
    const size_t equals = std::min(argument.find('='), argument.size());
    const std::string flag(argument.substr(0, equals));
    const std::string name = flag.substr(2);
    const Setting* setting = FindSetting(name);
    if (setting == nullptr && name != "config") return Unknown("flag", name, "command line");

    std::string value;
    if (equals < argument.size()) {
      value = argument.substr(equals + 1);
    } else if (setting != nullptr && setting->is_switch) {
      value = "true";
    } else if (i + 1 < arguments.size() && !IsFlag(arguments[i + 1])) {
      value = arguments[++i];
    } else {
      return absl::InvalidArgumentError(absl::StrCat(flag, " needs a value"));
    }
    if (!given.insert(name).second) {
      return absl::InvalidArgumentError(absl::StrCat(flag, " is given twice"));
    }
    if (name == "config") {
      command_line.config_file = value;
    } else {
      command_line.flags.push_back({name, value, absl::StrCat("flag ", flag)});
    }
  }
  return command_line;
}

absl::StatusOr<std::vector<Assignment>> ReadEnvironment(const std::vector<std::string>& variables) {
  std::map<std::string, const Setting*> settings;
  for (const Setting& setting : AllSettings()) settings[EnvironmentNameOf(setting)] = &setting;

  std::vector<Assignment> assignments;
  for (const std::string& variable : variables) {
    const size_t equals = variable.find('=');
    const std::string name = variable.substr(0, equals);
    if (!name.starts_with(kPrefix) || equals == std::string::npos || name == kConfigVariable) {
      continue;
    }
    const auto it = settings.find(name);
    if (it != settings.end()) {
      const std::string value = variable.substr(equals + 1);
      // A node may have its data in a directory whose name ends that way.
      const bool is_exact = it->second->name == "data-dir";
      assignments.push_back({std::string(it->second->name),
                             is_exact ? value : WithoutLineEnd(value),
                             absl::StrCat("environment ", name)});
    } else if (const Setting* nearest = MisspeltSetting(name); nearest != nullptr) {
      return absl::InvalidArgumentError(absl::StrCat("environment: there is no setting ", name,
                                                     "; did you mean ", EnvironmentNameOf(*nearest),
                                                     "?"));
    }
  }
  return assignments;
}

absl::StatusOr<Configuration> Merge(const std::vector<Assignment>& assignments) {
  Configuration configuration;
  for (const Assignment& assignment : assignments) {
    const Setting* setting = FindSetting(assignment.name);
    if (setting == nullptr) return Unknown("setting", assignment.name, assignment.origin);
    FLOTILLA_RETURN_IF_ERROR(
        Annotate(setting->parse(assignment.value, &configuration.options), assignment.origin));
    configuration.origins[assignment.name] = assignment.origin;
  }
  return configuration;
}

absl::StatusOr<Configuration> Configure(const CommandLine& command_line,
                                        const std::vector<std::string>& environment) {
  std::string file = command_line.config_file;
  for (const std::string& variable : environment) {
    const std::string prefix = absl::StrCat(AbslView(kConfigVariable), "=");
    if (file.empty() && variable.starts_with(prefix)) file = variable.substr(prefix.size());
  }

  std::vector<Assignment> all;
  if (!file.empty()) {
    FLOTILLA_ASSIGN_OR_RETURN(all, ReadConfigFile(file));
  }
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<Assignment> variables, ReadEnvironment(environment));
  all.insert(all.end(), variables.begin(), variables.end());
  all.insert(all.end(), command_line.flags.begin(), command_line.flags.end());
  FLOTILLA_ASSIGN_OR_RETURN(Configuration configuration, Merge(all));
  if (!configuration.origins.contains("max-value-size"))
    configuration.options.node.value_bytes_of_new_cluster = 2 << 20;
  FLOTILLA_RETURN_IF_ERROR(DivideMemory(AvailableMemory(), &configuration));
  FitToVolume(VolumeBytes(configuration.options.node.data_dir), &configuration);
  FLOTILLA_RETURN_IF_ERROR(Validate(configuration.options));
  FLOTILLA_RETURN_IF_ERROR(CheckSchemes(configuration, all));
  FLOTILLA_RETURN_IF_ERROR(CheckConsent(configuration, command_line.may_lose_data));
  return configuration;
}

std::string PrintConfiguration(const Configuration& configuration) {
  std::string text;
  for (const Setting& setting : AllSettings()) {
    const auto origin = configuration.origins.find(setting.name);
    const std::string value = setting.format(configuration.options);
    // An empty setting is printed as a comment, because the parser rejects empty values. So is a
    // derived default, which must follow the machine that reads the file.
    const bool is_comment =
        value.empty() || (setting.is_derived && origin == configuration.origins.end());
    absl::StrAppend(&text, is_comment ? "# " : "", AbslView(setting.name), ": ", ToYaml(value),
                    "  # ", origin == configuration.origins.end() ? "default" : origin->second,
                    "\n");
  }
  return text;
}

std::string Help() {
  std::string text = R"(flotillad runs one node of a Flotilla cluster.
Use the same command for the first start and for every restart.

Examples:
  flotillad --node-id 1 --data-dir data
  flotillad --node-id 1 --data-dir /var/lib/flotilla --tls.dir certs \
    --join host1:6171,host2:6171,host3:6171 \
    --listen-client host1:6170 --listen-peer host1:6171

Flags override environment variables (FLOTILLA_NODE_ID for --node-id), which
override the configuration file. Write sizes as 64MiB and times as 250ms.

Options:
  --config FILE     Read settings from a YAML file (also FLOTILLA_CONFIG).
  --check-config    Check the settings and the files that they name, and exit.
  --print-config    Print every setting with its source, and exit.
  --i-want-to-lose-data
                    Allow --test.break.
  --version         Print the version.
  --help            Print this help.

Settings:
)";
  const ServerOptions defaults;
  for (const Setting& setting : AllSettings()) {
    const std::string fallback = setting.format(defaults);
    const bool has_default = !setting.is_derived && !fallback.empty() && fallback != "0";
    absl::StrAppend(&text, "  --", AbslView(setting.name),
                    has_default ? absl::StrCat(" (default: ", fallback, ")") : "", "\n",
                    IndentAndWrap(setting.help));
  }
  return text;
}

}  // namespace flotilla::server
