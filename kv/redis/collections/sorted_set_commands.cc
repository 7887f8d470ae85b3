// Sorted sets.
#include <cmath>

#include "base/decimal.h"
#include "kv/redis/collections/command_steps.h"
#include "kv/redis/collections/members.h"
#include "kv/redis/collections/pop_arguments.h"
#include "kv/redis/collections/random_members.h"
#include "kv/redis/collections/rebuild.h"
#include "kv/redis/collections/set_algebra.h"
#include "kv/redis/collections/sorted_set_ranges.h"

namespace flotilla::kv::redis {

namespace {

struct AddOptions {
  bool only_new = false;
  bool only_existing = false;
  bool only_greater = false;
  bool only_less = false;
  bool counts_updates = false;
  bool increments = false;
  size_t first_score = 2;
  std::vector<double> scores;

  bool* FlagOf(std::string_view word) {
    if (Is(word, "nx")) return &only_new;
    if (Is(word, "xx")) return &only_existing;
    if (Is(word, "gt")) return &only_greater;
    if (Is(word, "lt")) return &only_less;
    if (Is(word, "ch")) return &counts_updates;
    return Is(word, "incr") ? &increments : nullptr;
  }

  std::optional<Reply> Parse(const Words& words) {
    increments = words[0] == "zincrby";
    for (; first_score < words.size(); ++first_score) {
      bool* const flag = FlagOf(words[first_score]);
      if (flag == nullptr) break;
      *flag = true;
    }
    const size_t rest = words.size() - first_score;
    if (rest == 0 || rest % 2 == 1) return kSyntaxError;
    if (only_new && only_existing)
      return Error("ERR XX and NX options at the same time are not compatible");
    if (int{only_new} + int{only_greater} + int{only_less} > 1)
      return Error("ERR GT, LT, and/or NX options at the same time are not compatible");
    if (increments && rest > 2)
      return Error("ERR INCR option supports a single increment-element pair");
    for (size_t i = first_score; i < words.size(); i += 2) {
      const std::optional<double> score = ParseScore(words[i]);
      if (!score.has_value()) return Error("ERR value is not a valid float");
      scores.push_back(*score);
    }
    return std::nullopt;
  }
};

void EraseScoredElement(Store& store, Collection& set, std::string_view element) {
  const std::optional<uint64_t> rank = set.RankOf(element);
  if (!rank.has_value()) return store.NoteDamage();
  set.Erase(*rank);
}

Reply SortedSetAdd(const Request& request) {
  AddOptions options;
  if (std::optional<Reply> error = options.Parse(request.words)) return *error;
  Collection set(request.store, request.key(), ValueType::kSortedSet);
  if (set.has_wrong_type()) return kWrongType;
  const uint64_t size_before = set.size();
  uint64_t changes = 0;
  std::optional<double> accepted;
  for (size_t i = 0; i < options.scores.size(); ++i) {
    const std::string& member = request.words[options.first_score + 2 * i + 1];
    double score = options.scores[i];
    const std::optional<std::string> old = set.FindMember(member);
    if (old.has_value() ? options.only_new : options.only_existing) continue;
    if (old.has_value()) {
      const double old_score = ScoreOf(*old);
      if (options.increments) score += old_score;
      if (std::isnan(score)) return Error("ERR resulting score is not a number (NaN)");
      if (options.only_greater && score <= old_score) continue;
      if (options.only_less && score >= old_score) continue;
    }
    accepted = score;
    const std::string element = ScoredElement(score, member);
    if (element == old) continue;
    if (old.has_value()) EraseScoredElement(request.store, set, *old);
    set.Insert(set.LowerBound(element), element);
    ++changes;
  }
  if (changes > 0) set.Save();
  if (!options.increments)
    return Count(options.counts_updates ? changes : set.size() - size_before);
  return accepted.has_value() ? Double(*accepted, request.resp3) : Null(request.resp3);
}

Reply SortedSetRemove(const Request& request, Collection& set) {
  const uint64_t size_before = set.size();
  for (size_t i = 2; i < request.words.size(); ++i) {
    if (const std::optional<std::string> element = set.FindMember(request.words[i]))
      EraseScoredElement(request.store, set, *element);
  }
  if (set.size() < size_before) set.Save();
  return Count(size_before - set.size());
}

Reply SortedSetScores(const Request& request, Collection& set) {
  Reply reply = request.name() == "zmscore" ? ArrayHead(request.words.size() - 2) : "";
  for (size_t i = 2; i < request.words.size(); ++i) {
    const std::optional<std::string> element = set.FindMember(request.words[i]);
    reply += element.has_value() ? Double(ScoreOf(*element), request.resp3) : Null(request.resp3);
    if (reply.size() > kReplyBytesMax) return kReplyTooLarge;
  }
  return reply;
}

Reply SortedSetRank(const Request& request, Collection& set) {
  const std::optional<std::string> element = set.FindMember(request.words[2]);
  if (!element.has_value()) return Null(request.resp3);
  const uint64_t rank = set.LowerBound(*element);
  return Count(request.name() == "zrank" ? rank : set.size() - 1 - rank);
}

// Pops into `listing` from the first of the keys that exists. Returns what `reply` makes of that
// key, or nullopt if there is none.
std::optional<Reply> PopScored(Store& store, const MultiPop& pop, PairListing& listing,
                               absl::FunctionRef<Reply(const std::string& key)> reply) {
  for (const std::string& key : pop.keys) {
    Collection set(store, key, ValueType::kSortedSet);
    if (set.has_wrong_type()) return kWrongType;
    if (set.empty() || pop.count == 0) continue;
    const Direction direction = BackwardIf(pop.from_back);
    const Ranks ranks = LimitRanks({0, set.size()}, direction, 0, pop.count);
    WalkRanks(set, ranks, direction,
              [&](std::string_view element) { return listing.AddElement(element); });
    if (ranks.count > 1 && listing.items().size() > kPoppedBytesMax) return kPopTooLarge;
    set.Erase(ranks.first, ranks.count);
    set.Save();
    return reply(key);
  }
  return std::nullopt;
}

Reply SortedSetPop(const Request& request) {
  if (request.words.size() > 3) return kSyntaxError;
  const bool has_count = request.words.size() == 3;
  const int64_t count = has_count ? ParseDecimal(request.words[2]).value_or(-1) : 1;
  if (count < 0) return kNotPositive;
  const MultiPop pop{std::span(&request.key(), 1), request.name() == "zpopmax",
                     static_cast<uint64_t>(count)};
  const bool nests = has_count && request.resp3;
  PairListing listing(nests ? PairListing::Shape::kNested : PairListing::Shape::kFlat,
                      request.resp3);
  const auto reply = [&](const std::string& /*key*/) { return listing.Finish(); };
  return PopScored(request.store, pop, listing, reply).value_or(ArrayHead(0));
}

Reply SortedSetBlockingPop(const Request& request) {
  const Words& words = request.words;
  if (std::optional<Reply> error = CheckTimeout(words.back())) return *error;
  const MultiPop pop{std::span(words).subspan(1, words.size() - 2), request.name() == "bzpopmax"};
  PairListing listing(PairListing::Shape::kFlat, request.resp3);
  const auto reply = [&](const std::string& key) {
    return ArrayHead(3) + Bulk(key) + listing.items();
  };
  return PopScored(request.store, pop, listing, reply).value_or(NullArray(request.resp3));
}

Reply SortedSetMultiPop(const Request& request) {
  MultiPop pop;
  if (std::optional<Reply> error = ParseMultiPop(request.words, "min", "max", pop)) return *error;
  PairListing listing(PairListing::Shape::kNested, request.resp3);
  const auto reply = [&](const std::string& key) {
    return ArrayHead(2) + Bulk(key) + listing.Finish();
  };
  return PopScored(request.store, pop, listing, reply).value_or(NullArray(request.resp3));
}

Reply SortedSetScan(const Collection& set, const ScanOptions& options, const ScanFilter& filter) {
  // The scores are strings in both protocols.
  PairListing listing(PairListing::Shape::kFlat, /*resp3=*/false);
  bool fits = true;
  const auto add = [&](std::string_view element) {
    if (fits && filter.Matches(MemberOf(ValueType::kSortedSet, element)))
      fits = listing.AddElement(element);
  };
  const uint64_t next = set.ScanMembers(options.cursor, options.count, add);
  return fits ? ArrayHead(2) + Bulk(std::to_string(next)) + listing.Finish() : kReplyTooLarge;
}

template <auto kRun>
constexpr auto kOnSortedSet = OnCollection<ValueType::kSortedSet, kRun>;

constexpr Command kSortedSetCommands[] = {
    {"zadd", -4, SortedSetAdd, kGrows | kEnqueues},
    {"zincrby", 4, SortedSetAdd, kGrows},
    {"zrem", -3, kOnSortedSet<SortedSetRemove>, kWrites | kBlind},
    {"zcard", 2, kOnSortedSet<CountElements>},
    {"zscore", 3, kOnSortedSet<SortedSetScores>},
    {"zmscore", -3, kOnSortedSet<SortedSetScores>, kWalks},
    {"zrank", 3, kOnSortedSet<SortedSetRank>},
    {"zrevrank", 3, kOnSortedSet<SortedSetRank>},
    {"zcount", 4, CountSortedRange},
    {"zlexcount", 4, CountSortedRange, kWalks},
    {"zrange", -4, ListSortedRange, kWalks},
    {"zrevrange", -4, ListSortedRange, kWalks},
    {"zrangebyscore", -4, ListSortedRange, kWalks},
    {"zrevrangebyscore", -4, ListSortedRange, kWalks},
    {"zrangebylex", -4, ListSortedRange, kWalks},
    {"zrevrangebylex", -4, ListSortedRange, kWalks},
    {"zrangestore", -5, ListSortedRange, kGrows | kWalks, Keys::kStoreOne},
    {"zremrangebyrank", 4, RemoveSortedRange, kWrites},
    {"zremrangebyscore", 4, RemoveSortedRange, kWrites},
    {"zremrangebylex", 4, RemoveSortedRange, kWrites},
    {"zpopmin", -2, SortedSetPop, kWrites},
    {"zpopmax", -2, SortedSetPop, kWrites},
    {"zmpop", -4, SortedSetMultiPop, kWrites, Keys::kCounted},
    {"bzpopmin", -3, SortedSetBlockingPop, kWrites | kBlocks, Keys::kAllButLast},
    {"bzpopmax", -3, SortedSetBlockingPop, kWrites | kBlocks, Keys::kAllButLast},
    {"bzmpop", -5, SortedSetMultiPop, kWrites | kBlocks, Keys::kCountedAfterTimeout},
    {"zrandmember", -2, DrawMembers, kWalks},
    {"zscan", -3, OnScannedCollection<ValueType::kSortedSet, SortedSetScan>, kWalks},
    {"zunion", -3, CombineSets, kWalks, Keys::kCounted},
    {"zinter", -3, CombineSets, kWalks, Keys::kCounted},
    {"zdiff", -3, CombineSets, kWalks, Keys::kCounted},
    {"zintercard", -3, CombineSets, kWalks, Keys::kCounted},
    {"zunionstore", -4, CombineSets, kGrows | kWalks, Keys::kStoreCounted},
    {"zinterstore", -4, CombineSets, kGrows | kWalks, Keys::kStoreCounted},
    {"zdiffstore", -4, CombineSets, kGrows | kWalks, Keys::kStoreCounted},
};

}  // namespace

std::span<const Command> SortedSetCommands() { return kSortedSetCommands; }

void RebuildSortedSet(Store& store, const Item& item, const std::string& key, EmitCommand emit) {
  RebuildInBatches(store, item, {"zadd", key}, emit, [](std::string_view element, Words& words) {
    words.push_back(FormatDouble(ScoreOf(element)));
    words.emplace_back(MemberOf(ValueType::kSortedSet, element));
  });
}

}  // namespace flotilla::kv::redis
