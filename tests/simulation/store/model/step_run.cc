#include "tests/simulation/store/model/step_run.h"

#include <algorithm>
#include <utility>

namespace flotilla::simulation::store {

namespace {

// No wall clock is wrong by decades.
constexpr NumberRange kAnyWallTime{1'000'000, 3'000'000'000'000};
// A read may show a TTL that is off by this much (docs/redis.md).
constexpr int64_t kReadErrorMs = 1000;

NumberRange Plus(NumberRange a, NumberRange b) { return {a.min + b.min, a.max + b.max}; }
NumberRange Minus(int64_t a, NumberRange b) { return {a - b.max, a - b.min}; }

}  // namespace

bool StepRun::Run(const Step& step, const StepContext& context) {
  context_ = &context;
  std::vector<std::pair<std::string, uint64_t>> deleted;
  for (const auto& [name, entry] : entries_) {
    if (!entry.key.has_value()) deleted.emplace_back(name, entry.deleted_version);
  }
  step(*this);
  // A share of a commit that creates a key and deletes it again leaves no trace.
  for (const auto& [name, version] : deleted) {
    if (Entry& entry = entries_.at(name); !entry.key.has_value()) entry.deleted_version = version;
  }
  return std::exchange(has_written_, false);
}

bool StepRun::HasStrayChange() const {
  return std::ranges::any_of(entries_, [this](const auto& named) {
    return named.second.is_written && named.second.stored != nullptr &&
           (commit_ == nullptr || !commit_->changes.contains(named.first));
  });
}

bool StepRun::HasExpectedChanges() const {
  size_t changes = 0;
  for (const auto& [name, entry] : entries_) {
    if (!entry.is_written || (entry.stored == nullptr && !entry.key.has_value())) continue;
    if (commit_ == nullptr || !commit_->changes.contains(name)) return false;
    ++changes;
    if (const KeyState& stored = commit_->changes.at(name); stored != nullptr) {
      if (!entry.key.has_value() || !Matches(entry, *stored)) return false;
    } else if (const auto seen = static_cast<int64_t>(entry.deleted_version);
               entry.key.has_value() ||
               (seen != 0 && !commit_->deleted_versions.at(name).Contains(seen))) {
      return false;
    }
  }
  return commit_ == nullptr || changes == commit_->changes.size();
}

bool StepRun::Matches(const Entry& entry, const StoredKey& stored) const {
  const ModelKey& key = *entry.key;
  if (key.value != stored.value || key.fields != stored.fields || key.lease != stored.lease)
    return false;
  const bool has_deadline = key.deadline.has_value()
                                ? key.deadline->clock_ms.Contains(stored.deadline_ms) &&
                                      key.deadline->unix_ms.Contains(stored.expire_unix_ms)
                                : stored.deadline_ms == 0;
  // A lease has no versions.
  if (!has_deadline || stored.version == 0) return has_deadline;
  if (key.version == 0 ? stored.version <= entry.newest_version : stored.version != key.version)
    return false;
  if (key.created_version != 0) return stored.created_version == key.created_version;
  // A rename across slots writes the key and then its TTL.
  if (key.is_new && !context_->runs_on_copies) return stored.created_version == stored.version;
  return entry.stored == nullptr || stored.created_version > entry.stored->version;
}

bool StepRun::Choose(bool may_be_true, bool may_be_false) {
  Expect(may_be_true || may_be_false);
  if (!may_be_true || !may_be_false || !is_possible_) return may_be_true;
  if (chosen_ == choices_.size()) choices_.push_back(false);
  return choices_[chosen_++];
}

StepRun::Entry& StepRun::Load(const std::string& key) {
  const std::string name = NameIn(context_->database, key);
  const auto [place, is_new] = entries_.try_emplace(name);
  Entry& entry = place->second;
  if (is_new) entry.stored = timeline_.At(name, position_);
  if (!is_new || entry.stored == nullptr) return entry;
  const StoredKey& stored = *entry.stored;
  entry.newest_version = stored.version;
  entry.key = {stored.value,   stored.fields,          {},   stored.lease,
               stored.version, stored.created_version, false};
  if (stored.deadline_ms != 0) {
    entry.key->deadline = {TimeLeft(name, stored),
                           {stored.expire_unix_ms, stored.expire_unix_ms},
                           {stored.deadline_ms, stored.deadline_ms}};
  }
  return entry;
}

NumberRange StepRun::ShardClock(const std::string& name) const {
  if (const ShardTime* const time = TimeOf(name)) return {time->clock_ms, time->clock_ms};
  return {timeline_.ClockBefore(name, context_->sent.time),
          timeline_.ClockBefore(name, context_->answered.time + Duration(1))};
}

NumberRange StepRun::WallClock(const std::string& name) const {
  const ShardTime* const time = TimeOf(name);
  if (time != nullptr && !context_->runs_on_copies) return {time->unix_ms, time->unix_ms};
  if (context_->answered.unix_ms == 0) return kAnyWallTime;
  return {context_->sent.unix_ms, context_->answered.unix_ms};
}

// An entry of the log brings the shard's clock up to date. A read finds it up to a second behind,
// and makes up for that by its node's wall clock.
NumberRange StepRun::TimeLeft(const std::string& name, const StoredKey& stored) const {
  NumberRange left = Minus(stored.deadline_ms, ShardClock(name));
  if (TimeOf(name) == nullptr || context_->runs_on_copies) {
    const NumberRange by_wall = Minus(stored.expire_unix_ms, WallClock(name));
    left.max = stored.deadline_ms - timeline_.ClockBefore(name, context_->sent.time);
    left.min = std::clamp(by_wall.min, left.min - kReadErrorMs, left.min);
    if (context_->bypasses_log)
      left.max = std::clamp(by_wall.max, left.max - kReadErrorMs, left.max);
  }
  return {std::max<int64_t>(left.min, 0), std::max<int64_t>(left.max, 0)};
}

ModelKey* StepRun::Find(const std::string& name) {
  std::optional<ModelKey>& key = Load(name).key;
  return key.has_value() ? &*key : nullptr;
}

std::vector<std::string> StepRun::KeysIn(const KeyRange& range) {
  std::vector<std::string> names;
  for (const auto& [name, versions] : timeline_.keys()) {
    if (IsLeaseName(name) || DatabaseOf(name) != context_->database) continue;
    const std::string key = KeyOfName(name);
    if (range.Contains(key) && Find(key) != nullptr) names.push_back(key);
  }
  return names;
}

StepRun::Entry& StepRun::Write(const std::string& name) {
  Entry& entry = Load(name);
  has_written_ = entry.is_written = true;
  entry.deleted_version = 0;
  return entry;
}

ModelKey& StepRun::Create(const std::string& name) { return Write(name).key.emplace(); }

ModelKey& StepRun::Change(const std::string& name) {
  if (Find(name) == nullptr) return Create(name);
  ModelKey& key = *Write(name).key;
  key.version = 0;
  key.is_new = false;
  return key;
}

void StepRun::Erase(const std::string& name) { Write(name).key.reset(); }

void StepRun::SetDeadline(const std::string& name, int64_t ms, bool is_absolute) {
  const NumberRange given{ms, ms};
  const NumberRange left = is_absolute ? Minus(ms, WallClock(name)) : given;
  if (Choose(left.min <= 0, left.max > 0)) return Erase(name);
  Find(name)->deadline = {left, is_absolute ? given : Plus(WallClock(name), given),
                          Plus(ShardClock(name), left)};
}

// The commit sets the TTL that the rename has read, without the correction by a wall clock.
void StepRun::RestartDeadline(const std::string& name) {
  ModelDeadline& deadline = *Find(name)->deadline;
  deadline.clock_ms = Plus(ShardClock(name), Plus(deadline.left_ms, {0, kReadErrorMs}));
}

std::string StepRun::GrantedLease() const {
  if (commit_ == nullptr || commit_->changes.empty()) return "";
  const std::string& name = commit_->changes.begin()->first;
  return IsLeaseName(name) && timeline_.keys().at(name).front().commit == position_ ? name : "";
}

std::vector<std::vector<std::string>> StepRun::LoggedChoices(const std::string& name) const {
  const ShardTime* const time = TimeOf(name);
  if (time == nullptr || !time->choices.contains(name)) return {};
  return time->choices.at(name);
}

void StepRun::SeeWithin(NumberRange& range, NumberRange seen) {
  range = {std::max(range.min, seen.min), std::min(range.max, seen.max)};
  Expect(range.min <= range.max);
}

void StepRun::SeeVersion(const std::string& name, uint64_t version) {
  Entry& entry = Load(name);
  uint64_t& known = entry.key.has_value() ? entry.key->version : entry.deleted_version;
  Expect(known == 0 ? version > entry.newest_version : version == known);
  entry.newest_version = known = version;
  if (entry.key.has_value() && entry.key->is_new) entry.key->created_version = version;
}

}  // namespace flotilla::simulation::store
