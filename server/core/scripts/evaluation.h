// Runs a batch of jobs, one after the other, on copies of their keys. It changes nothing: its
// result is the transaction that would make the replies true. It runs on the script thread.
#ifndef FLOTILLA_SERVER_CORE_SCRIPTS_EVALUATION_H_
#define FLOTILLA_SERVER_CORE_SCRIPTS_EVALUATION_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "base/clock.h"
#include "kv/commands/limits.h"
#include "kv/commands/txn_operations.h"
#include "kv/redis/store.h"
#include "server/core/codec/shared_limits.h"
#include "server/core/lua/interpreter.h"
#include "server/core/scripts/job.h"

namespace flotilla::server::scripts {

inline constexpr const char* kWrongArityInScript =
    "-ERR Wrong number of args calling Redis command from script\r\n";

// Answers a script's command that is not one on keys. It must be thread-safe.
using KeylessCommands = kv::redis::Reply (*)(kv::redis::Words& words, WallTime now);

// What a batch has read. It lasts from one evaluation to the next.
struct BatchInput {
  std::vector<kv::redis::KeyToCopy> keys;  // ascending by slot
  std::vector<std::string> copies;         // encoded, one for each key
  // A repeated evaluation of the same versions keeps its time. Otherwise a script that names fields
  // after the time would miss new ones forever.
  std::vector<uint64_t> versions;
  WallTime time;
  int incomplete_runs = 0;
};

struct Evaluation {
  // Those of the first jobs; the others did not fit. Empty: fields were missing, which
  // BatchInput::keys now asks for.
  std::vector<JobResult> results;
  // The commands that had an effect, and the versions of the keys that were read.
  kv::TxnBody commit;
  size_t bytes = 0;  // of the replies and the commands
  bool has_read_ttl = false;
  // What the commit leaves in each key, for KeyGuesser::Remember. Empty if a job was discarded.
  std::vector<std::optional<kv::redis::Item>> items;
  // The one of those that the last command writes, whose version only the commit can tell.
  std::optional<size_t> last_written;
};

class Evaluator {
 public:
  Evaluator(SharedLimits limits, KeylessCommands keyless, lua::ScriptLimits script_limits = {})
      : limits_(std::move(limits)), keyless_(keyless), interpreter_(script_limits) {}

  // With `checks_all_keys`, the commit has a condition even for the keys that nothing has read.
  // Returns kDataLoss for a malformed copy.
  absl::StatusOr<Evaluation> Evaluate(const Jobs& jobs, BatchInput& input, WallTime now,
                                      bool checks_all_keys);

 private:
  class BatchRun;

  const SharedLimits limits_;
  const KeylessCommands keyless_;
  lua::Interpreter interpreter_;
};

}  // namespace flotilla::server::scripts

#endif  // FLOTILLA_SERVER_CORE_SCRIPTS_EVALUATION_H_
