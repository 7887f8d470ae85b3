#include "tests/simulation/store/callers/nested_commands.h"

#include <string_view>
#include <utility>

#include "tests/simulation/store/model/resp_text.h"

namespace flotilla::simulation::store {

void AppendAsArguments(std::span<const Words> commands, Words& arguments) {
  for (const Words& words : commands) {
    arguments.push_back(std::to_string(words.size()));
    arguments.insert(arguments.end(), words.begin(), words.end());
  }
}

uint64_t BatchOfScript(NodeIndex node, const std::set<std::string>& declared) {
  std::set<sharding::Slot> slots;
  for (const std::string& key : declared) slots.insert(sharding::SlotOf(key));
  uint64_t batch = slots.size() > 1 ? 0 : (uint64_t{node} + 1) << 16;
  for (const sharding::Slot slot : slots) batch = Random(batch + slot.value).Next();
  return batch;
}

Step RunCommands(std::vector<Words> commands, std::optional<RedisClient::Replies> replies,
                 RedisDialect dialect) {
  return [commands = std::move(commands), replies = std::move(replies), dialect](StepRun& run) {
    run.Expect(!replies.has_value() || replies->size() == commands.size());
    for (size_t i = 0; i < commands.size() && run.is_possible(); ++i) {
      // A reply for which the node has no memory is replaced by an error.
      const bool is_seen = replies.has_value() && EndingOfReply((*replies)[i]) == Ending::kServed;
      RunRedisCommand(run, commands[i], is_seen ? std::string_view((*replies)[i]) : "", dialect);
    }
  };
}

NestedCommands::NestedCommands(const std::vector<Words>& commands) {
  for (const Words& words : commands) {
    const Words keys = KeysOfCommand(words);
    parts_.push_back({.commands = {words}, .named = {keys.begin(), keys.end()}});
  }
}

NestedCommands::NestedCommands(const std::vector<Words>& commands, bool may_hide_keys,
                               Random& random)
    : has_script_(true) {
  const uint64_t surely_wrapped = random.Below(commands.size());
  for (size_t i = 0; i < commands.size(); ++i) {
    const bool is_script = i == surely_wrapped || random.Chance(1, 2);
    if (!is_script || parts_.empty() || !parts_.back().is_script || random.Chance(1, 3))
      parts_.push_back({.commands = {}, .is_script = is_script});
    parts_.back().commands.push_back(commands[i]);
    for (const std::string& key : KeysOfCommand(commands[i])) {
      if (!is_script || !may_hide_keys || random.Chance(1, 2)) parts_.back().named.insert(key);
    }
  }
}

std::vector<Words> NestedCommands::ToSend() const {
  std::vector<Words> sent;
  for (const Part& part : parts_) {
    Words& words = sent.emplace_back(part.commands[0]);
    if (!part.is_script) continue;
    words = {"eval", kRunCommands, std::to_string(part.named.size())};
    words.insert(words.end(), part.named.begin(), part.named.end());
    AppendAsArguments(part.commands, words);
  }
  return sent;
}

std::set<std::string> NestedCommands::NamedKeys() const {
  std::set<std::string> keys;
  for (const Part& part : parts_) keys.insert(part.named.begin(), part.named.end());
  return keys;
}

void NestedCommands::DeclareUses(Request& request) const {
  for (const Part& part : parts_) {
    for (const Words& words : part.commands) request.Uses(words);
    if (!part.is_script) continue;
    for (const std::string& key : part.named) request.Uses(Request::kReadsAndWrites, key);
  }
}

Step NestedCommands::Run(const std::optional<RedisClient::Replies>& replies, bool resp3) const {
  if (replies.has_value() && replies->size() != parts_.size())
    return [](StepRun& run) { run.Expect(false); };
  std::vector<Step> steps;
  for (size_t i = 0; i < parts_.size(); ++i) {
    std::optional<RedisClient::Replies> own;
    if (replies.has_value() && EndingOfReply((*replies)[i]) == Ending::kServed)
      own = parts_[i].is_script ? RespItems((*replies)[i]) : RedisClient::Replies{(*replies)[i]};
    steps.push_back(RunCommands(parts_[i].commands, own, {resp3, parts_[i].is_script}));
  }
  return [steps = std::move(steps)](StepRun& run) {
    for (const Step& step : steps) step(run);
  };
}

}  // namespace flotilla::simulation::store
