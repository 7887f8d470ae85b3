#include "cli/suggestions.h"

#include <algorithm>
#include <string_view>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "base/edit_distance.h"
#include "cli/command_tree.h"

namespace flotilla::cli {

namespace {

// A row applies wherever `meant` exists, and the first such row wins.
struct Synonyms {
  const char* meant;
  const char* typed;  // separated by spaces
};

constexpr Synonyms kCommandSynonyms[] = {
    {"get", "read cat show exists"},
    {"get --expiry", "ttl pttl"},
    {"scan", "ls list range find"},
    {"scan --keys-only", "keys"},
    {"scan --count", "count dbsize"},
    {"locate", "keyslot slot where which"},
    {"put", "set write add create insert"},
    {"expire", "pexpire persist renew touch"},
    {"put --ttl", "setex psetex"},
    {"incr --by", "incrby decr decrby decrement"},
    {"cas --if-absent", "setnx"},
    {"del", "delete rm remove unlink"},
    {"txn", "multi exec transaction mset"},
    {"watch", "subscribe psubscribe tail follow"},
    {"lock", "mutex flock"},
    {"elect", "campaign election"},
    {"import", "load"},
    {"export", "dump hget hgetall"},
    {"cluster", "endpoint"},
    {"cluster health", "ping alarm check"},
    {"cluster status", "info cluster-info describe"},
    {"node", "member"},
    {"node list", "members nodes top"},
    {"node drain", "cordon"},
    {"node serve", "uncordon"},
    {"shard list", "shards slots"},
    {"shard transfer", "move-leader failover"},
    {"op", "operation operations"},
    {"backup", "snapshot"},
    {"backup create", "save bgsave"},
    {"cert", "certificate tls"},
    {"auth status", "whoami login"},
    {"user", "acl"},
    // These apply below a command such as `node` or `user`.
    {"list", "ls get show status info describe"},
    {"status", "info show describe"},
    {"add", "create new"},
    {"create", "add new save"},
    {"remove", "delete del rm drop forget decommission"},
    {"revoke", "delete del rm remove revoke-role revoke-permission"},
    {"grant", "grant-role grant-permission"},
    {"keep-alive", "renew refresh"},
    {"ttl", "timetolive show"},
    {"passwd", "password"},
    {"prune", "delete del rm remove"},
    {"verify", "check"},
    {"drain", "cordon"},
    {"serve", "uncordon undrain"},
    {"transfer", "move-leader"},
    {"cancel", "abort stop kill"},
    {"enable", "on"},
    {"disable", "off"},
};

constexpr Synonyms kOptionSynonyms[] = {
    {"--endpoints", "--host --port --server --address --addr --url -p -s -e"},
    {"--timeout", "--command-timeout --dial-timeout --request-timeout"},
    {"--watch", "-w -f --follow"},
    {"--output", "--write-out -w --format"},
    {"--certs", "--tls --certs-dir"},
    {"--ca-file", "--cacert --ca --certificate-authority"},
    {"--cert-file", "--cert --client-certificate"},
    {"--key-file", "--key --client-key"},
    {"--user", "-u --username"},
    {"--password-file", "--pass -a"},
    {"--prefix", "--match --pattern"},
    {"--from", "--start"},
    {"--to", "--end"},
    {"--limit", "-n --max-count"},
    {"--dry-run", "-n --check"},
    {"--force", "-f"},
    {"--stale", "--consistency"},
    {"--ttl", "--ex --px --expire --expiry"},
    {"--expiry", "--ttl"},
    {"--if-absent", "--nx"},
    {"--if-exists", "--xx"},
    {"--version", "-v"},
};

// Subcommands and options for which Flotilla has another command, typed as "command:word".
constexpr Synonyms kOfOtherCommands[] = {
    {"node list", "cluster:nodes cluster:members"},
    {"shard list", "cluster:shards cluster:slots"},
    {"locate", "cluster:keyslot"},
    {"scan --prefix", "get:--prefix mget:--prefix"},
    {"scan --from", "get:--from get:--from-key"},
    {"scan --keys-only", "get:--keys-only"},
    {"scan --count", "get:--count get:--count-only"},
    {"lease put", "put:--lease"},
    {"observe", "elect:--listen elect:-l elect:--observe"},
    {"watch --cursor-file", "watch:--rev"},
    {"cas --if-absent", "put:--if-absent put:--nx"},
    {"cas --if-exists", "put:--if-exists put:--xx"},
    {"cas --if-version", "put:--if-version"},
    {"cas --if-value", "put:--if-value"},
};

std::vector<std::string> WordsOf(const char* text) { return absl::StrSplit(text, ' '); }

Suggestion Resolve(const CLI::App& from, const char* meant) {
  Suggestion found{&from};
  for (const std::string& word : WordsOf(meant)) {
    if (word.starts_with('-')) {
      return FindOption(*found.command, word) == nullptr ? Suggestion()
                                                         : Suggestion{found.command, word};
    }
    found.command = FindSubcommand(*found.command, word);
    if (found.command == nullptr) break;
  }
  return found;
}

Suggestion FindSynonym(const CLI::App& from, std::span<const Synonyms> table,
                       const std::string& word) {
  for (const Synonyms& row : table) {
    const std::vector<std::string> typed = WordsOf(row.typed);
    if (std::ranges::find(typed, word) == typed.end()) continue;
    if (Suggestion found = Resolve(from, row.meant); found.command != nullptr) return found;
  }
  return {};
}

// Returns the name that `word` most likely stands for, or an empty string.
std::string NearestName(const std::string& word, const std::vector<std::string>& names) {
  std::string nearest;
  size_t least = word.size() <= 5 ? 2 : 3;
  for (const std::string& name : names) {
    size_t distance = EditDistance(word, name);
    const bool is_reordered = std::ranges::is_permutation(word, name);
    const bool is_abbreviated = word.size() >= 3 && name.starts_with(word);
    const bool is_extended = name.size() >= 3 && word.starts_with(name + "-");
    if (is_reordered || is_abbreviated || is_extended) distance = std::min<size_t>(distance, 1);
    if (distance >= least) continue;
    least = distance;
    nearest = name;
  }
  return nearest;
}

const CLI::App* FindDescendant(const CLI::App& parent, const std::string& name) {
  if (const CLI::App* child = FindSubcommand(parent, name)) return child;
  for (const CLI::App* child : SubcommandsOf(parent)) {
    if (const CLI::App* found = FindDescendant(*child, name)) return found;
  }
  return nullptr;
}

const CLI::App& RootOf(const CLI::App& command) {
  return command.get_parent() == nullptr ? command : RootOf(*command.get_parent());
}

Suggestion GuessCommand(const CLI::App& parent, const std::string& word) {
  if (const CLI::App* child = FindSubcommand(parent, word)) return {child};
  Suggestion synonym = FindSynonym(parent, kCommandSynonyms, word);
  if (synonym.command != nullptr) return synonym;
  if (const CLI::App* below = FindDescendant(parent, word)) return {below};
  std::vector<std::string> names;
  for (const CLI::App* child : SubcommandsOf(parent)) names.push_back(child->get_name());
  if (const CLI::App* near = FindSubcommand(parent, NearestName(word, names))) return {near};
  return FindSynonym(RootOf(parent), kOfOtherCommands, PathOf(parent) + ":" + word);
}

}  // namespace

Suggestion SuggestCommand(const CLI::App& parent, std::span<const std::string> words) {
  Suggestion guess = GuessCommand(parent, absl::AsciiStrToLower(words.front()));
  if (guess.command == nullptr || words.size() == 1 || words[1].starts_with('-')) return guess;
  Suggestion refined = SuggestCommand(*guess.command, words.subspan(1));
  return refined.command != nullptr ? refined : guess;
}

Suggestion SuggestOption(const CLI::App& command, const std::string& name) {
  const std::string lower = absl::AsciiStrToLower(name);
  Suggestion found = FindSynonym(RootOf(command), kOfOtherCommands, PathOf(command) + ":" + lower);
  if (found.command == nullptr) found = FindSynonym(command, kOptionSynonyms, lower);
  if (found.command != nullptr) return found;
  std::vector<std::string> names = {"help"};
  for (const CLI::App* level = &command; level != nullptr; level = level->get_parent()) {
    for (const CLI::Option* option : OptionsOf(*level)) {
      names.insert(names.end(), option->get_lnames().begin(), option->get_lnames().end());
    }
  }
  const std::string nearest = NearestName(lower.substr(lower.starts_with("--") ? 2 : 1), names);
  return nearest.empty() ? Suggestion() : Suggestion{&command, "--" + nearest};
}

}  // namespace flotilla::cli
