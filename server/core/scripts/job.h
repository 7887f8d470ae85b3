// A job is what a node computes itself and then commits atomically: a script, a command that
// relates keys of several slots, or a MULTI that contains either (decision 40).
#ifndef FLOTILLA_SERVER_CORE_SCRIPTS_JOB_H_
#define FLOTILLA_SERVER_CORE_SCRIPTS_JOB_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "base/clock.h"
#include "kv/commands/limits.h"
#include "kv/commands/redis_call.h"
#include "kv/redis/reply.h"
#include "node/api/request.h"
#include "server/core/access/auth_context.h"
#include "server/core/lua/interpreter.h"

namespace flotilla::server::scripts {

struct Step {
  enum class Kind : uint8_t { kCommand, kScript, kReadOnlyScript, kCompile };

  Kind kind = Kind::kCommand;
  // A valid command on keys. For a script: its keys, and then its arguments.
  kv::redis::Words words{};
  std::shared_ptr<const lua::Script> script{};
  size_t key_count = 0;

  std::span<const std::string> keys() const { return std::span(words).first(key_count); }
};

struct JobResult {
  node::Error error{};
  bool has_run = false;                     // false without an error: a watched key has changed
  std::vector<kv::redis::Reply> replies{};  // one for each step
};

// While a job is evaluated on the script thread, the executor changes only its atomic members.
struct Job {
  std::vector<Step> steps;
  std::vector<kv::redis::WatchedKey> watched;
  bool resp3 = false;
  std::shared_ptr<AuthContext> auth;
  absl::AnyInvocable<void(JobResult)> done;

  // The runner sets the rest.
  std::vector<std::string> keys;  // all that it may use, ascending
  // Those by which `keys` was chosen. A raised limit would allow a key that was not copied.
  const kv::Limits* limits = nullptr;
  MonoTime deadline;
  uint64_t seed = 0;
  bool runs_alone = false;  // it may be the one for which its batch was refused
  std::atomic<bool> is_running = false;
  std::atomic<bool> is_killed = false;
};

using Jobs = std::vector<std::unique_ptr<Job>>;

}  // namespace flotilla::server::scripts

#endif  // FLOTILLA_SERVER_CORE_SCRIPTS_JOB_H_
