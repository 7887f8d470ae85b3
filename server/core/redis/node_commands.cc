#include "server/core/redis/node_commands.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/api/errors.h"

namespace flotilla::server::redis {

namespace {

constexpr size_t kQuotedBytesMax = 128;

Reply UnknownCommand(const Words& words) {
  for (const char* moves_data :
       {"restore", "restore-asking", "migrate", "dump", "replicaof", "slaveof", "sync", "psync"}) {
    if (!Is(words[0], moves_data)) continue;
    return Error(absl::StrCat("ERR unknown command '", words[0],
                              "', use 'flotilla copy --from redis://HOST:PORT' to move data in, or "
                              "'flotilla export' to move it out; see docs/migration.md"));
  }
  std::string arguments;
  for (size_t i = 1; i < words.size() && arguments.size() < kQuotedBytesMax; ++i) {
    absl::StrAppend(&arguments, "'", words[i].substr(0, kQuotedBytesMax - arguments.size()), "' ");
  }
  return Error(absl::StrCat("ERR unknown command '", words[0].substr(0, kQuotedBytesMax),
                            "', with args beginning with: ", arguments));
}

// HELP has no key, unlike the other subcommands of XINFO and MEMORY.
bool AsksForHelp(const kv::redis::Command& command, const Words& words) {
  return command.keys == kv::redis::Keys::kSecond && words.size() > 1 && Is(words[1], "help");
}

Lookup LookUpOnNode(const std::string& name, const Words& words) {
  const std::string prefix = name + '|';
  const NodeCommand* found = nullptr;
  bool has_subcommands = false;
  for (const std::span<const NodeCommand> table : AllNodeCommands()) {
    for (const NodeCommand& command : table) {
      if (command.name == name && name.find('|') == std::string::npos && found == nullptr)
        found = &command;
      if (!command.name.starts_with(prefix)) continue;
      has_subcommands = true;
      if (words.size() > 1 && Is(words[1], command.name.substr(prefix.size()))) found = &command;
    }
  }
  if (has_subcommands && words.size() > 1 && (found == nullptr || found->name == name)) {
    return {.error =
                Error(absl::StrCat("ERR unknown subcommand '", words[1].substr(0, kQuotedBytesMax),
                                   "'. Try ", absl::AsciiStrToUpper(name), " HELP."))};
  }
  if (found == nullptr)
    return {.error = has_subcommands ? WrongArity(name) : UnknownCommand(words)};
  if (!kv::redis::FitsArity(found->arity, words.size())) return {.error = WrongArity(found->name)};
  return {.on_node = found};
}

}  // namespace

std::array<std::span<const NodeCommand>, 8> AllNodeCommands() {
  return {ConnectionCommands(), TransactionCommands(), ScriptCommands(),  ChannelCommands(),
          KeyspaceCommands(),   ServerCommands(),      ClusterCommands(), ListingCommands()};
}

Lookup LookUp(Words& words) {
  std::string name = absl::AsciiStrToLower(words[0]);
  Lookup found{.on_keys = kv::redis::FindCommand(name)};
  if (found.on_keys == nullptr || AsksForHelp(*found.on_keys, words)) {
    found = LookUpOnNode(name, words);
  } else if (!found.on_keys->Takes(words.size())) {
    found = {.error = WrongArity(name)};
  }
  if (found.error.empty()) words[0] = std::move(name);
  return found;
}

bool IsReport(const NodeCommand& command) {
  const std::string_view group = command.name.substr(0, command.name.find('|'));
  return group == "info" || group == "role" || group == "command" || group == "config" ||
         command.name == "client|list" || (group == "cluster" && command.name != "cluster|keyslot");
}

Reply OverBudget(bool has_written) {
  node::Error error = node::Overloaded("too many bytes of answers wait to be read");
  error.outcome = has_written ? node::Outcome::kUnknown : node::Outcome::kNotApplied;
  return ToReply(error);
}

Reply WithinBudget(const Client& client, Reply reply, bool writes) {
  if (reply.size() <= kSmallReplyBytes) return reply;
  const AnswerBudget& budget = client.service.gateway.budget();
  if (budget.used() / (writes ? 2 : 1) < budget.max_bytes()) return reply;
  return OverBudget(writes);
}

size_t MostBytesReturnedByWrite(const Client& client, const kv::redis::Command& command,
                                const Words& words) {
  if (!command.Has(kv::redis::kWrites)) return 0;
  const auto is_get = [](const std::string& option) { return Is(option, "get"); };
  if (command.name.starts_with("get") ||
      (command.name == "set" && std::any_of(words.begin() + 3, words.end(), is_get))) {
    return client.service.options.limits->max_value_bytes;
  }
  const bool pops = !command.Has(kv::redis::kGrows) && !command.Has(kv::redis::kBlind) &&
                    !command.Has(kv::redis::kSetsExpiry);
  return pops ? kv::redis::kReplyBytesMax : 0;
}

Reply Ok(Client& /*client*/, const Words& /*words*/) { return kOk; }

Reply TimeReply(WallTime now) {
  const int64_t micros = now.time_since_epoch() / std::chrono::microseconds(1);
  return ArrayHead(2) + Bulk(std::to_string(micros / 1'000'000)) +
         Bulk(std::to_string(micros % 1'000'000));
}

Reply Verbatim(const Client& client, std::string_view text) {
  if (!client.resp3) return Bulk(text);
  Reply reply = Bulk(std::string("txt:").append(text));
  reply[0] = '=';
  return reply;
}

Reply ToReply(const node::Error& error) {
  if (error.outcome != node::Outcome::kNotApplied)
    return Error("UNKNOWN the write may have taken effect: " + error.message);
  switch (error.reason) {
    case node::Reason::kInvalidRequest:
      return Error("ERR " + error.message);
    case node::Reason::kPermissionDenied:
      return Error("NOPERM " + error.message);
    case node::Reason::kUnauthenticated:
      return Error("NOAUTH Authentication required.");
    case node::Reason::kRateLimited:
      return Error(
          "RATELIMIT " + error.message + "; retry after " +
          std::to_string(std::chrono::ceil<std::chrono::milliseconds>(error.retry_after).count()) +
          " ms");
    case node::Reason::kQuotaExceeded:
      return Error("QUOTA " + error.message);
    case node::Reason::kDiskFull:
      return Error("OOM " + error.message);
    case node::Reason::kOverloaded:
    case node::Reason::kTxnConflict:
      return Error("TRYAGAIN " + error.message);
    default:
      return Error("CLUSTERDOWN " + error.message);
  }
}

}  // namespace flotilla::server::redis
