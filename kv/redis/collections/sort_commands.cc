// SORT and SORT_RO, without the patterns that refer to other keys.
#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/decimal.h"
#include "kv/redis/collections/command_steps.h"
#include "kv/redis/collections/members.h"

namespace flotilla::kv::redis {

namespace {

struct SortOptions {
  bool descends = false;
  bool by_bytes = false;
  bool keeps_order = false;
  uint64_t offset = 0;
  uint64_t count = UINT64_MAX;
  const std::string* destination = nullptr;
};

std::optional<Reply> ParseSortOptions(const Words& words, SortOptions& options) {
  for (size_t i = 2; i < words.size(); ++i) {
    const std::string& word = words[i];
    const bool has_argument = i + 1 < words.size();
    if (Is(word, "asc") || Is(word, "desc")) {
      options.descends = Is(word, "desc");
    } else if (Is(word, "alpha")) {
      options.by_bytes = true;
    } else if (Is(word, "limit") && i + 2 < words.size()) {
      const std::optional<int64_t> offset = ParseDecimal(words[++i]);
      const std::optional<int64_t> count = ParseDecimal(words[++i]);
      if (!offset.has_value() || !count.has_value()) return kNotAnInteger;
      options.offset = std::max<int64_t>(*offset, 0);
      options.count = static_cast<uint64_t>(*count);
    } else if (Is(word, "store") && has_argument && words[0] == "sort") {
      options.destination = &words[++i];
    } else if (Is(word, "by") && has_argument) {
      if (words[++i].find('*') != std::string::npos)
        return Error("ERR BY option of SORT denied in Cluster mode.");
      options.keeps_order = true;
    } else if (Is(word, "get") && has_argument) {
      return Error("ERR GET option of SORT denied in Cluster mode.");
    } else {
      return kSyntaxError;
    }
  }
  return std::nullopt;
}

// Sorts the members and applies the limit. Returns false if one of them should be a number, and is
// not.
bool SortMembers(const SortOptions& options, std::vector<std::string>& members) {
  std::vector<std::pair<double, std::string>> sorted;
  for (std::string& member : std::exchange(members, {})) {
    errno = 0;
    const std::optional<double> number = options.by_bytes ? 0 : ParseLenientScore(member.c_str());
    if (!number.has_value() || errno == ERANGE) return false;
    sorted.emplace_back(*number, std::move(member));
  }
  std::ranges::sort(sorted);
  if (options.descends) std::ranges::reverse(sorted);
  for (size_t i = options.offset; i < sorted.size() && members.size() < options.count; ++i)
    members.push_back(std::move(sorted[i].second));
  return true;
}

Reply SortCollection(const Request& request) {
  SortOptions options;
  if (std::optional<Reply> error = ParseSortOptions(request.words, options)) return *error;
  std::optional<Item> item = request.store.Find(request.key());
  const ValueType type = item.has_value() ? item->type() : ValueType::kList;
  if (!IsTreeType(type) || type == ValueType::kStream) return kWrongType;
  const Collection source(request.store, request.key(), type, std::move(item));
  // A set has no order to keep.
  if (type == ValueType::kSet && std::exchange(options.keeps_order, false)) options.by_bytes = true;

  const Direction direction = BackwardIf(options.descends);
  Ranks ranks{0, source.size()};
  if (options.keeps_order) ranks = LimitRanks(ranks, direction, options.offset, options.count);
  WorkLimit work;
  std::vector<std::string> members;
  WalkRanks(source, ranks, direction, [&](std::string_view element) {
    return work.Admit(members.emplace_back(MemberOf(type, element)).size());
  });
  if (work.is_exceeded()) return WorkLimit::kError;
  if (!options.keeps_order && !SortMembers(options, members))
    return Error("ERR One or more scores can't be converted into double");

  if (options.destination != nullptr)
    return StoreElements(request.store, *options.destination, ValueType::kList, members);
  Reply reply = ArrayHead(members.size());
  for (const std::string& member : members) {
    reply += Bulk(member);
    if (reply.size() > kReplyBytesMax) return kReplyTooLarge;
  }
  return reply;
}

constexpr Command kSortCommands[] = {
    {"sort", -2, SortCollection, kGrows | kWalks, Keys::kSort},
    {"sort_ro", -2, SortCollection, kWalks},
};

}  // namespace

std::span<const Command> SortCommands() { return kSortCommands; }

}  // namespace flotilla::kv::redis
