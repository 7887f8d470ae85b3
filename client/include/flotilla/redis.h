// The arguments and the result of KvClient::RedisAsync, through which programs read and write
// collections. It works while the cluster's Redis port is off.
//
//   auto result = client.RedisAsync({.commands = {{"hset", "user/7", "name", "Ada"}}}).get();
#ifndef FLOTILLA_CLIENT_INCLUDE_FLOTILLA_REDIS_H_
#define FLOTILLA_CLIENT_INCLUDE_FLOTILLA_REDIS_H_

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "flotilla/await_check.h"
#include "flotilla/types.h"

namespace flotilla {
inline namespace client_v1 {

struct WatchedKey {
  std::string key;
  uint64_t version = 0;  // 0: the key must be absent
};

// Up to 256 Redis commands on strings, collections and expiry. All keys must share a hash slot. The
// commands run atomically, and as in Redis, one that replies with an error does not undo the
// others.
struct RedisCall {
  // Each is a command's name, followed by its arguments. The call goes to the shard of the first
  // command's first argument, so put an EXISTS before a command such as ZUNION or XREAD.
  std::vector<std::vector<std::string>> commands{};
  // The commands run only if these keys have these versions.
  std::vector<WatchedKey> watched{};
  // The call bypasses the log. It must neither write nor watch.
  bool read_only = false;
};

struct RedisOptions {
  ReadLevel level = ReadLevel::kLinearizable;  // of a read-only call
  std::chrono::milliseconds timeout{0};        // includes retries; 0: the client's default
  std::string traceparent{};
  // A read-only call reads from this open snapshot (ScanRange::snapshot_token). Only the keys in
  // the range of its scan are sure to be as they were at its moment.
  std::string snapshot_token{};
  internal::AwaitCheck await_check{};
};

struct RedisResult {
  bool conditions_held = false;      // false: a watched key had another version, and nothing ran
  std::vector<std::string> replies;  // one per command, in RESP2, such as ":1\r\n"
};

}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_INCLUDE_FLOTILLA_REDIS_H_
