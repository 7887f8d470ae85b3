#include "server/core/redis/blocking_command.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "base/decimal.h"

namespace flotilla::server::redis {

namespace {

// Returns the last value of an option of XREAD.
std::optional<int64_t> StreamOption(const Words& words, std::string_view name) {
  std::optional<int64_t> value;
  for (size_t i = 1; i + 1 < words.size() && !Is(words[i], "streams"); i += 2) {
    if (Is(words[i], name)) value = ParseDecimal(words[i + 1]);
  }
  return value;
}

// Returns the strings and the floating-point numbers in a reply, at any depth.
Words StringsIn(std::string_view reply) {
  Words strings;
  while (!reply.empty()) {
    const std::string_view line = reply.substr(0, reply.find('\r'));
    reply.remove_prefix(line.size() + 2);
    if (line.starts_with(',')) strings.emplace_back(line.substr(1));
    if (!line.starts_with('$')) continue;
    strings.emplace_back(reply.substr(0, LengthIn(line)));
    reply.remove_prefix(strings.back().size() + 2);
  }
  return strings;
}

}  // namespace

bool BlockingCommand::MayBlock(const kv::redis::Command& command, const Words& words) {
  if (!command.Has(kv::redis::kBlocks) || command.KeysIn(words).is_malformed) return false;
  if (command.name == "xread" && !StreamOption(words, "block").has_value()) return false;
  kv::redis::EmptyStore store;
  return !IsError(command.run({words, store, /*resp3=*/false}));
}

BlockingCommand::BlockingCommand(Words words)
    : words_(std::move(words)),
      definition_(*kv::redis::FindCommand(words_[0])),
      indexes_(definition_.KeysIn(words_)) {}

kv::ValueType BlockingCommand::type() const {
  if (words_[0] == "xread") return kv::ValueType::kStream;
  return words_[0].starts_with("bz") ? kv::ValueType::kSortedSet : kv::ValueType::kList;
}

std::span<const std::string> BlockingCommand::keys() const {
  return std::span(words_).subspan(indexes_.first, IsMove() ? 1 : indexes_.end - indexes_.first);
}

std::optional<Duration> BlockingCommand::timeout() const {
  using Seconds = std::chrono::duration<long double>;
  const Seconds time =
      type() == kv::ValueType::kStream
          ? Seconds(StreamOption(words_, "block").value_or(0)) / 1000
          : Seconds(kv::redis::ParseFloat(CountsKeys() ? words_[1] : words_.back()).value_or(0));
  // A longer one could overflow the clock.
  if (time.count() <= 0 || time > std::chrono::years(50)) return std::nullopt;
  return std::chrono::ceil<Duration>(time);
}

Words BlockingCommand::ReadOf(size_t key) const {
  if (type() != kv::ValueType::kStream) return LengthCommand(type(), keys()[key]);
  const std::string& id = words_[indexes_.end + key];
  if (id == "$") return {"LASTID", keys()[key]};
  const int64_t count = StreamOption(words_, "count").value_or(0);
  return {"xread", "count", std::to_string(count), "streams", keys()[key], id};
}

std::optional<Reply> BlockingCommand::TakeEntries(const std::vector<Reply>& replies, bool resp3) {
  Reply streams;
  size_t count = 0;
  for (size_t i = 0; i < replies.size(); ++i) {
    const Reply& reply = replies[i];
    if (IsError(reply)) return reply;
    if (std::string& id = words_[indexes_.end + i]; id == "$") {
      id = StringsIn(reply).at(0);
    } else if (!IsNil(reply)) {
      streams.append(reply, reply.find('\n') + 1);
      ++count;
    }
  }
  if (count == 0) return std::nullopt;
  return (resp3 ? MapHead(count, resp3) : ArrayHead(count)) + streams;
}

Words BlockingCommand::PopFrom(size_t key) const {
  if (IsMove()) return words_;
  Words pop = CountsKeys() ? Words{words_[0], words_[1], "1"} : Words{words_[0]};
  pop.push_back(keys()[key]);
  for (const std::string& word : std::span(words_).subspan(indexes_.end)) pop.push_back(word);
  return pop;
}

std::optional<Words> BlockingCommand::PushBack(std::string_view reply) const {
  if (IsMove() || IsError(reply) || IsNil(reply)) return std::nullopt;
  // The key comes first. Reversing the rest also puts each score before its member.
  Words push = StringsIn(reply);
  std::reverse(push.begin() + 1, push.end());
  if (type() == kv::ValueType::kSortedSet) {
    // A member that was added again meanwhile keeps its newer score.
    push.insert(push.begin() + 1, "nx");
    push.insert(push.begin(), "zadd");
  } else {
    const bool is_left = CountsKeys() ? Is(words_[indexes_.end], "left") : words_[0] == "blpop";
    push.insert(push.begin(), is_left ? "lpush" : "rpush");
  }
  return push;
}

Words LengthCommand(kv::ValueType type, const std::string& key) {
  return {type == kv::ValueType::kList ? "llen" : "zcard", key};
}

size_t LengthIn(std::string_view reply) {
  return ParseDecimal(reply.substr(1, reply.find('\r') - 1)).value_or(0);
}

bool IsNil(std::string_view reply) {
  return reply == "*-1\r\n" || reply == "$-1\r\n" || reply == "_\r\n";
}

}  // namespace flotilla::server::redis
