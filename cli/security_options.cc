// Declares the options for credentials, and the commands cert, auth, user and role.
#include <cerrno>
#include <cstring>
#include <fstream>

#include "cli/command_tree.h"
#include "cli/commands/access_commands.h"
#include "cli/commands/cert_command.h"
#include "cli/io/input.h"
#include "cli/option_kinds.h"

namespace flotilla::cli {

namespace {

constexpr const char* kGroup = "Security";

CLI::App& AddNoun(CLI::App& parent, const char* name, const char* description,
                  const char* group = kGroup) {
  return *CommandTree::Add(parent, name, description, group)->require_subcommand(1);
}

void AddLifetime(CLI::App& command, std::function<void(std::chrono::milliseconds)> set,
                 const std::string& usual) {
  const auto malformed = [](const std::string& text) {
    return ParseValidity(text).has_value() ? "" : text + " " + kMalformedValidity;
  };
  command
      .add_option_function<std::string>(
          "--ttl", [set = std::move(set)](const std::string& text) { set(*ParseValidity(text)); },
          "How long it is valid; else " + usual)
      ->check(CLI::Validator(malformed, ""))
      ->type_name("TIME");
}

void AddCredentials(CLI::App& app, Credentials& credentials) {
  const auto add = [&](const char* name, std::string& field, const char* type,
                       const char* description) {
    app.add_option(name, field, description)->type_name(type)->group("Credentials");
  };
  add("--certs", credentials.certs_folder, "FOLDER",
      "Use TLS, with the files of flotilla cert (FLOTILLA_CERTS)");
  add("--ca-file", credentials.ca_file, "FILE",
      "Use TLS, and trust these authorities (FLOTILLA_CA_FILE)");
  add("--cert-file", credentials.cert_file, "FILE", "Your certificate (FLOTILLA_CERT_FILE)");
  add("--key-file", credentials.key_file, "FILE", "Its key (FLOTILLA_KEY_FILE)");
  add("--user", credentials.user, "NAME", "Who you are (FLOTILLA_USER)");
  const auto add_secret = [&](const char* name, std::string& field, const char* description) {
    // The check keeps what it reads, because a pipe can be read only once.
    const auto read = [&field](const std::string& path) {
      std::ifstream file(path);
      if (!file.is_open()) return "cannot read " + path + ": " + std::strerror(errno);
      const StatusOr<std::string> line = ReadSecretLine(file);
      if (line.ok()) field = *line;
      return std::string(line.status().message());
    };
    app.add_option(name)
        ->description(description)
        ->check(CLI::Validator(read, ""))
        ->type_name("FILE")
        ->group("Credentials");
  };
  add_secret("--password-file", credentials.password,
             "Holds your password; else FLOTILLA_PASSWORD does");
  add_secret("--token-file", credentials.token, "Holds your token; else FLOTILLA_TOKEN does");
}

void AddCertificates(CommandTree& tree) {
  CLI::App& cert = AddNoun(tree.app(), "cert", "Make certificates, in --certs or else ./certs");
  const auto given = std::make_shared<CertArguments>();
  const auto add = [&](const char* name, const char* description, auto run, const char* usual) {
    CLI::App* command = tree.AddAdminCommand(cert, name, description);
    command
        ->add_option("--ca-key", given->authority_key,
                     "The authority's key; else ca.key in the folder")
        ->type_name("FILE");
    AddLifetime(
        *command, [given](auto time) { given->lifetime = time; }, usual);
    tree.OnRun(command, run, given);
    return command;
  };
  CLI::App* command = add("ca", "The cluster's own authority", RunCertAuthority, "3650d");
  command->add_flag("--rotate", given->rotate, "Make a new one, and keep trusting the former");
  command->add_flag("--retire", given->retire, "Stop trusting the former ones")
      ->excludes("--rotate");
  command = add("node", "Make or renew a node's certificate", RunCertNode, "365d");
  AddNode(*command, "node", given->node, "The node's number");
  command
      ->add_option("hosts", given->hosts,
                   "Names and addresses that clients dial, besides localhost")
      ->delimiter(',')
      ->type_name("HOST");
  add("client", "Make or renew a user's certificate", RunCertClient, "365d")
      ->add_option("name", given->user, "The user")
      ->required()
      ->type_name("USER");
}

class AccessCommands {
 public:
  explicit AccessCommands(CommandTree& tree) : tree_(tree) {}

  void AddSwitch() {
    CLI::App& auth = AddNoun(tree_.app(), "auth", "Switch access control on and off");
    Add(auth, "status", "Whether it is on, and who you are", &Do::ShowStatus);
    Add(auth, "enable", "Deny all that no role grants; run it as an administrator", &Do::Enable);
    Add(auth, "disable", "Let everyone do everything", &Do::Disable);
  }

  void AddUsers() {
    CLI::App& user = AddNoun(tree_.app(), "user", "Users, their passwords, tokens and limits");
    Add(user, "list", "Roles and limits of all users", &Do::ListUsers);
    CLI::App* add =
        OnUser(user, "add", "Add a user; the password comes from standard input", &Do::AddUser);
    add->add_option("--role", given_->roles, "A role of the user; admin is built in")
        ->allow_extra_args(false)
        ->delimiter(',')
        ->type_name("ROLE");
    for (CLI::App* command : {add, OnUser(user, "passwd", "Change a password", &Do::SetPassword)}) {
      command->add_flag("--no-password", given_->no_password,
                        "Only certificates and tokens let the user in");
    }
    OnUser(user, "remove", "Remove a user, also from open connections", &Do::RemoveUser);
    for (CLI::App* command : {OnUser(user, "grant", "Give a user roles", &Do::GrantRoles),
                              OnUser(user, "revoke", "Take roles away", &Do::RevokeRoles)}) {
      command->add_option("roles", given_->roles, "The roles")->required()->type_name("ROLE");
    }
    AddLimits(*OnUser(user, "limit", "Set a user's limits; 0 lifts one", &Do::SetLimits));
    CLI::App& token = AddNoun(user, "token", "Secrets with an end, for programs", "Commands");
    Add(token, "list", "Ids and ends of all tokens", &Do::ListTokens);
    AddLifetime(
        *OnUser(token, "create", "Print a new token, this once", &Do::CreateToken),
        [given = given_](auto time) { given->ttl = time; }, "30d");
    AddNumber(*OnUser(token, "revoke", "End a token now", &Do::RevokeToken), "id", given_->token,
              "The token's id")
        ->required();
  }

  void AddRoles() {
    CLI::App& role = AddNoun(tree_.app(), "role", "Rights on key prefixes");
    Add(role, "list", "All roles and what they grant", &Do::ListRoles);
    AddGrants(*OnRole(role, "add", "Add a role", &Do::AddRole));
    OnRole(role, "remove", "Remove a role, also from its users", &Do::RemoveRole);
    AddGrants(*OnRole(role, "grant", "Let a role do more", &Do::Grant))->require_option(1, 3);
    AddGrants(*OnRole(role, "revoke", "Take grants away", &Do::Revoke))->require_option(1, 3);
  }

 private:
  using Do = AccessCommand;

  CLI::App* Add(CLI::App& noun, const char* name, const char* description, Do::Action action) {
    CLI::App* command = tree_.AddAdminCommand(noun, name, description);
    const std::string path =
        (noun.get_name() == "token" ? "user " : "") + noun.get_name() + " " + name;
    tree_.OnRun(command, [&context = tree_.context(), path, action, given = given_] {
      return Do::Run(context, path, action, *given);
    });
    return command;
  }

  CLI::App* OnUser(CLI::App& noun, const char* name, const char* description, Do::Action action) {
    CLI::App* command = Add(noun, name, description, action);
    command->add_option("name", given_->user, "The user")->required()->type_name("USER");
    return command;
  }

  CLI::App* OnRole(CLI::App& noun, const char* name, const char* description, Do::Action action) {
    CLI::App* command = Add(noun, name, description, action);
    command->add_option("name", given_->role.name, "The role")->required()->type_name("ROLE");
    return command;
  }

  void AddLimits(CLI::App& command) {
    AccessLimits& limits = given_->limits;
    CLI::App& group = *command.add_option_group("Limits")->require_option(1, 5);
    AddNumber<uint64_t>(
        group, "--requests", [&limits](uint64_t n) { limits.requests_per_second = n; },
        "A second, on each node");
    AddSize(group, "--bytes", limits.bytes_per_second,
            "Of requests and answers a second, on each node; as 10MB");
    AddDuration(
        group, "--burst", [&limits](auto time) { limits.burst_ms = time.count(); },
        "How long unused rates may be saved up; at first 1s");
    AddNumber<uint64_t>(
        group, "--connections", [&limits](uint64_t n) { limits.connections = n; }, "On each node");
    AddSize(group, "--stored", limits.stored_bytes, "Of all keys that the user may write; as 5GiB");
  }

  CLI::App* AddGrants(CLI::App& command) {
    CLI::App* group = command.add_option_group(
        "Grants", "Each may be repeated; the prefix '' stands for all keys");
    const auto add = [&](const char* name, Permission permission, const char* description) {
      const auto take = [given = given_, permission](const CLI::results_t& prefixes) {
        for (const std::string& prefix : prefixes)
          given->role.grants.push_back({permission, prefix});
        return true;
      };
      group->add_option(name, take, description)->take_all()->type_name("PREFIX");
    };
    add("--read", Permission::kRead, "Get and scan");
    add("--write", Permission::kWrite, "Put, append and delete");
    add("--administer", Permission::kAdminister, "Both, and grant within the prefix");
    return group;
  }

  CommandTree& tree_;
  const std::shared_ptr<AccessArguments> given_ = std::make_shared<AccessArguments>();
};

}  // namespace

void AddSecurity(CommandTree& tree) {
  AddCredentials(tree.app(), tree.context().environment().credentials);
  AddCertificates(tree);
  AccessCommands commands(tree);
  commands.AddSwitch();
  commands.AddUsers();
  commands.AddRoles();
}

}  // namespace flotilla::cli
