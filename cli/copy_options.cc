// Declares the command copy.
#include <memory>
#include <string>

#include "cli/command_tree.h"
#include "cli/copy/copy_command.h"
#include "cli/option_kinds.h"

namespace flotilla::cli {

namespace {

void AddCopiedKeys(CLI::App& command, copy::CopyArguments& given) {
  CLI::Option* prefix =
      command.add_option("--prefix", given.prefix, "Only keys that begin with this prefix");
  prefix->type_name("PREFIX")->check([prefix](const std::string&) -> std::string {
    return prefix->count() > 1 ? "give it once; run a copier for each prefix, or use --exclude"
                               : "";
  });
  const auto exclude = [&given](const CLI::results_t& prefixes) {
    given.excluded.insert(prefixes.begin(), prefixes.end());
    return true;
  };
  command
      .add_option("--exclude", CLI::callback_t(exclude),
                  "Leave this prefix alone on both sides; may be repeated")
      ->multi_option_policy(CLI::MultiOptionPolicy::TakeAll)
      ->type_name("PREFIX")
      ->check(
          [](const std::string& text) -> std::string { return text.empty() ? "is empty" : ""; });
}

void AddSourceCredentials(CLI::App& command, Credentials& given) {
  const auto add = [&](const char* name, std::string& field, const char* type, const char* text) {
    command.add_option(name, field, text)->type_name(type);
  };
  add("--from-user", given.user, "NAME", "Log in to the source as this user");
  add("--from-password-file", given.password_file, "FILE", "The file with the source's password");
  add("--from-ca-file", given.ca_file, "FILE", "Use TLS to the source, and trust these CAs");
  add("--from-cert-file", given.cert_file, "FILE", "Your client certificate for the source");
  add("--from-key-file", given.key_file, "FILE", "Your private key for the source");
  add("--from-certs", given.certs_folder, "DIR", "Like --certs, for a Flotilla source");
  add("--from-token-file", given.token_file, "FILE", "Like --token-file, for a Flotilla source");
}

}  // namespace

void AddCopy(CommandTree& tree, const char* group) {
  const auto given = std::make_shared<copy::CopyArguments>();
  CLI::App& command = *tree.AddWithJson(tree.app(), "copy",
                                        "Copy keys from a running etcd, Redis or Flotilla", group);
  command
      .add_option("--from", given->from,
                  "etcd://HOSTS, redis://HOSTS[/DB] or flotilla://HOSTS[/DB]")
      ->type_name("URL");
  AddCopiedKeys(command, *given);
  AddDatabase(command, given->database,
              "The target's Redis database (default: the same as the source's)");
  command.add_flag("--follow", given->follow, "Keep the target equal to the source until --finish");
  command.add_flag("--verify", given->verify, "Only compare both sides, and list the differences")
      ->excludes("--follow");
  command.add_flag("--status", given->status, "Show the state and the lag of a following copy")
      ->excludes("--follow", "--verify");
  command
      .add_flag("--finish", given->finish, "Wait for the last changes, and end a following copy")
      ->excludes("--follow", "--verify", "--status");
  command.add_flag("--overwrite", given->overwrite, "Replace the target's keys where they differ")
      ->excludes("--verify", "--status", "--finish");
  command.add_flag("--delete", given->remove, "Delete the target's keys that the source lacks")
      ->excludes("--verify", "--status", "--finish");
  command.add_flag("--allow-skipped", given->allow_skipped,
                   "Succeed even if some keys cannot be copied, such as leased keys");
  command
      .add_flag("--force", given->force,
                "Accept an empty or replaced source; with --finish, do without the last changes")
      ->excludes("--verify", "--status");
  AddSourceCredentials(command, given->credentials);
  command.footer(
      "The target is the cluster at --endpoints. Exits with 3 if keys differ or were skipped. See "
      "docs/migration.md.");
  tree.OnRun(&command, copy::RunCopy, given);
}

}  // namespace flotilla::cli
