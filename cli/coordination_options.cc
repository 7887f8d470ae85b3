// Declares the commands for watches, leases, locks and elections.
#include <chrono>
#include <memory>
#include <string>

#include "cli/command_tree.h"
#include "cli/coordination/admin_commands.h"
#include "cli/coordination/lease_commands.h"
#include "cli/coordination/lock_commands.h"
#include "cli/coordination/watch_command.h"
#include "cli/option_kinds.h"

namespace flotilla::cli {

namespace {

constexpr const char* kCoordination = "Watches, leases and locks";

// "lock list" and "watch list" look like "lease list", but they block on the key "list".
template <typename Arguments, ExitCode (*Run)(Context&, const Arguments&)>
ExitCode RunWithListingHint(Context& context, const Arguments& arguments) {
  if (arguments.key == "list") {
    context.environment().err << "note: \"list\" is taken as a key; for a listing, use: flotilla "
                              << (context.command == "lock" ? "locks" : "watches") << "\n";
  }
  return Run(context, arguments);
}

void AddWatch(CommandTree& tree) {
  auto watch = std::make_shared<WatchArguments>();
  CLI::App* command = tree.AddWithJson(
      tree.app(), "watch", "Print the changes to a key, a prefix or a range", kCoordination);
  CLI::Option_group* what = command->add_option_group("Ranges", "instead of KEY");
  AddKeyOrRange(*what, watch->key, watch->range);
  command->add_flag("--initial", watch->initial,
                    "First print the existing keys, between the lines RESET and SYNCED");
  command
      ->add_option("--cursor-file", watch->cursor_file,
                   "Resume from the cursor in this file, and keep it up to date")
      ->check(CLI::Validator(
          [](const std::string& name) { return name.empty() ? "the name is empty" : ""; }, ""))
      ->type_name("FILE");
  AddNumber(*command, "--limit", watch->limit,
            "Stop after this many events; with --cursor-file, at the next cursor", {.min = 1});
  command->footer(
      "An event is PUT, DELETE or EXPIRE. The watch continues through failovers. If the changes "
      "after its cursor are no longer stored, the exit code is 8; with --initial it prints the "
      "existing keys again instead.");
  tree.OnRun(command, RunWithListingHint<WatchArguments, RunWatch>, watch);
}

void AddLeaseId(CLI::App& command, std::string& id) {
  command
      .add_option_function<std::string>(
          "lease", [&id](const std::string& text) { id = *ParseLeaseId(text); }, "The lease's id")
      ->required()
      ->check(CLI::Validator(
          [](const std::string& text) {
            return ParseLeaseId(text).has_value() ? ""
                                                  : "this is not an id that lease grant printed";
          },
          ""))
      ->type_name("LEASE");
}

void AddOwnedListing(CommandTree& tree, CLI::App* command,
                     ExitCode (*run)(Context&, const OwnerArguments&)) {
  auto listing = std::make_shared<OwnerArguments>();
  command->add_option("--owner", listing->owner, "List only those of this user")->type_name("USER");
  AddNumber(*command, "--limit", listing->limit,
            "Stop after this many rows (default: 1000 on a terminal, otherwise all)", {.min = 1});
  command->footer("With access control on, this needs an administrator.");
  tree.OnRun(command, run, listing);
}

void AddLease(CommandTree& tree) {
  CLI::App* noun = CommandTree::Add(
      tree.app(), "lease", "Keep keys only while their owner renews a lease", kCoordination);
  noun->require_subcommand(1);
  // Only one of the commands runs, so they share their arguments.
  auto lease = std::make_shared<LeaseArguments>();
  const auto add = [&](const char* name, const char* description,
                       ExitCode (*run)(Context&, const LeaseArguments&)) {
    CLI::App* added = tree.AddAdminCommand(*noun, name, description);
    if (run != RunLeaseGrant) AddLeaseId(*added, lease->id);
    tree.OnRun(added, run, lease);
    return added;
  };
  CLI::App* command = add("grant", "Create a lease and print its id", RunLeaseGrant);
  AddKey(*command, lease->key);
  AddTtl(*command, lease->ttl, "The lease ends this long after its last renewal (default: 10s)");
  command->get_option("--ttl")->each([lease](const std::string&) { lease->has_ttl = true; });
  command->footer(
      "The key is not written. The lease can hold it, and other keys with the same {hash tag}.");

  command = add("put", "Set a key to a value, and attach it to a lease", RunLeasePut);
  AddKey(*command, lease->key);
  AddValue(*command, lease->value);

  command = add("keep-alive", "Renew a lease until interrupted", RunLeaseKeepAlive);
  command->add_flag("--once", lease->once, "Renew it once and exit");
  command->footer("The exit code is 3 if the lease has ended, and 7 if it is lost later.");

  command = add("ttl", "Show how long a lease has left", RunLeaseTtl);
  command->add_flag("--keys", lease->keys, "List its keys instead");

  add("revoke", "End a lease and delete its keys", RunLeaseRevoke)
      ->footer(
          "The exit code is 3 if the lease had already ended. An administrator can revoke the "
          "lease of any user.");

  AddOwnedListing(tree, tree.AddAdminCommand(*noun, "list", "List the leases of all users"),
                  RunLeaseList);

  auto all = std::make_shared<OwnerArguments>();
  command = tree.AddAdminCommand(*noun, "revoke-all", "End all leases of a user");
  command->add_option("owner", all->owner, "The user, who may have been removed")
      ->required()
      ->type_name("USER");
  command->footer("Their keys are deleted. With access control on, this needs an administrator.");
  tree.OnRun(command, RunLeaseRevokeAll, all);
}

// Call it after the command's other arguments.
void AddHolding(CLI::App& command, LockArguments& lock) {
  AddWords(command, "command", lock.command, "The program to run and its arguments, after --")
      ->type_name("COMMAND");
  LockOptions& options = lock.options;
  AddTtl(command, options.ttl, "Others take over this long after a crash (default: 10s)");
  CLI::Option* wait = AddDuration(
      command, "--wait", [&options](auto time) { options.wait = time; },
      "Give up after this time, with exit code 3 (default: no limit)");
  command
      .add_flag_callback(
          "--no-wait", [&options] { options.wait = std::chrono::milliseconds(0); },
          "Give up at once instead of waiting")
      ->disable_flag_override()
      ->excludes(wait);
}

void AddLock(CommandTree& tree) {
  auto lock = std::make_shared<LockArguments>();
  CLI::App* command =
      tree.AddWithJson(tree.app(), "lock", "Hold a lock while a command runs", kCoordination);
  AddKey(*command, lock->key);
  AddHolding(*command, *lock);
  command->add_option("--value", lock->options.value, "The key's value, such as the holder's name")
      ->type_name("VALUE");
  command->footer(
      "The command gets the fencing token in FLOTILLA_FENCING_TOKEN, and its exit code is passed "
      "on. If the lock is lost, its process tree is stopped and the exit code is 7. Without a "
      "command, the CLI prints the token and holds the lock until interrupted.");
  tree.OnRun(command, RunWithListingHint<LockArguments, RunLock>, lock);
}

void AddElection(CommandTree& tree) {
  auto elect = std::make_shared<LockArguments>();
  CLI::App* command =
      tree.AddWithJson(tree.app(), "elect",
                       "Wait to become the leader, and lead while a command runs", kCoordination);
  constexpr const char* kName = "The election's name, which is a key";
  command->add_option("name", elect->key, kName)->required()->type_name("NAME");
  command->add_option("value", elect->options.value, "What observers see, such as an address")
      ->required()
      ->type_name("VALUE");
  AddHolding(*command, *elect);
  command->footer("An election is a lock with a value. The command runs as under flotilla lock.");
  tree.OnRun(command, RunLock, elect);

  auto observe = std::make_shared<ObserveArguments>();
  command = tree.AddWithJson(tree.app(), "observe",
                             "Print the leader of an election, and every change", kCoordination);
  command->add_option("name", observe->key, kName)->required()->type_name("NAME");
  AddNumber(*command, "--limit", observe->limit, "Stop after this many lines", {.min = 1});
  tree.OnRun(command, RunObserve, observe);
}

}  // namespace

void AddCoordination(CommandTree& tree) {
  AddWatch(tree);
  AddLease(tree);
  AddLock(tree);
  AddElection(tree);
  AddOwnedListing(tree,
                  tree.AddWithJson(tree.app(), "locks",
                                   "List who holds each lock, and who waits for it", kCoordination),
                  RunLocks);
  AddOwnedListing(
      tree,
      tree.AddWithJson(tree.app(), "watches", "List the open watches of all nodes", kCoordination),
      RunWatches);
}

}  // namespace flotilla::cli
