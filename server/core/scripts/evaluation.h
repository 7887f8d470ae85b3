// Runs a batch of jobs, one after the other, on copies of their keys. It changes nothing: its
// result is the transaction that would make the replies true. It runs on the script thread, and
// pauses whenever it needs something from the node.
#ifndef FLOTILLA_SERVER_CORE_SCRIPTS_EVALUATION_H_
#define FLOTILLA_SERVER_CORE_SCRIPTS_EVALUATION_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "kv/commands/txn_operations.h"
#include "kv/redis/store.h"
#include "server/core/codec/shared_limits.h"
#include "server/core/lua/interpreter.h"
#include "server/core/scripts/expected_reads.h"
#include "server/core/scripts/fiber.h"
#include "server/core/scripts/job.h"
#include "server/core/scripts/pause_permits.h"

namespace flotilla::server::scripts {

inline constexpr const char* kWrongArityInScript =
    "-ERR Wrong number of args calling Redis command from script\r\n";
inline constexpr const char* kRepliesTooLarge = "the replies exceed 10 MiB";
inline constexpr const char* kHashTagAdvice =
    "; a hash tag that puts the keys in one slot lifts this limit";

// Answers a script's command that is not one on keys. It must be thread-safe.
using KeylessCommands = kv::redis::Reply (*)(kv::redis::Words& words, WallTime now);

// What an evaluation has to itself from its start to its end.
struct Worker {
  explicit Worker(lua::ScriptLimits limits) : interpreter(limits) {}

  lua::Interpreter interpreter;
  Fiber fiber;
};

// What the evaluations of a node share.
struct EvaluationContext {
  const SharedLimits limits;
  const KeylessCommands keyless;
  const lua::ScriptLimits script_limits;
  PausePermits permits{};
  std::vector<std::unique_ptr<Worker>> idle_workers{};  // for the script thread only
};

struct BatchInput {
  std::string user;
  std::vector<kv::redis::KeyToCopy> keys{};  // ascending by slot
  std::vector<std::string> copies{};         // encoded, one for each key
  bool is_guess = false;
  bool has_permit = false;  // the evaluation takes one at its first pause, and the batch returns it
};

// Why an evaluation has paused.
struct Question {
  Job& job;
  std::vector<kv::redis::KeyToCopy> keys{};  // to copy, ascending by slot
  kv::redis::Words command{};                // or else KEYS or PUBLISH
  bool is_optional = false;                  // the keys are a guess
  size_t memory = 0;                         // that the evaluation holds meanwhile

  node::Error error{};
  // The encoded copies, the keys that match, or the reply to PUBLISH.
  std::vector<std::string> answer{};
};

struct EvaluationResult {
  // Unless this is kNone, the jobs must run again.
  enum class Obstacle : uint8_t { kNone, kChangedKey, kNoPermit, kGuess };

  Obstacle obstacle = Obstacle::kNone;
  std::vector<JobResult> jobs;  // those of the first jobs; the others did not fit
  // The commands that had an effect, and the versions of the keys that were read.
  kv::TxnBody commit;
  std::vector<kv::Condition> unread;  // the versions of the other keys of the input
  UsedKeys used;
  size_t bytes = 0;  // of the replies and the commands
  bool has_read_ttl = false;
  bool has_further_keys = false;  // than those of the input; it is set before they are asked for
  // What the commit leaves in each key of the input, for KeyGuesser::Remember. Empty if a job was
  // discarded.
  std::vector<std::optional<kv::redis::Item>> items;
  // The one of those that the last command writes, whose version only the commit can tell.
  std::optional<size_t> last_written;
};

// The executor may use it and its input between the calls of Continue.
class Evaluation {
 public:
  Evaluation(EvaluationContext& context, const Jobs& jobs, BatchInput& input)
      : context_(context), jobs_(jobs), input_(input) {}
  Evaluation(const Evaluation&) = delete;
  Evaluation& operator=(const Evaluation&) = delete;
  // Aborts a paused script, so that all on its stack is freed.
  ~Evaluation();

  // Runs until the end, or the next question. The scripts see the time of the first call.
  void Continue(WallTime now);
  // Null unless the evaluation has paused. The caller fills in the answer or the error.
  Question* question() { return question_; }
  EvaluationResult& result() { return result_; }

 private:
  class Run;

  EvaluationContext& context_;
  const Jobs& jobs_;
  BatchInput& input_;
  std::unique_ptr<Worker> worker_;
  Question* question_ = nullptr;
  EvaluationResult result_;
};

}  // namespace flotilla::server::scripts

#endif  // FLOTILLA_SERVER_CORE_SCRIPTS_EVALUATION_H_
