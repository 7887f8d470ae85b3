#include "tests/simulation/coordination/watch_judge.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace flotilla::simulation {

namespace {

bool Reports(const KeyChange& event, const KeyChange& change) {
  if (event.type != change.type || event.key != change.key) return false;
  if (change.type != KeyChange::Type::kPut) return event.value.empty();
  return event.version == change.version && event.value == change.value &&
         event.created_version == change.created_version && event.is_hash == change.is_hash &&
         event.is_leased == change.is_leased;
}

// A listing may leave out a key whose time is up, although its EXPIRE is still to come.
bool Lists(const KeyVersions& listed, const std::map<std::string, const KeyChange*>& state,
           uint64_t clock_ms) {
  size_t found = 0;
  for (const auto& [key, put] : state) {
    const auto row = listed.find(key);
    if (row == listed.end() && put->deadline_ms != 0 && put->deadline_ms < clock_ms) continue;
    if (row == listed.end() || row->second != put->version) return false;
    ++found;
  }
  return found == listed.size();
}

}  // namespace

WatchJudge::WatchJudge(const ChangeHistory& history, WatchedRange range, bool initial_state,
                       Duration now)
    : history_(&history),
      range_(std::move(range)),
      initial_state_(initial_state),
      opened_(now),
      complete_until_(now) {}

std::string WatchJudge::OnResponse(const WatchReport& report) {
  if (report.has_cursor != report.synced) return "flags: a cursor without synced, or the reverse";
  for (const KeyChange& event : report.events) {
    if (!range_.Contains(event.key)) return "outside the range: " + Describe(event);
  }
  if (initial_state_ && !is_synced_) {
    if (std::string broken = OnListing(report); !broken.empty() || !is_synced_) return broken;
  } else {
    if (report.reset || !report.synced) return "flags: a listing that nobody has asked for";
    if (!std::exchange(is_synced_, true)) BeginAnywhere();
    for (const KeyChange& event : report.events) {
      if (std::string broken = OnEvent(event); !broken.empty()) return broken;
    }
  }
  for (const auto& [slot, position] : positions_) {
    if (report.partial || position.remaining.empty()) continue;
    return "gap: a response ends inside a command, before " + Describe(position.remaining[0]);
  }
  if (!report.complete_until.has_value()) return "";
  complete_until_ = std::max(complete_until_, *report.complete_until);
  const std::string owed = Owed(*report.complete_until);
  return owed.empty() ? "" : "lag: lag_ms hides " + owed;
}

std::string WatchJudge::OnListing(const WatchReport& report) {
  if (!std::exchange(has_begun_, true) && !report.reset) return "flags: a listing without reset";
  if (report.reset) rows_.clear();
  for (const KeyChange& event : report.events) {
    if (event.type == KeyChange::Type::kPut && !WasWritten(event)) {
      return "invented: " + Describe(event);
    }
    Store(event);
  }
  is_synced_ = report.synced;
  if (!is_synced_) return "";
  for (const auto& [slot, of_slot] : history_->slots()) {
    if (std::string broken = LocateListing(slot, of_slot); !broken.empty()) return broken;
  }
  return "";
}

bool WatchJudge::WasWritten(const KeyChange& event) const {
  const auto of_slot = history_->slots().find(sharding::SlotOf(event.key));
  if (of_slot == history_->slots().end()) return false;
  const Steps& steps = of_slot->second.steps;
  const auto step =
      std::ranges::lower_bound(steps, event.version, {}, &ChangeHistory::Step::revision_after);
  const auto is_it = [&event](const KeyChange& change) { return Reports(event, change); };
  return step != steps.end() && std::ranges::any_of(step->changes, is_it);
}

// Finds the moments since the watch was opened at which the slot had the listed rows.
std::string WatchJudge::LocateListing(sharding::Slot slot, const ChangeHistory::OfSlot& of_slot) {
  KeyVersions listed;
  for (const auto& row : rows_) {
    if (sharding::SlotOf(row.first) == slot) listed.insert(row);
  }
  const Steps& steps = of_slot.steps;
  std::map<std::string, const KeyChange*> state;
  std::vector<size_t> next;
  for (size_t index = NextInRange(steps, 0);; index = NextInRange(steps, index + 1)) {
    const bool is_recent = index == steps.size() || steps[index].time >= opened_;
    if (is_recent && Lists(listed, state, of_slot.clock_ms)) next.push_back(index);
    if (index == steps.size()) break;
    for (const KeyChange& change : steps[index].changes) {
      state.erase(change.key);
      if (change.type != KeyChange::Type::kPut || !range_.Contains(change.key)) continue;
      state[change.key] = &change;
    }
  }
  if (next.empty()) {
    return absl::StrCat("initial state: slot ", slot.value, " has not had these rows");
  }
  positions_[slot].next = std::move(next);
  return "";
}

// Only the changes after the first response are promised, so the watch may begin at any before.
void WatchJudge::BeginAnywhere() {
  for (const auto& [slot, of_slot] : history_->slots()) {
    std::vector<size_t>& next = positions_[slot].next;
    next = {NextInRange(of_slot.steps, 0)};
    while (next.back() < of_slot.steps.size()) {
      next.push_back(NextInRange(of_slot.steps, next.back() + 1));
    }
  }
}

std::string WatchJudge::OnEvent(const KeyChange& event) {
  const auto of_slot = history_->slots().find(sharding::SlotOf(event.key));
  if (of_slot == history_->slots().end()) return "invented: " + Describe(event);
  Position& position = positions_[of_slot->first];
  if (event.version <= position.version) return "repeated: " + Describe(event);
  if (position.remaining.empty()) {
    std::string broken = BeginStep(of_slot->second.steps, position, event);
    if (!broken.empty()) return broken;
  } else if (event.version > of_slot->second.steps[position.next[0] - 1].revision_after) {
    return "gap: " + Describe(position.remaining[0]) + " is missing from its command";
  } else if (position.command != last_command_) {
    return "not adjacent: another command comes before " + Describe(event);
  }
  const auto change = std::ranges::find(position.remaining, event.key, &KeyChange::key);
  if (change == position.remaining.end()) return "invented: " + Describe(event);
  if (!Reports(event, *change)) {
    return "wrong event: " + Describe(event) + " in place of " + Describe(*change);
  }
  position.remaining.erase(change);
  position.version = event.version;
  last_command_ = position.command;
  Store(event);
  return "";
}

std::string WatchJudge::BeginStep(const Steps& steps, Position& position,
                                  const KeyChange& event) const {
  const auto step =
      std::ranges::lower_bound(steps, event.version, {}, &ChangeHistory::Step::revision_after);
  const auto index = static_cast<size_t>(step - steps.begin());
  if (step == steps.end() || event.version <= step->revision_before) {
    return "invented: " + Describe(event);
  }
  const auto behind = std::ranges::upper_bound(position.next, index);
  if (behind == position.next.begin()) return "repeated: " + Describe(event);
  if (const size_t due = NextInRange(steps, *std::prev(behind)); due < index) {
    return absl::StrCat("gap: ", Describe(event), " overtakes the command of revision ",
                        steps[due].revision_after);
  }
  position.next = {index + 1};
  position.command = step->command;
  for (const KeyChange& change : step->changes) {
    if (range_.Contains(change.key)) position.remaining.push_back(change);
  }
  return "";
}

size_t WatchJudge::NextInRange(const Steps& steps, size_t index) const {
  const auto is_in_range = [this](const KeyChange& change) { return range_.Contains(change.key); };
  while (index < steps.size() && std::ranges::none_of(steps[index].changes, is_in_range)) ++index;
  return index;
}

void WatchJudge::Store(const KeyChange& event) {
  if (event.type == KeyChange::Type::kPut) {
    rows_[event.key] = event.version;
  } else {
    rows_.erase(event.key);
  }
}

std::string WatchJudge::OnCompacted() const {
  const auto explains = [this](const ChangeHistory::Loss& loss) {
    return loss.up_to >= complete_until_ && loss.range.Covers(range_);
  };
  if (std::ranges::any_of(history_->losses(), explains)) return "";
  return "compacted: no shard has trimmed or dropped the history after the cursor";
}

std::string WatchJudge::Owed(Duration time) const {
  if (!is_synced_) return "its first cursor";
  const Position first;
  for (const auto& [slot, of_slot] : history_->slots()) {
    const auto known = positions_.find(slot);
    const Position& position = known == positions_.end() ? first : known->second;
    const size_t index = position.remaining.empty()
                             ? NextInRange(of_slot.steps, position.next.back())
                             : position.next[0] - 1;
    if (index == of_slot.steps.size() || of_slot.steps[index].time >= time) continue;
    return absl::StrCat("the command with ", Describe(of_slot.steps[index].changes[0]));
  }
  return "";
}

std::string WatchJudge::CompareWith(const KeyVersions& rows) const {
  for (const auto& [key, version] : rows_) {
    const auto row = rows.find(key);
    if (row == rows.end() || row->second != version) return "final state: " + key + " is stale";
  }
  for (const auto& [key, version] : rows) {
    if (!initial_state_ || !range_.Contains(key) || rows_.contains(key)) continue;
    return "final state: " + key + " is missing";
  }
  return "";
}

}  // namespace flotilla::simulation
