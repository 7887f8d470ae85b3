// EVAL and SCRIPT, and the way from a connection to the node's jobs (server/core/scripts/job.h).
#ifndef FLOTILLA_SERVER_CORE_REDIS_SCRIPT_COMMANDS_H_
#define FLOTILLA_SERVER_CORE_REDIS_SCRIPT_COMMANDS_H_

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "server/core/redis/node_commands.h"
#include "server/core/scripts/job.h"

namespace flotilla::server::redis {

// Whether the command is one of the EVAL family, or SCRIPT LOAD.
bool IsScriptStep(const NodeCommand& command);
// Fills in the step for such a command, or returns the error that answers it.
std::optional<Reply> MakeScriptStep(Client& client, const Words& words, scripts::Step& step);
// Returns the keys that an EVAL declares, or nullopt if their number is invalid.
std::optional<std::span<const std::string>> DeclaredKeys(std::span<const std::string> words);
// Returns the slot of an EVAL, if it has keys and they share one.
std::optional<sharding::Slot> SlotOfScript(const Words& words);
// Returns NOPERM or MOVED if the user or this node cannot use those keys.
std::optional<Reply> RefuseDeclaredKeys(const Client& client, const Words& words);

void RunJob(Client& client, std::vector<scripts::Step> steps,
            std::vector<kv::redis::WatchedKey> watched,
            absl::AnyInvocable<void(scripts::JobResult)> done);
void RunOneStep(Client& client, scripts::Step step, ReplyTo done);

// Whether a command on keys needs a job, as a RENAME across slots does.
inline bool NeedsJob(const kv::redis::Command& command, const Words& words) {
  return !command.Has(kv::redis::kDivides) && command.SpansSlots(words);
}
// Runs such a command outside MULTI.
const NodeCommand& CommandAsJob();

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_CORE_REDIS_SCRIPT_COMMANDS_H_
