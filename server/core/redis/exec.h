// Runs the commands that MULTI has queued, atomically and in the cheapest of three ways:
//
//   all keys in one slot                          one command in the log of that shard
//   keys in several slots                         a transaction across shards (decision 38)
//   a script, or a command that relates slots     a job, which this node computes (decision 40)
#ifndef FLOTILLA_SERVER_CORE_REDIS_EXEC_H_
#define FLOTILLA_SERVER_CORE_REDIS_EXEC_H_

#include <vector>

#include "server/core/redis/service.h"

namespace flotilla::server::redis {

// Enqueue has accepted each command.
void RunQueued(Client& client, std::vector<Words> commands,
               std::vector<kv::redis::WatchedKey> watched, ReplyTo done);

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_CORE_REDIS_EXEC_H_
