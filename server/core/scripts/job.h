// A job is what a node computes itself and then commits atomically: a script, a command that
// relates keys of several slots, or a MULTI that contains either (decision 40).
#ifndef FLOTILLA_SERVER_CORE_SCRIPTS_JOB_H_
#define FLOTILLA_SERVER_CORE_SCRIPTS_JOB_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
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
  // The PUBLISH commands of the scripts, by step. They stay here if the commit fails.
  std::map<size_t, std::vector<kv::redis::Words>> messages{};
};

// While a job is evaluated on the script thread, the executor changes only its atomic members.
struct Job {
  enum class Script : uint8_t { kRunning, kPaused, kNone };

  std::vector<Step> steps;
  std::vector<kv::redis::WatchedKey> watched;
  bool resp3 = false;
  uint32_t database = 0;  // of all its keys
  std::shared_ptr<AuthContext> auth;
  // Answers a PUBLISH without sending it. Like `done`, it runs on the executor.
  absl::AnyInvocable<node::Error(const kv::redis::Words&, kv::redis::Reply&)> preview_publish;
  absl::AnyInvocable<void(JobResult)> done;

  // The runner sets the rest.
  std::vector<std::string> keys;       // the declared ones, ascending
  const kv::Limits* limits = nullptr;  // at its arrival
  bool may_be_large = false;           // as in kv::TxnBody
  MonoTime deadline;
  uint64_t seed = 0;
  bool runs_alone = false;  // it may be the one for which its batch was refused
  int conflicts = 0;
  std::atomic<Script> script = Script::kNone;
  std::atomic<bool> is_killed = false;
};

using Jobs = std::vector<std::unique_ptr<Job>>;

}  // namespace flotilla::server::scripts

#endif  // FLOTILLA_SERVER_CORE_SCRIPTS_JOB_H_
