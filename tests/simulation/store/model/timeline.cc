#include "tests/simulation/store/model/timeline.h"

#include <algorithm>
#include <charconv>
#include <chrono>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/check.h"

namespace flotilla::simulation::store {

void ModelFields::Sort(kv::ValueType type, List& list) {
  if (type == kv::ValueType::kSet) std::ranges::sort(list);
  if (type != kv::ValueType::kSortedSet) return;
  std::multimap<std::pair<double, std::string>, std::string> sorted;
  for (const auto& [member, score] : list) sorted.emplace(std::pair(ScoreOf(score), member), score);
  list.clear();
  for (const auto& [scored, score] : sorted) list.emplace_back(scored.second, score);
}

double ScoreOf(const std::string& text) {
  double score = 0;
  std::from_chars(text.data() + (text.starts_with('+') ? 1 : 0), text.data() + text.size(), score);
  return score;
}

std::string TextOfScore(double score) {
  char text[32];
  return {text, std::to_chars(text, std::end(text), score, std::chars_format::general, 17).ptr};
}

const ShardTime* Commit::TimeOf(const std::string& key) const {
  const sharding::Slot slot = sharding::SlotOf(key);
  for (const ShardTime& shard : shards) {
    if (shard.slots.Contains(slot)) return &shard;
  }
  return nullptr;
}

size_t Timeline::Add(Commit commit) {
  commit.finished = commit.time;
  commits_.push_back(std::move(commit));
  return commits_.size() - 1;
}

void Timeline::Change(size_t commit, const std::string& key, KeyState state,
                      NumberRange deleted_version) {
  std::vector<Version>& versions = keys_[key];
  FLOTILLA_CHECK_MSG(versions.empty() || versions.back().commit < commit,
                     "a key has changed under the lock of a transaction");
  versions.push_back({commit, state});
  if (state == nullptr) commits_[commit].deleted_versions[key] = deleted_version;
  commits_[commit].changes[key] = std::move(state);
}

void Timeline::AddTick(sharding::Slot slot, const Tick& tick) {
  std::vector<Tick>& ticks = ticks_[slot];
  if (ticks.empty() || ticks.back().clock_ms != tick.clock_ms) ticks.push_back(tick);
}

KeyState Timeline::At(const std::string& key, size_t position) const {
  const auto versions = keys_.find(key);
  if (versions == keys_.end()) return nullptr;
  const auto next = std::ranges::lower_bound(versions->second, position, {}, &Version::commit);
  return next == versions->second.begin() ? nullptr : std::prev(next)->state;
}

std::span<const Timeline::Tick> Timeline::TicksSince(const std::string& key, Duration time) const {
  const auto ticks = ticks_.find(sharding::SlotOf(key));
  if (ticks == ticks_.end()) return {};
  return {std::ranges::lower_bound(ticks->second, time, {}, &Tick::time), ticks->second.end()};
}

int64_t Timeline::ClockBefore(const std::string& key, Duration time) const {
  const std::span<const Tick> all = TicksSince(key, Duration::min());
  const size_t earlier = all.size() - TicksSince(key, time).size();
  return earlier == 0 ? 0 : all[earlier - 1].clock_ms;
}

std::string Timeline::Describe(size_t commit) const {
  const Commit& one = commits_[commit];
  std::string text = absl::StrCat(one.is_expiry ? "expiry " : "commit ", commit, " at ",
                                  one.time / std::chrono::milliseconds(1), " ms");
  for (const ShardTime& shard : one.shards) absl::StrAppend(&text, ", clock ", shard.clock_ms);
  for (const auto& [key, state] : one.changes) text += "; " + DescribeKey(key, state);
  return text.substr(0, 1'000);
}

std::string DescribeKey(const std::string& key, const KeyState& state) {
  if (state == nullptr) return key + " absent";
  const std::string contents =
      state->fields.list == nullptr
          ? state->value
          : absl::StrCat(std::string(kv::RedisName(state->fields.type)), " of ",
                         state->fields.list->size(), " ",
                         absl::StrJoin(*state->fields.list, ",", absl::PairFormatter(":")));
  std::string text = absl::StrCat(key, "=\"", absl::CEscape(contents.substr(0, 80)), "\" version ",
                                  state->version, " created ", state->created_version);
  if (state->deadline_ms != 0)
    absl::StrAppend(&text, " until ", state->deadline_ms, " (", state->expire_unix_ms, ")");
  return state->lease.empty() ? text : text + " under " + state->lease;
}

}  // namespace flotilla::simulation::store
