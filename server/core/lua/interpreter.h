// Runs Redis scripts in a Lua 5.1 sandbox. It knows nothing of keys or shards: a script's commands
// go to a function of the caller, and all replies are in RESP.
#ifndef FLOTILLA_SERVER_CORE_LUA_INTERPRETER_H_
#define FLOTILLA_SERVER_CORE_LUA_INTERPRETER_H_

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "kv/commands/redis_call.h"
#include "kv/redis/reply.h"

namespace flotilla::server::lua {

struct Script {
  // Reads the optional first line, `#!lua flags=...`. An error's message begins with ERR.
  static absl::StatusOr<Script> FromSource(std::string source);

  std::string source;
  std::string sha;  // SHA-1 of the source, in lower-case hexadecimal
  bool has_shebang = false;
  bool no_writes = false;  // the flag no-writes
  // By its text, every command takes its key straight from KEYS, as in the scripts of locks.
  bool names_only_declared_keys = false;
};

// Runs a command for redis.call. `words` is not empty, and `resp3` follows redis.setresp. An empty
// reply aborts the script.
using CommandRunner = absl::FunctionRef<kv::redis::Reply(kv::redis::Words words, bool resp3)>;

struct Invocation {
  const Script& script;
  std::span<const std::string> keys;
  std::span<const std::string> arguments;
  bool resp3 = false;                       // of the client
  uint64_t seed = 0;                        // for math.random
  const std::atomic<bool>* stop = nullptr;  // another thread sets it for SCRIPT KILL
};

struct Outcome {
  kv::redis::Reply reply;
  // A limit or SCRIPT KILL has ended the script, so its writes must be discarded. After any other
  // error they stay, as in Redis.
  bool is_aborted = false;
  uint64_t instructions = 0;  // about; work outside the virtual machine counts too
};

// For one run of one script.
struct ScriptLimits {
  uint64_t instructions = 100'000'000;
  size_t memory_bytes = 64 << 20;
  // For the instructions whose cost Lua does not reveal, such as comparisons of long strings.
  std::chrono::milliseconds cpu_time{1500};
};

// One thread at a time may use it. No script can change what a later one sees.
class Interpreter {
 public:
  explicit Interpreter(ScriptLimits limits = {});
  ~Interpreter();

  // Returns the error if the script does not compile.
  std::optional<kv::redis::Reply> Compile(const Script& script);
  // Compiles the script unless it is in the interpreter's bounded cache.
  Outcome Run(const Invocation& invocation, CommandRunner run_command);
  // For a CommandRunner that has to wait. Other interpreters may use the thread during `wait`.
  void Pause(absl::FunctionRef<void()> wait);
  size_t memory() const;

 private:
  class State;

  const ScriptLimits limits_;
  std::unique_ptr<State> state_;  // created at its first use
};

}  // namespace flotilla::server::lua

#endif  // FLOTILLA_SERVER_CORE_LUA_INTERPRETER_H_
