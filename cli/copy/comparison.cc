#include "cli/copy/comparison.h"

#include <algorithm>
#include <utility>

#include "base/status_macros.h"

namespace flotilla::cli::copy {

namespace {

constexpr size_t kMaxSuspects = 5000;

}  // namespace

Comparison::Comparison(const Sides& sides, const Prefixes& excluded, MonoTime deadline)
    : sides_(sides),
      excluded_(excluded),
      began_(sides.clock.Now()),
      deadline_(deadline),
      sync_(sides, Allowed()) {}

absl::StatusOr<Comparison::Findings> Comparison::Step() {
  Findings findings;
  // A suspect is read twice, because Redis's scan of a collection can return an element twice.
  std::vector<std::string> unreported;
  for (const auto& [key, suspect] : suspects_) {
    if (suspect.read_at > reported_until_) continue;
    if (suspect.is_repeated) findings.different.emplace(key, suspect.result);
    unreported.push_back(key);
  }
  if (!findings.different.empty()) {
    for (const auto& [key, result] : findings.different) suspects_.erase(key);
    deadline_ = MonoTime::max();
  } else if (!unreported.empty()) {
    FLOTILLA_RETURN_IF_ERROR(Compare(unreported, findings).status());
  } else if (!unread_.empty()) {
    FLOTILLA_ASSIGN_OR_RETURN(const size_t count, Compare(unread_, findings));
    compared_keys_ += count;
    unread_.erase(unread_.begin(), unread_.begin() + static_cast<ptrdiff_t>(count));
  } else if (lists_more()) {
    FLOTILLA_RETURN_IF_ERROR(ListPage());
  }
  return findings;
}

void Comparison::OnChanges(const Changes& changes) {
  for (const std::string& key : changes.keys) suspects_.erase(key);
  reported_until_ = std::max(reported_until_, changes.complete_at.value_or(MonoTime()));
}

bool Comparison::awaits_changes() const {
  const auto is_due = [this](const auto& one) { return one.second.read_at <= reported_until_; };
  if (suspects_.empty() || std::ranges::any_of(suspects_, is_due)) return false;
  return suspects_.size() >= kMaxSuspects || (unread_.empty() && !lists_more());
}

absl::Status Comparison::ListPage() {
  Store& store = lists_target_ ? sides_.target : sides_.source;
  FLOTILLA_ASSIGN_OR_RETURN(KeyPage page, store.List(cursor_));
  DropExcluded(excluded_, page.keys);
  if (lists_target_) {
    FLOTILLA_ASSIGN_OR_RETURN(page.keys, sides_.source.FindAbsent(page.keys));
  }
  unread_ = std::move(page.keys);
  cursor_ = std::move(page.cursor);
  if (cursor_.empty()) is_listed_ = std::exchange(lists_target_, true);
  return absl::OkStatus();
}

absl::StatusOr<size_t> Comparison::Compare(Keys keys, Findings& findings) {
  FLOTILLA_ASSIGN_OR_RETURN(SyncedKeys synced, sync_.Run(keys, kReportTolerance));
  const MonoTime now = sides_.clock.Now();
  for (size_t i = 0; i < synced.results.size(); ++i) {
    KeyResult& result = synced.results[i];
    if (!result.skipped.empty()) findings.skipped[keys[i]] = result.skipped;
    const bool was_suspect = suspects_.erase(keys[i]) != 0;
    if (!result.difference.empty()) suspects_[keys[i]] = {std::move(result), now, was_suspect};
  }
  return synced.results.size();
}

}  // namespace flotilla::cli::copy
