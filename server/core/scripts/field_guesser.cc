#include "server/core/scripts/field_guesser.h"

#include <algorithm>
#include <cstdint>
#include <optional>

#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/decimal.h"
#include "base/limit.h"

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

// A guess may be wrong, so the lines of the reply will do for its items.
std::vector<std::string> ItemsAfter(std::string_view name, absl::string_view reply, size_t count) {
  const std::string item = kv::redis::Bulk(name);
  const size_t found = reply.find(item);
  if (found == absl::string_view::npos) return {};
  std::vector<std::string> names;
  for (const absl::string_view line : absl::StrSplit(reply.substr(found + item.size()), "\r\n")) {
    if (names.size() == count) break;
    if (!line.empty() && line[0] != '$' && line.size() <= kGuessedNameBytes)
      names.emplace_back(line);
  }
  return names;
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

void FieldGuesser::OnScript(std::span<const std::string> arguments) {
  arguments_ = arguments;
  recent_replies_.clear();
}

// The short replies in the body of a loop must not replace the one that it goes through.
void FieldGuesser::OnReply(const kv::redis::Reply& reply) {
  FLOTILLA_LIMIT(size_t, kKeptReplyBytes, 256 << 10, 16);
  const bool has_ten_items = reply.starts_with('*') && reply[1] != '-' && reply[2] != '\r';
  if (has_ten_items) last_array_.assign(reply, 0, kKeptReplyBytes);
  FLOTILLA_LIMIT(size_t, kRecentReplyBytes, 1024, 16);
  if (recent_replies_.size() > 2 * kRecentReplyBytes) recent_replies_.erase(0, kRecentReplyBytes);
  // These two are far more often flags than parts of a name.
  if (reply != ":0\r\n" && reply != ":1\r\n") recent_replies_.append(reply, 0, kRecentReplyBytes);
}

bool FieldGuesser::IsFromReply(std::string_view name) const {
  for (absl::string_view line : absl::StrSplit(recent_replies_, "\r\n")) {
    absl::ConsumePrefix(&line, ":");
    if (!line.empty() && name.find(line.data(), 0, line.size()) != std::string_view::npos)
      return true;
  }
  return false;
}

std::vector<std::string> FieldGuesser::Guess(std::string_view name, size_t count) const {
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

}  // namespace flotilla::server::scripts
