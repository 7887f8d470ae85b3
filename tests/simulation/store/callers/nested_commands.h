// Redis commands inside a script, and scripts inside MULTI.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_NESTED_COMMANDS_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_NESTED_COMMANDS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "tests/simulation/store/callers/request.h"

namespace flotilla::simulation::store {

// Each command in the arguments follows the number of its words.
inline constexpr char kRunCommands[] = R"(
  local replies, at = {}, 1
  while ARGV[at] do
    replies[#replies + 1] = redis.pcall(unpack(ARGV, at + 1, at + ARGV[at]))
    at = at + 1 + ARGV[at]
  end
  return replies)";
void AppendAsArguments(std::span<const Words> commands, Words& arguments);

// Scripts share a commit if they declare the same slots. Across slots, the number is AddAtomic's.
uint64_t BatchOfScript(NodeIndex node, const std::set<std::string>& declared);

// The commands of a MULTI, of which some runs are wrapped in scripts.
class NestedCommands {
 public:
  // The commands are sent as they are.
  explicit NestedCommands(const std::vector<Words>& commands);
  // Wraps at least one command. Unless `may_hide_keys`, the scripts declare all their keys.
  NestedCommands(const std::vector<Words>& commands, bool may_hide_keys, Random& random);

  bool has_script() const { return has_script_; }
  std::vector<Words> ToSend() const;
  // The keys that the node sees without running a script.
  std::set<std::string> NamedKeys() const;
  void DeclareUses(Request& request) const;
  // `replies` are those of EXEC, and are missing if the caller has none.
  Step Run(const std::optional<RedisClient::Replies>& replies, bool resp3) const;

 private:
  struct Part {
    std::vector<Words> commands;
    bool is_script = false;
    std::set<std::string> named{};
  };

  std::vector<Part> parts_;
  bool has_script_ = false;
};

// `replies` are missing if the caller has none.
Step RunCommands(std::vector<Words> commands, std::optional<RedisClient::Replies> replies,
                 RedisDialect dialect);

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_NESTED_COMMANDS_H_
