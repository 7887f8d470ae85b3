// Redis commands on the keys of one slot, as they travel to a shard and into its log.
#ifndef FLOTILLA_KV_COMMANDS_REDIS_CALL_H_
#define FLOTILLA_KV_COMMANDS_REDIS_CALL_H_

#include <cstdint>
#include <string>
#include <vector>

#include "base/coding.h"

namespace flotilla::kv::redis {

// A command's name in lower case, and its arguments.
using Words = std::vector<std::string>;

struct WatchedKey {
  std::string key;
  uint64_t version = 0;  // 0: it was absent
};

struct Call {
  std::vector<Words> commands;
  // The commands run only if these are unchanged.
  std::vector<WatchedKey> watched;
  // A transaction takes effect whole or not at all. Another call may stop behind any command, once
  // its replies are large.
  bool is_transaction = false;
  bool resp3 = false;
  // For a read, the wall clock of the node that took it. It refines what TTL shows.
  uint64_t unix_ms = 0;

  // Returns null for a malformed call.
  const std::string* FirstKey() const;
};

void PutCall(std::string& out, const Call& call);
Call TakeCall(Decoder& in);

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_COMMANDS_REDIS_CALL_H_
