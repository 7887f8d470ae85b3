#include "tests/simulation/store/checkers/watch_checker.h"

#include <algorithm>
#include <set>

namespace flotilla::simulation::store {

std::string WatchChecker::OnResponse(const WatchReport& report) {
  if (report.has_cursor != report.synced) return "flags: a cursor without synced, or the reverse";
  for (const KeyEvent& event : report.events) {
    if (!range_.Contains(event.key)) return "outside the range: " + event.Describe();
  }
  // A transaction enters the history when its shard finishes, which may follow the wrong claim.
  if (std::string broken = CheckLag(); !broken.empty()) return broken;
  if (initial_state_ && !is_synced_) {
    if (std::string broken = OnListing(report); !broken.empty() || !is_synced_) return broken;
  } else {
    if (report.reset || !report.synced) return "flags: a listing that nobody has asked for";
    if (!std::exchange(is_synced_, true)) BeginAnywhere();
    for (const KeyEvent& event : report.events) {
      if (std::string broken = OnEvent(event); !broken.empty()) return broken;
    }
  }
  if (open_command_ != 0 && !report.partial) return "gap: a response ends inside a command";
  complete_until_ = std::max(complete_until_, report.complete_until);
  return CheckLag();
}

std::string WatchChecker::CheckLag() const {
  const std::string owed = is_synced_ ? Owed(complete_until_) : "";
  return owed.empty() ? "" : "lag: lag_ms hides " + owed;
}

const WatchChecker::Changes& WatchChecker::ChangesOf(const std::string& key) const {
  static const Changes kNone;
  const auto keys = history_->slots.find(sharding::SlotOf(key));
  return keys != history_->slots.end() && keys->second.contains(key) ? keys->second.at(key) : kNone;
}

std::string WatchChecker::OnListing(const WatchReport& report) {
  if (!std::exchange(has_begun_, true) && !report.reset) return "flags: a listing without reset";
  if (report.reset) listed_.clear();
  for (const KeyEvent& event : report.events) {
    listed_.erase(event.key);
    if (event.type != KeyEvent::Type::kPut) continue;
    const auto is_it = [&event](const auto& change) { return event.Reports(change.event); };
    if (std::ranges::none_of(ChangesOf(event.key), is_it)) return "invented: " + event.Describe();
    listed_.emplace(event.key, event);
  }
  is_synced_ = report.synced;
  if (!is_synced_) return "";
  for (const auto& [slot, keys] : history_->slots) {
    if (std::string broken = LocateListing(keys); !broken.empty()) return broken;
  }
  listed_.clear();
  return "";
}

// A listing may leave out a key whose time is up, although its EXPIRE is still to come.
bool WatchChecker::IsListed(const std::string& key, const Changes& changes, size_t next) const {
  if (next < changes.size() && changes[next].origin.stored_at < opened_) return false;
  const auto listed = listed_.find(key);
  if (next == 0 || changes[next - 1].event.type != KeyEvent::Type::kPut)
    return listed == listed_.end();
  const ChangeHistory::Change& put = changes[next - 1];
  if (listed != listed_.end()) return listed->second.Reports(put.event);
  return put.deadline_ms != 0 && put.deadline_ms < timeline_->ClockBefore(key);
}

// The slot must have had all the listed rows at one moment since the watch was opened.
std::string WatchChecker::LocateListing(const Keys& keys) {
  std::vector<std::pair<uint64_t, uint64_t>> moments{{0, UINT64_MAX}};
  for (const auto& [key, changes] : keys) {
    if (!range_.Contains(key)) continue;
    std::vector<size_t>& next = positions_[key].next = {};
    std::set<std::pair<uint64_t, uint64_t>> common;
    for (size_t index = 0; index <= changes.size(); ++index) {
      if (!IsListed(key, changes, index)) continue;
      next.push_back(index);
      for (auto [from, to] : moments) {
        if (index > 0) from = std::max(from, changes[index - 1].origin.prepared);
        if (index < changes.size()) to = std::min(to, changes[index].origin.stored);
        if (from < to) common.emplace(from, to);
      }
    }
    if (common.empty()) return "initial state: the slot has not had these rows, as shows " + key;
    moments.assign(common.begin(), common.end());
    if (listed_.contains(key)) positions_[key].version = listed_.at(key).version.min;
  }
  return "";
}

// Only the changes after the first response are promised, so the watch may begin at any before.
void WatchChecker::BeginAnywhere() {
  for (const auto& [slot, keys] : history_->slots) {
    for (const auto& [key, changes] : keys) {
      if (!range_.Contains(key)) continue;
      std::vector<size_t>& next = positions_[key].next;
      while (next.size() <= changes.size()) next.push_back(next.size());
    }
  }
}

std::string WatchChecker::OnEvent(const KeyEvent& event) {
  const Changes& changes = ChangesOf(event.key);
  Position& position = positions_[event.key];
  if (event.version.min <= std::exchange(position.version, event.version.min)) {
    return "repeated: the version does not rise with " + event.Describe();
  }
  for (const size_t index : position.next) {
    if (index == changes.size() || !event.Reports(changes[index].event)) continue;
    position.next = {index + 1};
    return CheckOrder(changes[index]);
  }
  const ChangeHistory::Change* const due = Due(event.key, changes);
  if (due == nullptr) return "invented: " + event.Describe();
  return "gap: " + event.Describe() + " comes in place of " + due->event.Describe();
}

std::string WatchChecker::CheckOrder(const ChangeHistory::Change& change) {
  const ChangeHistory::Origin& origin = change.origin;
  const sharding::Slot slot = sharding::SlotOf(change.event.key);
  const uint64_t open_command = std::exchange(open_command_, 0);
  if (open_command != 0 && open_command != origin.stored)
    return "not adjacent: " + change.event.Describe() + " divides a command";
  if (origin.decided < last_prepared_[slot]) return "overtaken: " + change.event.Describe();
  last_prepared_[slot] = std::max(last_prepared_[slot], origin.prepared);
  for (const auto& [key, changes] : history_->slots.at(slot)) {
    const ChangeHistory::Change* const due = Due(key, changes);
    if (due == nullptr) continue;
    if (due->origin.decided < origin.prepared)
      return "gap: " + change.event.Describe() + " overtakes " + due->event.Describe();
    if (due->origin.stored == origin.stored && !origin.is_reap) open_command_ = origin.stored;
  }
  return "";
}

const ChangeHistory::Change* WatchChecker::Due(const std::string& key,
                                               const Changes& changes) const {
  if (!range_.Contains(key)) return nullptr;
  const auto position = positions_.find(key);
  const size_t index = position == positions_.end() ? 0 : position->second.next.back();
  return index < changes.size() ? &changes[index] : nullptr;
}

std::string WatchChecker::OnCompacted() const {
  const auto explains = [this](const ChangeHistory::Loss& loss) {
    return loss.up_to >= std::max(opened_, complete_until_) && loss.range.Covers(range_);
  };
  if (std::ranges::any_of(history_->losses, explains)) return "";
  return "compacted: no shard has trimmed or dropped the history after the cursor";
}

std::string WatchChecker::Owed(Duration time) const {
  if (!is_synced_) return "its first cursor";
  for (const auto& [slot, keys] : history_->slots) {
    for (const auto& [key, changes] : keys) {
      const ChangeHistory::Change* const due = Due(key, changes);
      if (due != nullptr && due->origin.decided_at < time) return due->event.Describe();
    }
  }
  return "";
}

}  // namespace flotilla::simulation::store
