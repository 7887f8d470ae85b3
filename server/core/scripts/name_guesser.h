// Guesses what a script needs next: fields of a large hash, members of a large sorted set, or keys
// that it has not declared.
#ifndef FLOTILLA_SERVER_CORE_SCRIPTS_NAME_GUESSER_H_
#define FLOTILLA_SERVER_CORE_SCRIPTS_NAME_GUESSER_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "kv/commands/redis_call.h"
#include "kv/redis/reply.h"

namespace flotilla::server::scripts {

// A script usually goes through its arguments or the reply of a command, pops elements, or counts.
class NameGuesser {
 public:
  // The words stay valid while the script or the command runs.
  void OnScript(std::span<const std::string> arguments);
  void OnCommand(std::span<const std::string> words) { command_ = words; }
  void OnScriptCommand(const kv::redis::Words& words);
  void OnReply(const kv::redis::Reply& reply);

  // Returns up to `count` names, or more if the running command has them.
  std::vector<std::string> Guess(std::string_view name, size_t count) const;
  // Whether the name contains a recent reply of this script, or an item of one.
  bool IsFromReply(std::string_view name) const;

  // Returns up to `most` keys that are built like the missed ones, from the items that follow
  // theirs. It guesses more while that proves useful, so the waste stays in proportion to what the
  // script uses. `read` runs a command that only reads.
  using Read = absl::FunctionRef<kv::redis::Reply(const kv::redis::Words&)>;
  std::vector<std::string> GuessKeys(std::span<const kv::redis::KeyToCopy> missed, size_t most,
                                     Read read);
  // The script has used a guessed key.
  void OnKeyHit() { keys_.credit += 4; }
  // Holds until the next script.
  void StopGuessingKeys() { keys_.misses_to_guess = SIZE_MAX; }

  size_t memory() const { return last_array_.size() + keys_.long_array.size(); }

 private:
  // An item that is part of a key, and the items that follow it.
  struct Sequence {
    std::string_view item;
    std::vector<std::string> next;
  };
  // What is known about the loops of the running script.
  struct KeyLoops {
    size_t misses = 0;
    size_t misses_to_guess = 0;
    size_t credit = 0;
    std::string long_array;
    kv::redis::Words pop;  // the last command that has popped
    std::string popped;
    bool is_popping = false;
  };

  Sequence FindSequence(std::string_view key, size_t count, Read read) const;

  std::span<const std::string> arguments_;
  std::span<const std::string> command_;
  std::string last_array_;
  std::string recent_replies_;
  KeyLoops keys_;
};

}  // namespace flotilla::server::scripts

#endif  // FLOTILLA_SERVER_CORE_SCRIPTS_NAME_GUESSER_H_
