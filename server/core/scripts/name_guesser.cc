#include "server/core/scripts/name_guesser.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/decimal.h"
#include "base/limit.h"
#include "kv/redis/arguments.h"

namespace flotilla::server::scripts {

namespace {

// A longer word is probably a value.
FLOTILLA_LIMIT(size_t, kGuessedNameBytes, 256, 1);

std::vector<std::string> WordsAfter(std::string_view name, std::span<const std::string> words,
                                    size_t count, size_t step) {
  size_t next = 0;
  while (next < words.size() && words[next] != name) next += step;
  std::vector<std::string> names;
  for (next += step; next < words.size() && names.size() < count; next += step) {
    if (words[next].size() <= kGuessedNameBytes) names.push_back(words[next]);
  }
  return names;
}

// A guess may be wrong, so the lines of a reply will do for its items.
void VisitItems(absl::string_view reply, absl::FunctionRef<bool(std::string_view)> visit) {
  for (absl::string_view line : absl::StrSplit(reply, '\n')) {
    absl::ConsumeSuffix(&line, "\r");
    if (line.empty() || line[0] == '$' || line[0] == '*' || line.size() > kGuessedNameBytes)
      continue;
    if (!visit({line.data(), line.size()})) return;
  }
}

std::vector<std::string> FirstItems(absl::string_view reply, size_t count) {
  std::vector<std::string> items;
  VisitItems(reply, [&](std::string_view item) {
    items.emplace_back(item);
    return items.size() < count;
  });
  return items;
}

std::vector<std::string> ItemsAfter(std::string_view name, absl::string_view reply, size_t count) {
  const std::string item = kv::redis::Bulk(name);
  const size_t found = reply.find(item);
  if (found == absl::string_view::npos) return {};
  return FirstItems(reply.substr(found + item.size()), count);
}

// Returns a command that shows what `count` further pops would take, or none for other commands.
kv::redis::Words PreviewOfPops(const kv::redis::Words& pop, size_t count) {
  const std::string& name = pop[0];
  const bool moves = name == "lmove";
  const bool takes_first =
      name == "lpop" || name == "zpopmin" || (moves && kv::redis::Is(pop[3], "left"));
  if (!takes_first && !moves && name != "rpop" && name != "rpoplpush" && name != "zpopmax")
    return {};
  return {name[0] == 'z' ? "zrange" : "lrange", pop[1],
          takes_first ? "0" : absl::StrCat("-", count),
          takes_first ? absl::StrCat(count - 1) : "-1"};
}

// Returns the last run of digits.
std::string_view NumberIn(std::string_view key) {
  key = key.substr(0, key.find_last_of("0123456789") + 1);
  return key.substr(key.find_last_not_of("0123456789") + 1);
}

std::vector<std::string> NumbersAfter(std::string_view name, size_t count) {
  size_t start = name.find_last_not_of("0123456789") + 1;
  while (start + 1 < name.size() && name[start] == '0') ++start;
  const std::optional<int64_t> number = ParseDecimal(name.substr(start));
  std::vector<std::string> names;
  for (uint64_t i = 1; number.has_value() && i <= count; ++i)
    names.push_back(std::string(name.substr(0, start)) + std::to_string(*number + i));
  return names;
}

}  // namespace

void NameGuesser::OnScript(std::span<const std::string> arguments) {
  arguments_ = arguments;
  recent_replies_.clear();
  FLOTILLA_LIMIT(size_t, kMissesToGuessKeys, 8, 1);
  keys_ = {.misses_to_guess = kMissesToGuessKeys};
}

void NameGuesser::OnScriptCommand(const kv::redis::Words& words) {
  keys_.is_popping = !PreviewOfPops(words, 1).empty();
  if (keys_.is_popping) keys_.pop = words;
}

// The short replies in the body of a loop must not replace the one that it goes through.
void NameGuesser::OnReply(const kv::redis::Reply& reply) {
  FLOTILLA_LIMIT(size_t, kKeptReplyBytes, 256 << 10, 16);
  const bool has_ten_items = reply.starts_with('*') && reply[1] != '-' && reply[2] != '\r';
  if (has_ten_items) last_array_.assign(reply, 0, kKeptReplyBytes);
  if (has_ten_items && reply.size() >= keys_.long_array.size() / 2) keys_.long_array = reply;
  if (std::exchange(keys_.is_popping, false)) {
    const std::vector<std::string> items = FirstItems(reply, 1);
    keys_.popped = items.empty() ? "" : items[0];
  }
  FLOTILLA_LIMIT(size_t, kRecentReplyBytes, 1024, 16);
  if (recent_replies_.size() > 2 * kRecentReplyBytes) recent_replies_.erase(0, kRecentReplyBytes);
  // These two are far more often flags than parts of a name.
  if (reply != ":0\r\n" && reply != ":1\r\n") recent_replies_.append(reply, 0, kRecentReplyBytes);
}

bool NameGuesser::IsFromReply(std::string_view name) const {
  for (absl::string_view line : absl::StrSplit(recent_replies_, "\r\n")) {
    absl::ConsumePrefix(&line, ":");
    if (!line.empty() && name.find(line.data(), 0, line.size()) != std::string_view::npos)
      return true;
  }
  return false;
}

std::vector<std::string> NameGuesser::Guess(std::string_view name, size_t count) const {
  FLOTILLA_LIMIT(size_t, kFieldsOfCommand, 2048, 1);
  if (name.size() > kGuessedNameBytes) return {};
  const std::string& command = command_[0];
  const size_t step = command == "hset" || command == "hmset" || command == "hincrby" ? 2 : 1;
  std::vector<std::string> names = WordsAfter(name, command_.subspan(2), kFieldsOfCommand, step);
  if (count == 0) return names;
  if (names.empty()) names = WordsAfter(name, arguments_, count, 1);
  if (names.empty()) names = ItemsAfter(name, last_array_, count);
  if (names.empty()) names = NumbersAfter(name, count);
  return names;
}

// A short item may be part of a key by chance, or be its common prefix. So the item counts that
// ends last in the key, and of those the longest.
NameGuesser::Sequence NameGuesser::FindSequence(std::string_view key, size_t count,
                                                Read read) const {
  enum class Source : uint8_t { kNone, kPops, kReply, kArguments };
  Source source = Source::kNone;
  std::string_view best;
  const auto consider = [&](std::string_view item, Source from) {
    const size_t at = item.empty() ? std::string_view::npos : key.rfind(item);
    if (at == std::string_view::npos) return;
    if (source != Source::kNone && std::pair(at + item.size(), item.size()) <=
                                       std::pair(key.rfind(best) + best.size(), best.size()))
      return;
    source = from;
    best = item;
  };
  consider(keys_.popped, Source::kPops);
  VisitItems(keys_.long_array, [&](std::string_view item) {
    consider(item, Source::kReply);
    return true;
  });
  // A few arguments are settings, and not what a loop goes through.
  FLOTILLA_LIMIT(size_t, kFewArguments, 16, 1);
  if (arguments_.size() > kFewArguments) {
    for (const std::string& argument : arguments_) consider(argument, Source::kArguments);
  }
  if (source == Source::kPops)
    return {best, FirstItems(read(PreviewOfPops(keys_.pop, count)), count)};
  if (source == Source::kReply) return {best, ItemsAfter(best, keys_.long_array, count)};
  if (source == Source::kArguments) return {best, WordsAfter(best, arguments_, count, 1)};
  return {NumberIn(key), NumbersAfter(NumberIn(key), count)};
}

std::vector<std::string> NameGuesser::GuessKeys(std::span<const kv::redis::KeyToCopy> missed,
                                                size_t most, Read read) {
  FLOTILLA_LIMIT(size_t, kKeysAhead, 8192, 2);
  FLOTILLA_LIMIT(size_t, kKeysToTry, 8, 1);
  if (++keys_.misses < keys_.misses_to_guess) return {};
  if (keys_.credit == 0) {
    // The search for the item takes time, so the attempts get rarer while they fail.
    keys_.misses_to_guess = keys_.misses + keys_.misses / 2;
    keys_.credit = kKeysToTry;
  }
  // A loop may miss several kinds of keys in turn, which share the credit.
  const size_t allowed = std::min<size_t>({(keys_.credit + 1) / 2, kKeysAhead, most});
  const auto [item, next] = FindSequence(missed[0].key, 1 + (allowed - 1) / missed.size(), read);
  std::vector<std::string> keys;
  for (const kv::redis::KeyToCopy& one : missed) {
    const size_t at = one.key.rfind(item);
    if (at == std::string::npos) continue;
    for (const std::string& other : next)
      keys.push_back(std::string(one.key).replace(at, item.size(), other));
  }
  keys_.credit -= keys.empty() ? keys_.credit : std::min(keys_.credit, keys.size());
  return keys;
}

}  // namespace flotilla::server::scripts
