// A KeyStep is what one call did to one group of keys, at a single instant, as its caller saw it.
#ifndef FLOTILLA_TESTS_SIMULATION_EXPIRY_KEY_STEP_H_
#define FLOTILLA_TESTS_SIMULATION_EXPIRY_KEY_STEP_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "kv/command.h"
#include "kv/read.h"
#include "kv/result.h"

namespace flotilla::simulation {

// The limit for values in this world. It is so low that appends meet it.
inline constexpr size_t kModelValueBytesMax = 64;

// A command's name in lower case, and its arguments.
using KeyWords = std::vector<std::string>;

enum class KeyFate { kDone, kRefused, kUnknown };

// Two clocks bound the shard's. Keys may age as quickly as the fast one runs, and must age as
// quickly as the slow one runs.
struct ClockBounds {
  Duration fast{};
  Duration slow{};
};

struct KeyMoment {
  uint64_t order = 0;  // among all sendings and answers
  ClockBounds clocks;
  int64_t unix_ms = 0;  // 0: the wall clocks may be wrong
};

// It has commands, a native write or a native read.
struct KeyStep {
  std::vector<KeyWords> commands;
  std::vector<std::string> replies;  // in RESP; one that is empty or missing was not seen
  bool resp3 = false;
  bool is_guarded = false;  // by the group's watched keys
  bool is_aborted = false;
  bool is_script = false;
  // As in a script, the commands see the TTLs that a read has found.
  bool runs_on_copies = false;

  std::optional<kv::Operation> write;
  kv::CommandResult write_result;
  std::optional<kv::ReadOperation> read;
  kv::ReadResult read_result;

  bool writes = false;
  // A read that goes through the log shows a TTL by the shard's clock alone.
  bool may_be_logged = false;
  KeyFate fate = KeyFate::kUnknown;
  KeyMoment sent;
  KeyMoment answered;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_EXPIRY_KEY_STEP_H_
