// The model of the commands that only sorted sets have.
#include <algorithm>
#include <cmath>
#include <map>

#include "absl/strings/ascii.h"
#include "tests/simulation/store/model/command_model.h"

namespace flotilla::simulation::store {

namespace {

void RemoveScored(const Asked& asked, const std::string& key, const Elements& removed) {
  if (!removed.empty())
    asked.Store(key, kv::ValueType::kSortedSet, Without(asked.Fields(key), removed));
}

std::string OnAddScored(const Asked& asked) {
  const Words& words = asked.words;
  const bool increments = asked.name() == "zincrby" || asked.Has("incr");
  const bool only_new = asked.Has("nx");
  const bool only_old = asked.Has("xx");
  const bool only_greater = asked.Has("gt");
  const bool only_less = asked.Has("lt");
  std::map<std::string, std::string> scores(asked.Fields().begin(), asked.Fields().end());
  std::string last_score = asked.Nil();
  int64_t changed = 0;
  size_t at = 2;
  while (absl::ascii_isalpha(static_cast<uint8_t>(words[at][0]))) ++at;
  for (; at < words.size(); at += 2) {
    const std::string& member = words[at + 1];
    double score = ScoreOf(words[at]);
    if (scores.contains(member) ? only_new : only_old) continue;
    if (scores.contains(member)) {
      const double old = ScoreOf(scores[member]);
      if (increments) score += old;
      if (std::isnan(score)) return kRespError;
      if ((only_greater && score <= old) || (only_less && score >= old)) continue;
    }
    const std::string text = TextOfScore(score);
    if (std::exchange(scores[member], text) != text) ++changed;
    last_score = asked.Score(text);
  }
  const int64_t added = std::ssize(scores) - std::ssize(asked.Fields());
  if (changed > 0)
    asked.Store(asked.key(), kv::ValueType::kSortedSet, {scores.begin(), scores.end()});
  if (increments) return last_score;
  return Int(asked.Has("ch") ? changed : added);
}

std::string OnScores(const Asked& asked) {
  std::vector<std::string> scores;
  for (size_t i = 2; i < asked.words.size(); ++i) {
    const std::optional<std::string> score = asked.FieldOf(asked.words[i]);
    scores.push_back(score.has_value() ? asked.Score(*score) : asked.Nil());
  }
  return asked.name() == "zscore" ? scores[0] : RespArray(scores);
}

std::string OnRank(const Asked& asked) {
  const Elements& all = asked.Fields();
  const auto found = std::ranges::find(all, asked.words[2], &Elements::value_type::first);
  if (found == all.end()) return asked.Nil();
  return Int(asked.name() == "zrank" ? found - all.begin() : all.end() - found - 1);
}

bool IsWithinBound(const Elements::value_type& element, const std::string& bound, bool is_upper,
                   bool is_by_name) {
  if (bound == "-" || bound == "+") return is_upper == (bound == "+");
  const bool is_open = bound.starts_with('(');
  const std::partial_ordering order =
      is_by_name ? element.first <=> bound.substr(1)
                 : ScoreOf(element.second) <=> ScoreOf(bound.substr(is_open ? 1 : 0));
  return std::is_eq(order) ? !is_open : is_upper == std::is_lt(order);
}

// The callers give names as bounds only if all scores are equal.
std::string OnScoredRange(const Asked& asked) {
  const size_t at = asked.name() == "zrangestore" ? 2 : 1;
  const std::string& key = asked.words[at];
  if (asked.FindsOtherThan(kv::ValueType::kSortedSet, key)) return kRespWrongType;
  const bool descends = asked.NameHas("zrev") || asked.Has("rev");
  const bool is_by_name = asked.NameHas("lex") || asked.Has("bylex");
  Elements range = asked.Fields(key);
  if (descends) std::ranges::reverse(range);
  if (is_by_name || asked.NameHas("byscore") || asked.Has("byscore") || asked.NameHas("count")) {
    std::erase_if(range, [&](const auto& element) {
      return !IsWithinBound(element, asked.words[at + 1], descends, is_by_name) ||
             !IsWithinBound(element, asked.words[at + 2], !descends, is_by_name);
    });
  } else {
    range = Between(range, asked.Number(at + 1), asked.Number(at + 2));
  }
  if (const size_t limit = asked.PlaceOf("limit"))
    range = Limited(range, asked.Number(limit + 1), asked.Number(limit + 2));
  if (asked.NameHas("store")) return asked.Replace(asked.key(), kv::ValueType::kSortedSet, range);
  if (asked.NameHas("zrem")) RemoveScored(asked, key, range);
  return asked.NameHas("zrem") || asked.NameHas("count") ? Int(std::ssize(range))
                                                         : asked.Listing(range);
}

Elements PopScored(const Asked& asked, const std::string& key, int64_t count) {
  Elements popped = asked.Fields(key);
  if (asked.NameHas("max") || asked.Has("max")) std::ranges::reverse(popped);
  popped = Limited(popped, 0, count);
  RemoveScored(asked, key, popped);
  return popped;
}

std::string OnPopScored(const Asked& asked) {
  const bool has_count = asked.words.size() == 3;
  const Elements popped = PopScored(asked, asked.key(), has_count ? asked.Number(2) : 1);
  if (has_count || popped.empty()) return asked.Listing(popped);
  return RespArray({RespBulk(popped[0].first), asked.Score(popped[0].second)});
}

std::string OnPopFromAnySortedSet(const Asked& asked) {
  for (const std::string& key : KeysOfCommand(asked.words)) {
    if (asked.FindsOtherThan(kv::ValueType::kSortedSet, key)) return kRespWrongType;
    std::vector<std::string> pairs;
    for (const auto& [member, score] : PopScored(asked, key, asked.NumberAfter("count", 1))) {
      if (!asked.NameHas("mpop"))
        return RespArray({RespBulk(key), RespBulk(member), asked.Score(score)});
      pairs.push_back(RespArray({RespBulk(member), asked.Score(score)}));
    }
    if (!pairs.empty()) return RespArray({RespBulk(key), RespArray(pairs)});
  }
  return asked.NilArray();
}

}  // namespace

std::vector<ModelCommand> SortedSetModels() {
  using enum Effect;
  using enum KeyWords;
  using enum kv::ValueType;
  return {
      {{"zadd", "zincrby"}, OnAddScored, kWrites, kSortedSet},
      {{"zscore", "zmscore"}, OnScores, kReads, kSortedSet},
      {{"zrank", "zrevrank"}, OnRank, kReads, kSortedSet},
      {{"zrange", "zrangebyscore", "zrangebylex", "zcount", "zlexcount"}, OnScoredRange},
      {{"zrevrange", "zrevrangebyscore", "zrevrangebylex"}, OnScoredRange},
      {{"zremrangebyrank", "zremrangebyscore", "zremrangebylex"}, OnScoredRange, kRemoves},
      {{"zrangestore"}, OnScoredRange, kStores, {}, kFirstTwo},
      {{"zpopmin", "zpopmax"}, OnPopScored, kRemoves, kSortedSet},
      {{"bzpopmin", "bzpopmax"}, OnPopFromAnySortedSet, kRemoves, {}, kAllButLast},
      {{"zmpop"}, OnPopFromAnySortedSet, kRemoves, {}, kCounted},
      {{"bzmpop"}, OnPopFromAnySortedSet, kRemoves, {}, kCountedAfterTimeout},
  };
}

}  // namespace flotilla::simulation::store
