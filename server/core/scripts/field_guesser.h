// Guesses which fields of a large hash, or members of a large sorted set, a script needs next.
#ifndef FLOTILLA_SERVER_CORE_SCRIPTS_FIELD_GUESSER_H_
#define FLOTILLA_SERVER_CORE_SCRIPTS_FIELD_GUESSER_H_

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "kv/redis/reply.h"

namespace flotilla::server::scripts {

// A script usually goes through its arguments or the reply of a command, or it counts.
class FieldGuesser {
 public:
  // The words stay valid while the script or the command runs.
  void OnScript(std::span<const std::string> arguments);
  void OnCommand(std::span<const std::string> words) { command_ = words; }
  void OnReply(const kv::redis::Reply& reply);

  // Returns up to `count` names, or more if the running command has them.
  std::vector<std::string> Guess(std::string_view name, size_t count) const;
  // Whether the name contains a recent reply of this script, or an item of one.
  bool IsFromReply(std::string_view name) const;

 private:
  std::span<const std::string> arguments_;
  std::span<const std::string> command_;
  std::string last_array_;
  std::string recent_replies_;
};

}  // namespace flotilla::server::scripts

#endif  // FLOTILLA_SERVER_CORE_SCRIPTS_FIELD_GUESSER_H_
