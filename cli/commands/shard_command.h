// shard list, hot-keys, split, scrub, transfer, add-replica, remove-replica, move: the shards of a
// cluster, and what an operator does to them.
#ifndef FLOTILLA_CLI_COMMANDS_SHARD_COMMAND_H_
#define FLOTILLA_CLI_COMMANDS_SHARD_COMMAND_H_

#include <cstdint>
#include <optional>

#include "cli/io/context.h"
#include "flotilla/admin.h"

namespace flotilla::cli {

struct ShardListArguments {};
// Exit code 4 when no node answers.
ExitCode RunShardList(Context& context, const ShardListArguments& arguments);

struct ShardHotKeysArguments {
  uint64_t shard = 0;  // 0: all shards
  uint32_t limit = 10;
};
// If a node does not answer, this prints what the others have counted, with exit code 4.
ExitCode RunShardHotKeys(Context& context, const ShardHotKeysArguments& arguments);

struct ShardSplitArguments {
  uint64_t shard = 0;
  SplitOptions options;
};
ExitCode RunShardSplit(Context& context, const ShardSplitArguments& arguments);

struct ShardScrubArguments {
  std::optional<uint64_t> shard;  // unset: all shards
};
// Exit code 3 if replicas differ, and otherwise 4 if some did not take part.
ExitCode RunShardScrub(Context& context, const ShardScrubArguments& arguments);

// Arguments of the commands that change a shard's leader or replicas. These commands show progress
// on a terminal, and do nothing if the goal is already reached.
struct ShardReplicaArguments {
  uint64_t shard = 0;
  uint64_t node = 0;
  uint64_t to = 0;  // the destination of a move; `node` is its source
};
ExitCode RunShardTransfer(Context& context, const ShardReplicaArguments& arguments);
ExitCode RunShardAddReplica(Context& context, const ShardReplicaArguments& arguments);
ExitCode RunShardRemoveReplica(Context& context, const ShardReplicaArguments& arguments);
ExitCode RunShardMove(Context& context, const ShardReplicaArguments& arguments);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COMMANDS_SHARD_COMMAND_H_
