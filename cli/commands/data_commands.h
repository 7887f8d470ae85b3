// The commands on keys: get, mget, put, del, cas, expire, update, incr, append, scan, locate.
#ifndef FLOTILLA_CLI_COMMANDS_DATA_COMMANDS_H_
#define FLOTILLA_CLI_COMMANDS_DATA_COMMANDS_H_

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cli/io/context.h"
#include "flotilla/types.h"

namespace flotilla::cli {

struct GetArguments {
  std::vector<std::string> keys;
  bool stale = false;
  bool expiry = false;    // get only
  bool snapshot = false;  // mget only
};
// Exit code 2 for the value of a Redis collection.
ExitCode RunGet(Context& context, const GetArguments& arguments);
// Exit code 3 when any key is missing.
ExitCode RunMultiGet(Context& context, const GetArguments& arguments);

struct WriteArguments {
  std::string key;
  std::optional<std::string> value;  // none: all of standard input
  std::chrono::milliseconds ttl{0};  // put, cas and expire; 0: no TTL
};
ExitCode RunPut(Context& context, const WriteArguments& arguments);
ExitCode RunAppend(Context& context, const WriteArguments& arguments);
ExitCode RunExpire(Context& context, const WriteArguments& arguments);

struct UpdateArguments {
  std::string key;
  std::string command;               // for sh; it reads the old value and prints the new one
  std::chrono::milliseconds ttl{0};  // 0: the key keeps its TTL
};
ExitCode RunUpdate(Context& context, const UpdateArguments& arguments);

struct CasArguments {
  WriteArguments write;
  std::optional<Condition> condition;  // without its key
};
ExitCode RunCas(Context& context, const CasArguments& arguments);

struct IncrementArguments {
  std::string key;
  int64_t delta = 1;
};
ExitCode RunIncrement(Context& context, const IncrementArguments& arguments);

struct DeleteArguments {
  std::optional<std::string> key;
  KeyRange range;  // without a key: all of this range
  bool all = false;
  std::optional<Condition> condition;  // without its key
};
ExitCode RunDelete(Context& context, const DeleteArguments& arguments);

struct ScanArguments {
  KeyRange range;
  ScanOptions options;
  bool count = false;  // only how many there are
};
// When a limit or a failure ends it early, says on standard error how to go on.
ExitCode RunScan(Context& context, const ScanArguments& arguments);

struct LocateArguments {
  std::vector<std::string> keys;
};
// Exit code 4 if no reachable node has a replica of some key's shard.
ExitCode RunLocate(Context& context, const LocateArguments& arguments);
// Returns null if none of the shards has the slot.
const ShardStatus* OwnerOfSlot(const std::vector<ShardStatus>& shards, uint32_t slot);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COMMANDS_DATA_COMMANDS_H_
