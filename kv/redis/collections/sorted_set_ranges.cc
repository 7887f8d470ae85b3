#include "kv/redis/collections/sorted_set_ranges.h"

#include "base/coding.h"
#include "base/decimal.h"
#include "kv/redis/collections/command_steps.h"
#include "kv/redis/collections/members.h"

namespace flotilla::kv::redis {

namespace {

enum class RangeBy : uint8_t { kRank, kScore, kMember };

RangeBy RangeOfCommand(std::string_view name) {
  if (name.ends_with("byscore") || name == "zcount") return RangeBy::kScore;
  return name.ends_with("bylex") || name == "zlexcount" ? RangeBy::kMember : RangeBy::kRank;
}

std::optional<double> ScoreOfBound(const std::string& bound) {
  return ParseLenientScore(bound.c_str() + (bound.starts_with('(') ? 1 : 0));
}

std::optional<Reply> CheckBound(RangeBy by, const std::string& bound) {
  if (by == RangeBy::kRank && !ParseDecimal(bound).has_value()) return kNotAnInteger;
  if (by == RangeBy::kScore && !ScoreOfBound(bound).has_value())
    return Error("ERR min or max is not a float");
  if (by == RangeBy::kMember && bound != "-" && bound != "+" && !bound.starts_with('(') &&
      !bound.starts_with('['))
    return Error("ERR min or max not valid string range item");
  return std::nullopt;
}

// Returns the number of elements before a bound.
uint64_t RankOfBound(const Tree& set, RangeBy by, const std::string& bound, bool is_upper) {
  const bool is_after_equals = bound.starts_with('(') != is_upper;
  if (by == RangeBy::kScore) {
    std::string prefix;
    PutOrdered64(prefix, ScoreOrder(*ScoreOfBound(bound)) + (is_after_equals ? 1 : 0));
    return set.LowerBound(prefix);
  }
  // A search by rank also works if the scores differ but the members ascend, as it does in Redis.
  uint64_t low = bound == "+" ? set.size() : 0;
  uint64_t high = bound == "-" ? 0 : set.size();
  while (low < high) {
    const uint64_t middle = low + (high - low) / 2;
    const int order =
        MemberOf(ValueType::kSortedSet, set.At(middle)).compare(std::string_view(bound).substr(1));
    if (order < 0 || (order == 0 && is_after_equals)) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

struct RangeOptions {
  RangeBy by;
  bool is_reversed = false;
  bool with_scores = false;
  int64_t offset = 0;
  int64_t count = -1;
};

// Finds the range whose bounds follow the key at `key_at`, and passes it to `run`.
Reply OnSortedRange(const Request& request, size_t key_at, const RangeOptions& options,
                    absl::FunctionRef<Reply(Collection& set, Ranks ranks)> run) {
  const std::string& from = request.words[key_at + 1];
  const std::string& to = request.words[key_at + 2];
  if (std::optional<Reply> error = CheckBound(options.by, from)) return *error;
  if (std::optional<Reply> error = CheckBound(options.by, to)) return *error;
  Collection set(request.store, request.words[key_at], ValueType::kSortedSet);
  if (set.has_wrong_type()) return kWrongType;
  const bool is_reversed = options.is_reversed;
  if (options.by == RangeBy::kRank) {
    const Ranks ranks = RanksBetween(*ParseDecimal(from), *ParseDecimal(to), set.size());
    return run(set, LimitRanks({0, set.size()}, BackwardIf(is_reversed), ranks.first, ranks.count));
  }
  const uint64_t first = RankOfBound(set, options.by, is_reversed ? to : from, /*is_upper=*/false);
  const uint64_t end = RankOfBound(set, options.by, is_reversed ? from : to, /*is_upper=*/true);
  // A negative offset skips everything, and a negative count keeps everything.
  return run(
      set, LimitRanks(RanksUpTo(first, end), BackwardIf(is_reversed),
                      static_cast<uint64_t>(options.offset), static_cast<uint64_t>(options.count)));
}

std::optional<Reply> ParseRangeOptions(const Words& words, bool stores, RangeOptions& options) {
  const bool is_general = stores || words[0] == "zrange";
  for (size_t i = stores ? 5 : 4; i < words.size(); ++i) {
    const std::string& word = words[i];
    if (Is(word, "limit") && i + 2 < words.size()) {
      for (int64_t* number : {&options.offset, &options.count}) {
        const std::optional<int64_t> parsed = ParseDecimal(words[++i]);
        if (!parsed.has_value()) return kNotAnInteger;
        *number = *parsed;
      }
    } else if (Is(word, "withscores") && !stores) {
      options.with_scores = true;
    } else if (Is(word, "rev") && is_general && !options.is_reversed) {
      options.is_reversed = true;
    } else if ((Is(word, "byscore") || Is(word, "bylex")) && is_general &&
               options.by == RangeBy::kRank) {
      options.by = Is(word, "bylex") ? RangeBy::kMember : RangeBy::kScore;
    } else {
      return kSyntaxError;
    }
  }
  if (options.by == RangeBy::kRank && options.count != -1) {
    return Error(
        "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX");
  }
  if (options.by == RangeBy::kMember && options.with_scores)
    return Error("ERR syntax error, WITHSCORES not supported in combination with BYLEX");
  return std::nullopt;
}

Reply StoreSortedRange(const Request& request, const Tree& set, Ranks ranks) {
  WorkLimit work;
  std::vector<std::string> elements;
  WalkRanks(set, ranks, Direction::kForward, [&](std::string_view element) {
    return work.Admit(elements.emplace_back(element).size());
  });
  if (work.is_exceeded()) return WorkLimit::kError;
  return StoreElements(request.store, request.key(), ValueType::kSortedSet, elements);
}

}  // namespace

Reply ListSortedRange(const Request& request) {
  const bool stores = request.name() == "zrangestore";
  RangeOptions options{RangeOfCommand(request.name()), request.name().starts_with("zrev")};
  if (std::optional<Reply> error = ParseRangeOptions(request.words, stores, options)) return *error;
  return OnSortedRange(request, stores ? 2 : 1, options, [&](Collection& set, Ranks ranks) {
    if (stores) return StoreSortedRange(request, set, ranks);
    PairListing listing(options.with_scores, request.resp3);
    WalkRanks(set, ranks, BackwardIf(options.is_reversed),
              [&](std::string_view element) { return listing.AddElement(element); });
    return listing.Finish();
  });
}

Reply CountSortedRange(const Request& request) {
  return OnSortedRange(request, 1, {RangeOfCommand(request.name())},
                       [](Collection& /*set*/, Ranks ranks) { return Count(ranks.count); });
}

Reply RemoveSortedRange(const Request& request) {
  const RangeOptions options{RangeOfCommand(request.name())};
  return OnSortedRange(request, 1, options, [](Collection& set, Ranks ranks) {
    if (ranks.count > 0) {
      set.Erase(ranks.first, ranks.count);
      set.Save();
    }
    return Count(ranks.count);
  });
}

}  // namespace flotilla::kv::redis
