// The model of the commands on sets, and of those that other types have in the same form.
#include <algorithm>
#include <cmath>
#include <map>
#include <set>

#include "tests/simulation/store/model/command_model.h"

namespace flotilla::simulation::store {

namespace {

Elements MembersFrom(const Words& words, size_t first) {
  Elements members;
  for (size_t i = first; i < words.size(); ++i) members.emplace_back(words[i], "");
  return members;
}

// Where the store is free to choose, the model follows it as far as the choice is valid.
Elements Chosen(const Elements& all, const Words& names, bool may_repeat = false) {
  std::map<std::string_view, std::string_view> left(all.begin(), all.end());
  Elements chosen;
  for (const std::string& name : names) {
    if (!left.contains(name)) continue;
    chosen.emplace_back(name, left[name]);
    if (!may_repeat) left.erase(name);
  }
  return chosen;
}

Elements InOrderOf(const Words& names, const Elements& all) {
  const Elements ordered = Chosen(all, names);
  return ordered.size() == all.size() ? ordered : all;
}

std::string SetReply(const Asked& asked, const Elements& members) {
  return RespNames(InOrderOf(RespTexts(asked.seen), members), asked.is_resp3() ? '~' : '*');
}

int64_t AddMembers(const Asked& asked, const std::string& key, const Elements& members) {
  std::map<std::string, std::string> all(asked.Fields(key).begin(), asked.Fields(key).end());
  all.insert(members.begin(), members.end());
  const int64_t added = std::ssize(all) - std::ssize(asked.Fields(key));
  if (added > 0) asked.Store(key, kv::ValueType::kSet, {all.begin(), all.end()});
  return added;
}

int64_t RemoveMembers(const Asked& asked, const Elements& members) {
  Elements left = Without(asked.Fields(), members);
  const int64_t removed = std::ssize(asked.Fields()) - std::ssize(left);
  if (removed > 0) asked.Store(asked.key(), asked.Find()->fields.type, std::move(left));
  return removed;
}

std::string OnAddMembers(const Asked& asked) {
  return Int(AddMembers(asked, asked.key(), MembersFrom(asked.words, 2)));
}

std::string OnRemoveMembers(const Asked& asked) {
  return Int(RemoveMembers(asked, MembersFrom(asked.words, 2)));
}

std::string OnSize(const Asked& asked) { return Int(std::ssize(asked.Fields())); }

std::string OnMembers(const Asked& asked) { return SetReply(asked, asked.Fields()); }

std::string OnIsMember(const Asked& asked) {
  std::vector<std::string> flags;
  for (size_t i = 2; i < asked.words.size(); ++i)
    flags.push_back(Flag(asked.FieldOf(asked.words[i]).has_value()));
  return asked.name() == "sismember" ? flags[0] : RespArray(flags);
}

std::string OnMoveMember(const Asked& asked) {
  const std::string& target = asked.words[2];
  if (asked.Find() == nullptr) return Int(0);
  if (asked.FindsOtherThan(kv::ValueType::kSet, target)) return kRespWrongType;
  const bool is_member = asked.FieldOf(asked.words[3]).has_value();
  if (is_member && target != asked.key()) {
    RemoveMembers(asked, MembersFrom(asked.words, 3));
    AddMembers(asked, target, MembersFrom(asked.words, 3));
  }
  return Flag(is_member);
}

std::string OnPopMembers(const Asked& asked) {
  const bool has_count = asked.words.size() == 3;
  Elements popped = Limited(asked.Fields(), 0, has_count ? asked.Number(2) : 1);
  const bool is_seen = !asked.seen.empty();
  for (const Words& names :
       is_seen ? std::vector<Words>{RespTexts(asked.seen)} : asked.run.LoggedChoices(asked.key())) {
    if (names.size() != popped.size()) continue;
    const Elements chosen = Chosen(asked.Fields(), names);
    if (chosen.size() != popped.size() || !asked.run.Choose(true, !is_seen)) continue;
    popped = chosen;
    break;
  }
  RemoveMembers(asked, popped);
  if (has_count) return SetReply(asked, popped);
  return popped.empty() ? asked.Nil() : RespBulk(popped[0].first);
}

std::string OnRandomMembers(const Asked& asked) {
  const bool has_count = asked.words.size() > 2;
  if (asked.Find() == nullptr) return has_count ? RespNames({}) : asked.Nil();
  const int64_t count = has_count ? asked.Number(2) : 1;
  const size_t step = asked.words.size() == 4 && !asked.is_resp3() ? 2 : 1;
  Elements chosen = Chosen(asked.Fields(), RespTexts(asked.seen, step), count < 0);
  chosen.resize(count < 0 ? -count : std::min(count, std::ssize(asked.Fields())),
                {"no member", ""});
  return has_count ? asked.Listing(chosen) : RespBulk(chosen[0].first);
}

// The callers give a count above the size of any collection, and perhaps a prefix as the pattern.
std::string OnScanMembers(const Asked& asked) {
  std::string_view prefix = asked.Has("match") ? std::string_view(asked.words.back()) : "*";
  prefix.remove_suffix(1);
  Elements members = asked.Fields();
  std::erase_if(members, [prefix](const auto& one) { return !one.first.starts_with(prefix); });
  const bool has_scores = asked.name() == "zscan";
  if (const std::vector<std::string> halves = RespItems(asked.seen); halves.size() == 2)
    members = InOrderOf(RespTexts(halves[1], has_scores ? 2 : 1), members);
  std::vector<std::string> items;
  for (const auto& [member, score] : members) {
    items.push_back(RespBulk(member));
    if (has_scores) items.push_back(RespBulk(score));
  }
  return RespArray({RespBulk("0"), RespArray(items)});
}

double Aggregate(const Asked& asked, const std::vector<double>& scores) {
  if (asked.Has("min")) return std::ranges::min(scores);
  if (asked.Has("max")) return std::ranges::max(scores);
  double sum = 0;
  for (const double score : scores) sum = std::isnan(sum + score) ? 0 : sum + score;
  return sum;
}

// Unions, intersections and differences. Those of sorted sets also take sets.
std::string OnCombine(const Asked& asked) {
  using enum kv::ValueType;
  const kv::ValueType type = asked.name().starts_with('z') ? kSortedSet : kSet;
  Words keys = KeysOfCommand(asked.words);
  if (asked.NameHas("store")) keys.erase(keys.begin());
  const size_t weights = asked.PlaceOf("weights");
  std::map<std::string, std::vector<double>> found;
  for (size_t i = 0; i < keys.size(); ++i) {
    if (asked.FindsOtherThan(kSet, keys[i]) && asked.FindsOtherThan(type, keys[i]))
      return kRespWrongType;
    const double weight = weights == 0 ? 1 : ScoreOf(asked.words[weights + 1 + i]);
    for (const auto& [member, score] : asked.Fields(keys[i])) {
      found[member].push_back(weight * (score.empty() ? 1 : ScoreOf(score)));
      if (i > 0 && asked.NameHas("diff")) found.erase(member);
    }
  }
  Elements result;
  for (const auto& [member, scores] : found) {
    if (asked.NameHas("inter") && scores.size() < keys.size()) continue;
    result.emplace_back(member, type == kSet ? "" : TextOfScore(Aggregate(asked, scores)));
  }
  if (asked.NameHas("store")) return asked.Replace(asked.key(), type, result);
  if (const int64_t limit = asked.NumberAfter("limit", 0); limit > 0)
    result = Limited(result, 0, limit);
  if (asked.NameHas("card")) return Int(std::ssize(result));
  ModelFields::Sort(type, result);
  return type == kSet ? SetReply(asked, result) : asked.Listing(result);
}

}  // namespace

std::vector<ModelCommand> SetModels() {
  using enum Effect;
  using enum KeyWords;
  using enum kv::ValueType;
  return {
      {{"sadd"}, OnAddMembers, kWrites, kSet},
      {{"hdel"}, OnRemoveMembers, kRemoves, kHash},
      {{"srem"}, OnRemoveMembers, kRemoves, kSet},
      {{"zrem"}, OnRemoveMembers, kRemoves, kSortedSet},
      {{"xdel"}, OnRemoveMembers, kRemoves, kStream},
      {{"hlen"}, OnSize, kReads, kHash},
      {{"llen"}, OnSize, kReads, kList},
      {{"scard"}, OnSize, kReads, kSet},
      {{"zcard"}, OnSize, kReads, kSortedSet},
      {{"xlen"}, OnSize, kReads, kStream},
      {{"smembers"}, OnMembers, kReads, kSet},
      {{"sismember", "smismember"}, OnIsMember, kReads, kSet},
      {{"smove"}, OnMoveMember, kWrites, kSet, kFirstTwo},
      {{"spop"}, OnPopMembers, kRemoves, kSet},
      {{"hrandfield"}, OnRandomMembers, kReads, kHash},
      {{"srandmember"}, OnRandomMembers, kReads, kSet},
      {{"zrandmember"}, OnRandomMembers, kReads, kSortedSet},
      {{"sscan"}, OnScanMembers, kReads, kSet},
      {{"zscan"}, OnScanMembers, kReads, kSortedSet},
      {{"sunion", "sinter", "sdiff"}, OnCombine, kReads, {}, kAll},
      {{"sunionstore", "sinterstore", "sdiffstore"}, OnCombine, kStores, {}, kAll},
      {{"zunion", "zinter", "zdiff", "zintercard", "sintercard"}, OnCombine, kReads, {}, kCounted},
      {{"zunionstore", "zinterstore", "zdiffstore"}, OnCombine, kStores, {}, kFirstAndCounted},
  };
}

}  // namespace flotilla::simulation::store
