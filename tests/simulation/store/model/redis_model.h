// What the commands of Redis 7.0 do and reply, as far as the callers use them.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_MODEL_REDIS_MODEL_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_MODEL_REDIS_MODEL_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tests/simulation/store/model/step_run.h"

namespace flotilla::simulation::store {

// A command's name in lower case, and its arguments.
using Words = std::vector<std::string>;

struct RedisDialect {
  bool resp3 = false;
  bool is_script = false;
};

// `seen` is the reply in RESP, or empty. DEL and EXISTS also add their result to the run's count.
void RunRedisCommand(StepRun& run, const Words& words, std::string_view seen,
                     RedisDialect dialect = {});

// Precondition for these: the model knows the command.
bool CommandWrites(const Words& words);
bool CommandOnlyRemoves(const Words& words);
// Whether the reply shows stored data, which takes the permission to read (docs/security.md).
bool CommandReveals(const Words& words);
std::vector<std::string> KeysOfCommand(const Words& words);
// If it stores a result: which of those keys it writes. It only reads the others.
std::optional<size_t> DestinationOfCommand(const Words& words);

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_MODEL_REDIS_MODEL_H_
