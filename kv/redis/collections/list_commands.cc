// Lists. A blocking command runs here as it does in MULTI: it never waits.
#include <algorithm>
#include <utility>

#include "base/decimal.h"
#include "kv/redis/arguments.h"
#include "kv/redis/collections/collection.h"
#include "kv/redis/collections/pop_arguments.h"
#include "kv/redis/collections/ranks.h"
#include "kv/redis/commands.h"

namespace flotilla::kv::redis {

namespace {

Collection ListAt(const Request& request, size_t word = 1) {
  return {request.store, request.words[word], ValueType::kList};
}

uint64_t MagnitudeOf(int64_t number) {
  const auto bits = static_cast<uint64_t>(number);
  return number < 0 ? 0 - bits : bits;
}

// A negative index counts from the end.
std::optional<uint64_t> RankOfIndex(int64_t index, const Collection& list) {
  const uint64_t rank = static_cast<uint64_t>(index) + (index < 0 ? list.size() : 0);
  return rank < list.size() ? std::optional(rank) : std::nullopt;
}

// Returns nullopt if the array would be too long.
std::optional<Reply> ArrayOfList(const Collection& list, uint64_t from, Direction direction,
                                 uint64_t count, size_t bytes_max) {
  Reply reply = ArrayHead(count);
  if (count == 0) return reply;
  list.Walk(from, direction, [&](std::string_view element) {
    reply += Bulk(element);
    return --count > 0 && reply.size() <= bytes_max;
  });
  if (count > 0 || reply.size() > bytes_max) return std::nullopt;
  return reply;
}

std::string TakeFromList(Collection& list, bool is_left) {
  const uint64_t rank = is_left ? 0 : list.size() - 1;
  std::string element = list.At(rank);
  list.Erase(rank);
  return element;
}

// With a count, the reply is an array.
Reply PopFromList(Collection& list, bool is_left, std::optional<uint64_t> wanted) {
  std::optional<Reply> reply;
  if (wanted.has_value()) {
    const uint64_t count = std::min(*wanted, list.size());
    reply =
        ArrayOfList(list, is_left ? 0 : list.size() - 1,
                    is_left ? Direction::kForward : Direction::kBackward, count, kPoppedBytesMax);
    if (!reply.has_value()) return kPopTooLarge;
    list.Erase(is_left ? 0 : list.size() - count, count);
  } else {
    reply = Bulk(TakeFromList(list, is_left));
  }
  list.Save();
  return *std::move(reply);
}

Reply PopFromFirstList(const Request& request, std::span<const std::string> keys, bool is_left,
                       std::optional<uint64_t> count) {
  for (const std::string& key : keys) {
    Collection list(request.store, key, ValueType::kList);
    if (list.has_wrong_type()) return kWrongType;
    if (list.empty()) continue;
    const Reply popped = PopFromList(list, is_left, count);
    return IsError(popped) ? popped : ArrayHead(2) + Bulk(key) + popped;
  }
  return NullArray(request.resp3);
}

Reply ListPush(const Request& request) {
  Collection list = ListAt(request);
  if (list.has_wrong_type()) return kWrongType;
  if (list.empty() && request.name().ends_with('x')) return Count(0);
  std::vector<std::string_view> elements(request.words.begin() + 2, request.words.end());
  const bool is_left = request.name().starts_with('l');
  if (is_left) std::ranges::reverse(elements);
  list.Insert(is_left ? 0 : list.size(), elements);
  list.Save();
  return Count(list.size());
}

Reply ListPop(const Request& request) {
  if (request.words.size() > 3) return WrongArity(request.name());
  std::optional<uint64_t> count;
  if (request.words.size() == 3) {
    const int64_t number = ParseDecimal(request.words[2]).value_or(-1);
    if (number < 0) return kNotPositive;
    count = number;
  }
  Collection list = ListAt(request);
  if (list.has_wrong_type()) return kWrongType;
  if (list.empty()) return count.has_value() ? NullArray(request.resp3) : Null(request.resp3);
  return PopFromList(list, request.name() == "lpop", count);
}

Reply ListBlockingPop(const Request& request) {
  if (const std::optional<Reply> error = CheckTimeout(request.words.back())) return *error;
  const auto keys = std::span(request.words).subspan(1, request.words.size() - 2);
  return PopFromFirstList(request, keys, request.name() == "blpop", std::nullopt);
}

Reply ListMultiPop(const Request& request) {
  MultiPop pop;
  if (const std::optional<Reply> error = ParseMultiPop(request.words, "left", "right", pop))
    return *error;
  return PopFromFirstList(request, pop.keys, !pop.from_back, pop.count);
}

Reply ListMove(const Request& request) {
  const Words& words = request.words;
  const bool has_directions = request.name().ends_with("move");
  const bool from_left = has_directions && Is(words[3], "left");
  const bool to_left = !has_directions || Is(words[4], "left");
  if (has_directions && !from_left && !Is(words[3], "right")) return kSyntaxError;
  if (!to_left && !Is(words[4], "right")) return kSyntaxError;
  if (request.name().starts_with('b')) {
    if (const std::optional<Reply> error = CheckTimeout(words.back())) return *error;
  }
  Collection source = ListAt(request);
  if (source.has_wrong_type()) return kWrongType;
  if (source.empty()) return Null(request.resp3);
  std::optional<Collection> other;
  Collection& target = words[1] == words[2] ? source : other.emplace(ListAt(request, 2));
  if (target.has_wrong_type()) return kWrongType;
  const std::string element = TakeFromList(source, from_left);
  target.Insert(to_left ? 0 : target.size(), element);
  source.Save();
  if (other.has_value()) other->Save();
  return Bulk(element);
}

Reply ListLength(const Request& request) {
  const Collection list = ListAt(request);
  return list.has_wrong_type() ? kWrongType : Count(list.size());
}

Reply ListIndex(const Request& request) {
  const Collection list = ListAt(request);
  if (list.has_wrong_type()) return kWrongType;
  if (list.empty()) return Null(request.resp3);
  const std::optional<int64_t> index = ParseDecimal(request.words[2]);
  if (!index.has_value()) return kNotAnInteger;
  const std::optional<uint64_t> rank = RankOfIndex(*index, list);
  return rank.has_value() ? Bulk(list.At(*rank)) : Null(request.resp3);
}

Reply ListSet(const Request& request) {
  Collection list = ListAt(request);
  if (list.has_wrong_type()) return kWrongType;
  if (list.empty()) return Error("ERR no such key");
  const std::optional<int64_t> index = ParseDecimal(request.words[2]);
  if (!index.has_value()) return kNotAnInteger;
  const std::optional<uint64_t> rank = RankOfIndex(*index, list);
  if (!rank.has_value()) return Error("ERR index out of range");
  list.Erase(*rank);
  list.Insert(*rank, request.words[3]);
  list.Save();
  return kOk;
}

Reply ListRangeOrTrim(const Request& request) {
  const std::optional<int64_t> start = ParseDecimal(request.words[2]);
  const std::optional<int64_t> stop = ParseDecimal(request.words[3]);
  if (!start.has_value() || !stop.has_value()) return kNotAnInteger;
  Collection list = ListAt(request);
  if (list.has_wrong_type()) return kWrongType;
  const Ranks ranks = RanksBetween(*start, *stop, list.size());
  if (request.name() == "lrange")
    return ArrayOfList(list, ranks.first, Direction::kForward, ranks.count, kReplyBytesMax)
        .value_or(kReplyTooLarge);
  if (ranks.count > 0) list.Erase(0, ranks.first);
  list.Erase(ranks.count, list.size() - ranks.count);
  list.Save();
  return kOk;
}

Reply ListInsert(const Request& request) {
  const bool is_after = Is(request.words[2], "after");
  if (!is_after && !Is(request.words[2], "before")) return kSyntaxError;
  Collection list = ListAt(request);
  if (list.has_wrong_type()) return kWrongType;
  if (list.empty()) return Count(0);
  std::optional<uint64_t> pivot;
  list.Search(request.words[3], Direction::kForward, list.size(), [&pivot](uint64_t rank) {
    pivot = rank;
    return false;
  });
  if (!pivot.has_value()) return Integer(-1);
  list.Insert(*pivot + (is_after ? 1 : 0), request.words[4]);
  list.Save();
  return Count(list.size());
}

Reply ListRemove(const Request& request) {
  // Each run of adjacent elements takes a descent, while the shard's other commands wait.
  constexpr size_t kRunsMax = 100'000;
  const std::optional<int64_t> count = ParseDecimal(request.words[2]);
  if (!count.has_value()) return kNotAnInteger;
  Collection list = ListAt(request);
  if (list.has_wrong_type()) return kWrongType;
  std::vector<Ranks> runs;
  uint64_t removed = 0;
  const Direction direction = *count < 0 ? Direction::kBackward : Direction::kForward;
  list.Search(request.words[3], direction, list.size(), [&](uint64_t rank) {
    if (runs.empty() ||
        (rank + 1 != runs.back().first && rank != runs.back().first + runs.back().count))
      runs.push_back({rank, 0});
    runs.back() = {std::min(runs.back().first, rank), runs.back().count + 1};
    return ++removed != MagnitudeOf(*count) && runs.size() <= kRunsMax;
  });
  if (runs.size() > kRunsMax)
    return Error("ERR the element is in more than 100000 places; remove fewer at a time");
  // The highest ranks go first, so that the others stay valid.
  if (direction == Direction::kForward) std::ranges::reverse(runs);
  for (const Ranks& run : runs) list.Erase(run.first, run.count);
  list.Save();
  return Count(removed);
}

struct PositionOptions {
  int64_t rank = 1;
  std::optional<uint64_t> count;  // 0: all matches
  uint64_t limit = UINT64_MAX;

  // Returns the error, if there is one.
  std::optional<Reply> Parse(std::string_view name, std::optional<int64_t> number) {
    if (Is(name, "rank")) {
      if (!number.has_value()) return kNotAnInteger;
      if (number == 0) {
        return Error(
            "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or "
            "use negative to start from the end of the list");
      }
      rank = *number;
    } else if (Is(name, "count")) {
      if (number.value_or(-1) < 0) return Error("ERR COUNT can't be negative");
      count = *number;
    } else if (Is(name, "maxlen")) {
      if (number.value_or(-1) < 0) return Error("ERR MAXLEN can't be negative");
      limit = number == 0 ? UINT64_MAX : *number;
    } else {
      return kSyntaxError;
    }
    return std::nullopt;
  }
};

Reply ListPosition(const Request& request) {
  const Words& words = request.words;
  PositionOptions options;
  for (size_t i = 3; i < words.size(); i += 2) {
    if (i + 1 == words.size()) return kSyntaxError;
    if (const std::optional<Reply> error = options.Parse(words[i], ParseDecimal(words[i + 1])))
      return *error;
  }
  const Collection list = ListAt(request);
  if (list.has_wrong_type()) return kWrongType;
  Reply ranks;
  uint64_t matches = 0;
  uint64_t listed = 0;
  const Direction direction = options.rank < 0 ? Direction::kBackward : Direction::kForward;
  list.Search(words[2], direction, options.limit, [&](uint64_t rank) {
    if (++matches < MagnitudeOf(options.rank)) return true;
    ranks += Count(rank);
    return ++listed != options.count.value_or(1) && ranks.size() <= kReplyBytesMax;
  });
  if (ranks.size() > kReplyBytesMax) return kReplyTooLarge;
  if (options.count.has_value()) return ArrayHead(listed) + ranks;
  return listed == 0 ? Null(request.resp3) : ranks;
}

// A move adds no element, so a full disk admits it (kv/redis/rewritten_bytes.h).
constexpr Command kListCommands[] = {
    {"lpush", -3, ListPush, kGrows | kBlind | kEnqueues},
    {"rpush", -3, ListPush, kGrows | kBlind | kEnqueues},
    {"lpushx", -3, ListPush, kGrows | kBlind | kEnqueues},
    {"rpushx", -3, ListPush, kGrows | kBlind | kEnqueues},
    {"lpop", -2, ListPop, kWrites},
    {"rpop", -2, ListPop, kWrites},
    {"blpop", -3, ListBlockingPop, kWrites | kBlocks, Keys::kAllButLast},
    {"brpop", -3, ListBlockingPop, kWrites | kBlocks, Keys::kAllButLast},
    {"lmpop", -4, ListMultiPop, kWrites, Keys::kCounted},
    {"blmpop", -5, ListMultiPop, kWrites | kBlocks, Keys::kCountedAfterTimeout},
    {"lmove", 5, ListMove, kMoves | kEnqueues, Keys::kFirstTwo},
    {"blmove", 6, ListMove, kMoves | kEnqueues | kBlocks, Keys::kFirstTwo},
    {"rpoplpush", 3, ListMove, kMoves | kEnqueues, Keys::kFirstTwo},
    {"brpoplpush", 4, ListMove, kMoves | kEnqueues | kBlocks, Keys::kFirstTwo},
    {"llen", 2, ListLength},
    {"lindex", 3, ListIndex},
    {"lset", 4, ListSet, kGrows | kBlind},
    {"lrange", 4, ListRangeOrTrim, kWalks},
    {"ltrim", 4, ListRangeOrTrim, kWrites | kBlind},
    {"linsert", 5, ListInsert, kGrows | kBlind | kEnqueues | kWalks},
    {"lrem", 4, ListRemove, kWrites | kBlind | kWalks},
    {"lpos", -3, ListPosition, kWalks},
};

}  // namespace

std::span<const Command> ListCommands() { return kListCommands; }

}  // namespace flotilla::kv::redis
