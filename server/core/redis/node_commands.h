// The commands that a node carries out itself. Those on single keys are in kv/redis/.
#ifndef FLOTILLA_SERVER_CORE_REDIS_NODE_COMMANDS_H_
#define FLOTILLA_SERVER_CORE_REDIS_NODE_COMMANDS_H_

#include <array>
#include <span>
#include <string_view>

#include "server/core/redis/service.h"

namespace flotilla::server::redis {

// Clients choose their commands by this version.
inline constexpr const char* kRedisVersion = "7.0.15";

// Replacing or dropping a reply of this size would save next to nothing.
inline constexpr size_t kSmallReplyBytes = 1 << 10;

// It has at least one of the two functions. With both, `answer` serves inside MULTI.
struct NodeCommand {
  std::string_view name;  // "client|id" for a subcommand
  int arity;
  Reply (*answer)(Client& client, const Words& words) = nullptr;
  void (*begin)(Client& client, const Words& words, ReplyTo done) = nullptr;
};

std::span<const NodeCommand> ConnectionCommands();
std::span<const NodeCommand> TransactionCommands();
std::span<const NodeCommand> ScriptCommands();
std::span<const NodeCommand> ChannelCommands();
std::span<const NodeCommand> KeyspaceCommands();
std::span<const NodeCommand> ServerCommands();
std::span<const NodeCommand> ClusterCommands();
std::span<const NodeCommand> ListingCommands();
std::array<std::span<const NodeCommand>, 8> AllNodeCommands();

// Exactly one of the three is set.
struct Lookup {
  const kv::redis::Command* on_keys = nullptr;
  const NodeCommand* on_node = nullptr;
  Reply error;
};
// Checks the arity too, and leaves a known name in lower case.
Lookup LookUp(Words& words);

// Whether the command describes the node or the cluster, at a cost that its own size does not
// bound. EXEC answers all commands in one step, so a transaction may have only a few of these.
bool IsReport(const NodeCommand& command);
inline constexpr size_t kReportsInMultiMax = 64;
inline constexpr const char* kTooManyReports =
    "-ERR a transaction has at most 64 of INFO, ROLE, COMMAND, CONFIG, CLUSTER and CLIENT LIST\r\n";

// Answers a command that comes between MULTI and EXEC.
Reply Enqueue(Client& client, const Lookup& found, Words words);

// Clients repeat a command after CLUSTERDOWN and TRYAGAIN, so only one without effect gets those.
Reply ToReply(const node::Error& error);
// Returns the reply, or an error in place of a large one while the budget for answers is used up.
// The gateway checks only reads, and only one at a time. The reply to a write may be the only copy
// of what the write has removed, so it is dropped only at twice the budget.
Reply WithinBudget(const Client& client, Reply reply, bool writes);
Reply OverBudget(bool has_written);
// Returns how much stored data the reply to a write can hold. Unless that is 0, the write must not
// begin while the budget is used up.
size_t MostBytesReturnedByWrite(const Client& client, const kv::redis::Command& command,
                                const Words& words);

Reply Ok(Client& client, const Words& words);
Reply TimeReply(WallTime now);
// Text for people, which RESP3 marks as such.
Reply Verbatim(const Client& client, std::string_view text);

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_CORE_REDIS_NODE_COMMANDS_H_
