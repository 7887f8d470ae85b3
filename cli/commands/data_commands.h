// The commands on single keys: get, mget, put, del, cas, incr, append.
#ifndef FLOTILLA_CLI_COMMANDS_DATA_COMMANDS_H_
#define FLOTILLA_CLI_COMMANDS_DATA_COMMANDS_H_

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cli/io/context.h"
#include "flotilla/types.h"

namespace flotilla::client::cli {

struct GetArguments {
  std::vector<std::string> keys;
  bool stale = false;
  bool expiry = false;  // get only
};
// Exit code 2 for the value of a Redis hash.
ExitCode RunGet(Context& context, const GetArguments& arguments);
// Exit code 3 when any key is missing.
ExitCode RunMultiGet(Context& context, const GetArguments& arguments);

struct WriteArguments {
  std::string key;
  std::optional<std::string> value;  // none: all of standard input
  std::chrono::milliseconds ttl{0};  // put and cas; 0: the key stays
};
ExitCode RunPut(Context& context, const WriteArguments& arguments);
ExitCode RunAppend(Context& context, const WriteArguments& arguments);

struct CasArguments {
  WriteArguments write;
  Condition condition;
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
};
ExitCode RunDelete(Context& context, const DeleteArguments& arguments);

}  // namespace flotilla::client::cli

#endif  // FLOTILLA_CLI_COMMANDS_DATA_COMMANDS_H_
