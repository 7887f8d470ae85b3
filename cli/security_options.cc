// Declares the options for credentials, and the commands cert, auth, user and role.
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>

#include "cli/command_tree.h"
#include "cli/commands/access_commands.h"
#include "cli/commands/cert_command.h"
#include "cli/option_kinds.h"
#include "client/shell/secret_line.h"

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
          "How long it is valid (default: " + usual + ")")
      ->check(CLI::Validator(malformed, ""))
      ->type_name("TIME");
}

void AddCredentials(CLI::App& app, Credentials& credentials) {
  const auto add = [&](const char* name, std::string& field, const char* type,
                       const char* description) {
    app.add_option(name, field, description)->type_name(type)->group("Credentials");
  };
  add("--certs", credentials.certs_folder, "DIR",
      "Use TLS with the certificates that flotilla cert wrote to this directory [FLOTILLA_CERTS]");
  add("--ca-file", credentials.ca_file, "FILE",
      "Use TLS and trust the CAs in this file [FLOTILLA_CA_FILE]");
  add("--cert-file", credentials.cert_file, "FILE", "Your client certificate [FLOTILLA_CERT_FILE]");
  add("--key-file", credentials.key_file, "FILE", "Your private key [FLOTILLA_KEY_FILE]");
  add("--user", credentials.user, "NAME",
      "Log in as this user. On a terminal, the CLI asks for the password if it has no other "
      "credentials [FLOTILLA_USER]");
  const auto add_secret = [&](const char* name, std::string& field, std::string& renewed_from,
                              const char* description) {
    // The check keeps what it reads, because a pipe can be read only once.
    const auto read = [&field, &renewed_from](const std::string& path) {
      std::ifstream file(path);
      if (!file.is_open()) return "cannot read " + path + ": " + std::strerror(errno);
      const StatusOr<std::string> line = client::ReadSecretLine(file);
      if (line.ok()) field = *line;
      std::error_code unknown;
      if (std::filesystem::is_regular_file(path, unknown)) renewed_from = path;
      return std::string(line.status().message());
    };
    app.add_option(name)
        ->description(description)
        ->check(CLI::Validator(read, ""))
        ->type_name("FILE")
        ->group("Credentials");
  };
  add_secret("--password-file", credentials.password, credentials.password_file,
             "Read the password from this file instead of FLOTILLA_PASSWORD");
  add_secret("--token-file", credentials.token, credentials.token_file,
             "Read a token from this file instead of FLOTILLA_TOKEN");
}

void AddCertificates(CommandTree& tree) {
  CLI::App& cert = AddNoun(tree.app(), "cert", "Create a CA and TLS certificates");
  const auto given = std::make_shared<CertArguments>();
  const auto add = [&](const char* name, const char* description, auto run, const char* usual) {
    CLI::App* command = tree.AddAdminCommand(cert, name, description);
    command
        ->add_option("--ca-key", given->ca_key,
                     "The CA's private key (default: ca.key next to ca.crt)")
        ->type_name("FILE");
    AddLifetime(
        *command, [given](auto time) { given->lifetime = time; }, usual);
    command->footer("The files are written to the directory given by --certs, or to ./certs.");
    tree.OnRun(command, run, given);
    return command;
  };
  CLI::App* command = add("ca", "Create or rotate the cluster's CA", RunCertCa, "3650d");
  command->add_flag("--rotate", given->rotate,
                    "Create a new CA, and keep trusting the previous ones");
  command->add_flag("--retire", given->retire, "Stop trusting the previous CAs")
      ->excludes("--rotate");
  command = add("node", "Create or renew a node's certificate", RunCertNode, "365d");
  AddNode(*command, "node", given->node, "The node's id");
  command
      ->add_option(
          "hosts", given->hosts,
          "Host names and IP addresses that clients connect to; localhost is always included")
      ->delimiter(',')
      ->type_name("HOST");
  add("client", "Create or renew a user's certificate", RunCertClient, "365d")
      ->add_option("name", given->user, "The user's name")
      ->required()
      ->type_name("USER");
}

class AccessCommands {
 public:
  explicit AccessCommands(CommandTree& tree) : tree_(tree) {}

  void AddSwitch() {
    CLI::App& auth = AddNoun(tree_.app(), "auth", "Enable and disable access control");
    Add(auth, "status", "Show whether access control is enabled, and your user", &Do::ShowStatus);
    Add(auth, "enable", "Enable access control", &Do::Enable)
        ->footer(
            "Run this as a user with the role admin. Afterwards, users may do only what their "
            "roles allow.");
    Add(auth, "disable", "Disable access control, so that anyone may do anything", &Do::Disable);
  }

  void AddUsers() {
    CLI::App& user = AddNoun(tree_.app(), "user", "Manage users, passwords, tokens and quotas");
    Add(user, "list", "List the users with their roles and limits", &Do::ListUsers);
    CLI::App* add = OnUser(user, "add", "Add a user", &Do::AddUser);
    add->add_option("--role", given_->roles,
                    "Grant this role; may be repeated. The role admin is built in")
        ->allow_extra_args(false)
        ->delimiter(',')
        ->type_name("ROLE");
    for (CLI::App* command :
         {add, OnUser(user, "passwd", "Change a user's password", &Do::SetPassword)}) {
      command->add_flag("--no-password", given_->no_password,
                        "Allow login only with a certificate or a token");
      command->footer(
          "The CLI asks for the new password on a terminal, and otherwise reads it from standard "
          "input.");
    }
    OnUser(user, "remove", "Remove a user, with effect on open connections too", &Do::RemoveUser);
    for (CLI::App* command :
         {OnUser(user, "grant", "Grant roles to a user", &Do::GrantRoles),
          OnUser(user, "revoke", "Revoke roles from a user", &Do::RevokeRoles)}) {
      command->add_option("roles", given_->roles, "One or more roles")
          ->required()
          ->type_name("ROLE");
    }
    AddLimits(*OnUser(user, "limit", "Set a user's rate limits and quotas", &Do::SetLimits));
    CLI::App& token = AddNoun(user, "token", "Manage expiring tokens for programs", "Commands");
    Add(token, "list", "List the ids and expiry times of all tokens", &Do::ListTokens);
    AddLifetime(
        *OnUser(token, "create", "Create a token and print it; it is shown only once",
                &Do::CreateToken),
        [given = given_](auto time) { given->ttl = time; }, "30d");
    AddNumber(*OnUser(token, "revoke", "Revoke a token", &Do::RevokeToken), "id", given_->token,
              "The token's id, from user token list")
        ->required();
  }

  void AddRoles() {
    CLI::App& role =
        AddNoun(tree_.app(), "role", "Manage roles and their permissions on key prefixes");
    Add(role, "list", "List the roles and their permissions", &Do::ListRoles);
    AddGrants(*OnRole(role, "add", "Add a role", &Do::AddRole));
    OnRole(role, "remove", "Remove a role and revoke it from all users", &Do::RemoveRole);
    AddGrants(*OnRole(role, "grant", "Grant permissions to a role", &Do::Grant))
        ->require_option(1, 3);
    AddGrants(*OnRole(role, "revoke", "Revoke permissions from a role", &Do::Revoke))
        ->require_option(1, 3);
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
    command->add_option("name", given_->user, "The user's name")->required()->type_name("USER");
    return command;
  }

  CLI::App* OnRole(CLI::App& noun, const char* name, const char* description, Do::Action action) {
    CLI::App* command = Add(noun, name, description, action);
    command->add_option("name", given_->role.name, "The role's name")
        ->required()
        ->type_name("ROLE");
    return command;
  }

  void AddLimits(CLI::App& command) {
    AccessLimits& limits = given_->limits;
    CLI::App& group = *command.add_option_group("Limits", "at least one; 0 removes a limit")
                           ->require_option(1, 5);
    AddNumber<uint64_t>(
        group, "--requests", [&limits](uint64_t n) { limits.requests_per_second = n; },
        "Requests per second, on each node");
    AddSize(group, "--bytes", limits.bytes_per_second,
            "Request and response bytes per second, on each node, such as 10MB");
    AddDuration(
        group, "--burst", [&limits](auto time) { limits.burst_ms = time.count(); },
        "How much unused rate may accumulate for a burst (initially 1s)");
    AddNumber<uint64_t>(
        group, "--connections", [&limits](uint64_t n) { limits.connections = n; },
        "Open connections, on each node");
    AddSize(group, "--stored", limits.stored_bytes,
            "Total size of the keys and values that the user may write, such as 5GiB");
  }

  CLI::App* AddGrants(CLI::App& command) {
    CLI::App* group = command.add_option_group(
        "Permissions", "each may be repeated; the prefix '' means all keys");
    const auto add = [&](const char* name, Permission permission, const char* description) {
      // As in AddWords, only the option's own results are literal.
      const auto take = [given = given_, permission, group, name](const CLI::results_t&) {
        for (const std::string& prefix : group->get_option(name)->results())
          given->role.grants.push_back({permission, prefix});
        return true;
      };
      group->add_option(name, take, description)->take_all()->type_name("PREFIX");
    };
    add("--read", Permission::kRead, "Allow get and scan");
    add("--write", Permission::kWrite, "Allow put, append and del");
    add("--administer", Permission::kAdminister,
        "Allow reads and writes, and granting permissions within the prefix");
    AddDatabase(command, given_->database,
                "The Redis database of these keys, from 0 (the default) to 15");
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
