// Commands that list the commands. Cluster clients learn from them where the keys are.
#include <algorithm>
#include <map>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "server/core/redis/node_commands.h"
#include "server/core/redis/script_commands.h"

namespace flotilla::server::redis {

namespace {

using kv::redis::Keys;

struct Description {
  int arity = 0;
  const char* flag = "fast";
  int first_key = 0;
  int last_key = 0;
  int step = 0;
  bool has_movable_keys = false;
};

// Of a command with movable keys, it has only those at fixed positions.
Description DescribeCommand(const kv::redis::Command& command) {
  const auto with_keys = [&](int first, int last, int step = 1, bool are_movable = false) {
    return Description{command.arity, command.Has(kv::redis::kWrites) ? "write" : "readonly",
                       first,         last,
                       step,          are_movable};
  };
  switch (command.keys) {
    case Keys::kFirst:
      return with_keys(1, 1);
    case Keys::kFirstTwo:
    case Keys::kStoreOne:
    case Keys::kCopy:
      return with_keys(1, 2);
    case Keys::kAll:
    case Keys::kStoreAll:
      return with_keys(1, command.arity < 0 ? -1 : command.arity - 1);
    case Keys::kAllButLast:
      return with_keys(1, -2);
    case Keys::kPairs:
      return with_keys(1, -1, 2);
    case Keys::kSecond:
      return with_keys(2, 2);
    case Keys::kBitOperation:
      return with_keys(2, -1);
    case Keys::kStoreCounted:
    case Keys::kSort:
      return with_keys(1, 1, 1, /*are_movable=*/true);
    case Keys::kCounted:
    case Keys::kCountedAfterTimeout:
    case Keys::kStreams:
      break;
  }
  return with_keys(0, 0, 0, /*are_movable=*/true);
}

std::map<std::string_view, Description> Descriptions() {
  std::map<std::string_view, Description> all = {{"watch", {-2, "fast", 1, -1, 1}}};
  for (const char* name : {"eval", "evalsha", "eval_ro", "evalsha_ro"})
    all[name] = {-3, "movablekeys"};
  for (const kv::redis::Command& command : kv::redis::AllCommands()) {
    const bool is_internal = absl::ascii_isupper(command.name[0]);
    if (!is_internal) all[command.name] = DescribeCommand(command);
  }
  for (const NodeCommand& command : ChannelCommands()) {
    if (command.name.find('|') == std::string_view::npos)
      all[command.name] = {command.arity, "pubsub"};
  }
  for (const auto table : AllNodeCommands()) {
    for (const NodeCommand& command : table) {
      const std::string_view name = command.name.substr(0, command.name.find('|'));
      all.emplace(name, Description{.arity = name == command.name ? command.arity : -2});
    }
  }
  return all;
}

// Categories, tips, key specifications and subcommands stay empty.
Reply Entry(std::string_view name, const Description& is) {
  return absl::StrCat(ArrayHead(10), Bulk(name), Integer(is.arity),
                      ArrayHead(is.has_movable_keys ? 2 : 1), "+", is.flag, "\r\n",
                      is.has_movable_keys ? "+movablekeys\r\n" : "", Integer(is.first_key),
                      Integer(is.last_key), Integer(is.step), "*0\r\n*0\r\n*0\r\n*0\r\n");
}

Reply CommandInfo(Client& client, const Words& words) {
  const auto all = Descriptions();
  Reply reply = ArrayHead(words.size() > 2 ? words.size() - 2 : all.size());
  if (words.size() <= 2) {
    for (const auto& [name, description] : all) reply += Entry(name, description);
  }
  for (size_t i = 2; i < words.size(); ++i) {
    const auto found = all.find(absl::AsciiStrToLower(words[i]));
    reply += found == all.end() ? Null(client.resp3) : Entry(found->first, found->second);
    if (reply.size() > kv::redis::kReplyBytesMax) return kv::redis::kReplyTooLarge;
  }
  return reply;
}

Reply CountAll(Client& /*client*/, const Words& /*words*/) { return Count(Descriptions().size()); }

Reply CommandList(Client& /*client*/, const Words& /*words*/) {
  const auto all = Descriptions();
  Reply reply = ArrayHead(all.size());
  for (const auto& [name, description] : all) reply += Bulk(name);
  return reply;
}

Reply KeysOfScript(std::span<const std::string> words) {
  const auto keys = DeclaredKeys(words).value_or(std::span<const std::string>());
  Reply reply = ArrayHead(keys.size());
  for (const std::string& key : keys) reply += Bulk(key);
  return reply;
}

Reply GetKeys(Client& /*client*/, const Words& words) {
  const auto all = Descriptions();
  const auto found = all.find(absl::AsciiStrToLower(words[2]));
  if (found == all.end()) return Error("ERR Invalid command specified");
  const Description& is = found->second;
  const bool is_script = found->first.starts_with("eval");
  if (is.first_key == 0 && !is.has_movable_keys && !is_script)
    return Error("ERR The command has no key arguments");
  if (!kv::redis::FitsArity(is.arity, words.size() - 2))
    return Error("ERR Invalid number of arguments specified for command");
  if (is_script) return KeysOfScript(std::span(words).subspan(2));
  const kv::redis::Command* const command = kv::redis::FindCommand(found->first);
  const std::span<const std::string> asked = std::span(words).subspan(2);
  // WATCH is the only other command with keys.
  const kv::redis::KeyIndexes at = FindKeys(command != nullptr ? command->keys : Keys::kAll, asked);
  if (at.is_malformed) return Error("ERR Invalid arguments specified for command");
  Reply keys;
  size_t count = 0;
  for (size_t i = 1; i < asked.size(); ++i) {
    if (!at.Contains(i)) continue;
    keys += Bulk(asked[i]);
    ++count;
  }
  return ArrayHead(count) + keys;
}

Reply Help(Client& /*client*/, const Words& words) {
  Reply lines =
      absl::StrCat("+", absl::AsciiStrToUpper(words[0]), " <subcommand> takes these:\r\n");
  // These subcommands run in a shard, and are in no table.
  if (words[0] == "xinfo") lines += "+STREAM\r\n+GROUPS\r\n";
  if (words[0] == "memory") lines += "+USAGE\r\n";
  for (const auto table : AllNodeCommands()) {
    for (const NodeCommand& command : table) {
      if (!command.name.starts_with(words[0] + '|')) continue;
      absl::StrAppend(&lines, "+",
                      absl::AsciiStrToUpper(std::string(command.name.substr(words[0].size() + 1))),
                      "\r\n");
    }
  }
  return ArrayHead(std::ranges::count(lines, '\n')) + lines;
}

constexpr NodeCommand kListingCommands[] = {
    {"command", -1, CommandInfo},     {"command|info", -2, CommandInfo},
    {"command|count", 2, CountAll},   {"command|list", 2, CommandList},
    {"command|getkeys", -3, GetKeys}, {"command|help", 2, Help},
    {"client|help", 2, Help},         {"cluster|help", 2, Help},
    {"config|help", 2, Help},         {"function|help", 2, Help},
    {"script|help", 2, Help},         {"pubsub|help", 2, Help},
    {"xinfo|help", 2, Help},          {"memory|help", 2, Help},
};

}  // namespace

std::span<const NodeCommand> ListingCommands() { return kListingCommands; }

}  // namespace flotilla::server::redis
