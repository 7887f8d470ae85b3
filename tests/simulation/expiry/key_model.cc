#include "tests/simulation/expiry/key_model.h"

#include <algorithm>
#include <chrono>

namespace flotilla::simulation {

namespace {

using std::chrono::milliseconds;

// Above every time that a caller names, and far from an overflow.
constexpr int64_t kEndlessMs = int64_t{1} << 60;
// The shard's clock and the wall clock count whole milliseconds.
constexpr int64_t kRoundingMs = 2;
// A read may show a TTL that is off by this much (docs/redis.md).
constexpr int64_t kReadErrorMs = 1000;

}  // namespace

std::optional<GroupState> StepRun::Finish() {
  if (!is_possible_) return std::nullopt;
  for (auto& [name, key] : state_.keys) {
    if (!key.deadline.has_value()) continue;
    if (std::exchange(key.deadline->has_moved, false)) Restart(*key.deadline);
    key.deadline->left_ms.reset();
  }
  return std::move(state_);
}

// A rename across slots reads the TTL, and its commit sets that again. The key may thus live
// longer, but never shorter.
void StepRun::Restart(ModelDeadline& deadline) const {
  deadline.left_ms_max = deadline.copied_ms_max;
  const int64_t left_ms = std::min(deadline.left_ms->max + kReadErrorMs, deadline.left_ms_max);
  // A far expiry time would overflow a Duration.
  const bool is_bounded = is_seen() && left_ms < INT32_MAX;
  deadline.must_go = is_bounded ? latest_.clocks.slow + milliseconds(left_ms) : Duration::max();
}

bool StepRun::Choose(bool may_be_true, bool may_be_false) {
  Expect(may_be_true || may_be_false);
  if (!may_be_true || !may_be_false || !is_possible_) return may_be_true;
  if (chosen_ == choices_.size()) choices_.push_back(false);
  return choices_[chosen_++];
}

ModelKey* StepRun::Find(const std::string& name) {
  const auto found = state_.keys.find(name);
  if (found == state_.keys.end()) return nullptr;
  ModelKey& key = found->second;
  if (!key.deadline.has_value() || key.deadline->left_ms.has_value()) return &key;
  const bool may_stay =
      lifted_ == LiftedBound::kLate || step_.sent.clocks.slow <= key.deadline->must_go;
  if (Choose(MayHaveExpired(key), may_stay)) {
    Erase(name);
    return nullptr;
  }
  key.deadline->left_ms = TtlOf(*key.deadline);
  return &key;
}

bool StepRun::MayHaveExpired(const ModelKey& key) const {
  return key.deadline.has_value() &&
         (lifted_ == LiftedBound::kEarly || latest_.clocks.fast > key.deadline->may_go);
}

// An entry of the log brings the shard's clock up to date. A read finds it up to a second behind,
// and makes up for that by its node's wall clock.
NumberRange StepRun::TtlOf(const ModelDeadline& deadline) const {
  NumberRange left{(deadline.may_go - latest_.clocks.fast) / milliseconds(1) - kRoundingMs,
                   (deadline.must_go - step_.sent.clocks.slow) / milliseconds(1) + kRoundingMs};
  const int64_t most = step_.runs_on_copies ? deadline.copied_ms_max : deadline.left_ms_max;
  left.max = std::min(most, left.max + (SeesExactTtl() ? 0 : kReadErrorMs));
  if (!SeesExactTtl()) {
    const int64_t by_wall = HasTrueWalls() ? deadline.unix_ms.min - latest_.unix_ms : -kEndlessMs;
    left.min = std::clamp(by_wall, left.min - kReadErrorMs, left.min);
  }
  if (!step_.writes && !step_.may_be_logged && HasTrueWalls()) {
    left.max =
        std::clamp(deadline.unix_ms.max - step_.sent.unix_ms, left.max - kReadErrorMs, left.max);
  }
  return {lifted_ == LiftedBound::kEarly ? 0 : std::max<int64_t>(left.min, 0),
          lifted_ == LiftedBound::kLate ? kEndlessMs : std::max<int64_t>(left.max, 0)};
}

void StepRun::NoteChange(const std::string& name) {
  const auto found = state_.watched.find(name);
  if (found != state_.watched.end() && found->second == GroupState::Watched::kPresent)
    found->second = GroupState::Watched::kChanged;
}

ModelKey& StepRun::Create(const std::string& name) {
  NoteChange(name);
  return state_.keys[name] = {.version_above = state_.newest_version};
}

ModelKey& StepRun::Change(const std::string& name) {
  ModelKey* const key = Find(name);
  if (key == nullptr) return Create(name);
  NoteChange(name);
  key->version = 0;
  key->version_above = state_.newest_version;
  key->is_new = false;
  return *key;
}

void StepRun::Erase(const std::string& name) {
  NoteChange(name);
  state_.keys.erase(name);
}

// A write of unknown outcome gets a deadline that is the same whenever it has happened, which keeps
// the states few.
void StepRun::SetDeadline(const std::string& name, int64_t ms, bool is_absolute) {
  // No wall clock is wrong by decades.
  constexpr int64_t kLongAgoMs = 1'000'000;
  const KeyMoment& sent = step_.sent;
  NumberRange left{ms, ms};
  NumberRange unix_ms{ms, ms};
  if (!is_absolute) {
    unix_ms = {HasTrueWalls() ? sent.unix_ms + ms : 1,
               HasTrueWalls() && is_seen() ? latest_.unix_ms + ms : kEndlessMs};
  } else if (HasTrueWalls()) {
    left = {ms - latest_.unix_ms, ms - sent.unix_ms};
  } else {
    left = {0, ms < kLongAgoMs ? 0 : kEndlessMs};
  }
  if (Choose(left.min <= 0, left.max > 0)) return Erase(name);
  const bool is_bounded = left.max < kEndlessMs;
  const milliseconds ttl(is_bounded ? left.max : 0);
  state_.keys.at(name).deadline = {
      .may_go = sent.clocks.fast + ttl - milliseconds(is_absolute ? 1 : 0),
      .must_go = is_bounded && is_seen() ? latest_.clocks.slow + ttl : Duration::max(),
      .left_ms_max = left.max,
      .copied_ms_max = left.max,
      .unix_ms = unix_ms,
      .left_ms = left};
}

void StepRun::SeeWithin(NumberRange& range, NumberRange seen) {
  range = {std::max(range.min, seen.min), std::min(range.max, seen.max)};
  Expect(range.min <= range.max);
}

// A write sees the exact TTL, which is as good as one that it has set.
void StepRun::SeeTtl(ModelDeadline& deadline, NumberRange seen) {
  NumberRange& left = *deadline.left_ms;
  SeeWithin(left, seen);
  if (!SeesExactTtl() || !is_possible_) return;
  deadline.left_ms_max = left.max;
  deadline.may_go =
      std::max<Duration>(deadline.may_go, step_.sent.clocks.fast + milliseconds(left.min));
}

void StepRun::SeeVersion(ModelKey& key, uint64_t version) {
  Expect(key.version == 0 ? version > key.version_above : version == key.version);
  key.version = version;
  if (key.is_new) key.created_version = version;
  state_.newest_version = std::max(state_.newest_version, version);
}

}  // namespace flotilla::simulation
