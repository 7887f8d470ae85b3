#include "cli/copy/copier.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "backup/hint.h"
#include "base/status_macros.h"
#include "cli/io/context.h"

namespace flotilla::cli::copy {

namespace {

constexpr Millis kPollWait{100};
constexpr Millis kScanBetweenPolls{250};
constexpr Millis kPauseBetweenScans{1000};
// The application's writers are stopped during the last comparison, so it has to be short.
constexpr Millis kLastComparisonTime{1000};

absl::Status RefusalOf(const std::string& why) {
  return backup::WithHint(absl::FailedPreconditionError(why + ", so the copy has stopped"),
                          "check the source; to make the target equal to it anyway, add --force");
}

}  // namespace

Copier::Copier(const Sides& sides, CopierOptions options, Checkpoint from)
    : sides_(sides),
      options_(std::move(options)),
      sync_(sides, options_.allowed),
      state_(std::move(from)),
      totals_{.scanned = state_.scanned_keys},
      phase_began_(sides.clock.Now()) {
  if (has_refused() && options_.force) {
    state_.refusal.clear();
    ScanAgain();
  } else if (state_.phase == Phase::kCheckLoss) {
    Enter(Phase::kCheckLoss);
  } else if (state_.skipped.has_value()) {
    for (const auto& [key, why] : *state_.skipped) skipped_.Update(key, why, /*is_scan=*/true);
  } else if (state_.phase == Phase::kScanned && !state_.must_scan_target) {
    state_.must_scan_after_comparison = true;
  } else {
    Enter(Phase::kScanSource);
  }
}

Checkpoint Copier::checkpoint() const {
  Checkpoint now = state_;
  // A copier that lacks the skipped keys begins its scan again.
  now.skipped = must_scan_again_ ? std::nullopt : skipped_.AllIfFew();
  now.must_scan_target |= must_scan_again_;
  // A copier that has yet to subscribe will compare too.
  now.is_comparing = compared_keys().has_value() || !compared_at_.has_value();
  return now;
}

void Copier::SetTargetId(uint64_t id) {
  const uint64_t former = std::exchange(state_.target_id, id);
  if (former == 0 || former == id) return;
  options_.on_note("the target was recovered or restored; comparing all keys");
  state_.complete_unix_ms = complete_before_comparison_ms_ = 0;
  complete_at_.reset();
  scan_began_.reset();
  BeginComparison();
}

void Copier::Verify(MonoTime time) {
  verify_at_ = time;
  sides_.source.RefreshOmissions();
}

std::optional<uint64_t> Copier::compared_keys() const {
  if (!comparison_.has_value() || comparison_->has_deadline()) return std::nullopt;
  return comparison_->compared_keys();
}

bool Copier::IsVerifiedAt(MonoTime time) const {
  return state_.phase == Phase::kScanned && !comparison_.has_value() && !has_refused() &&
         compared_at_ >= time && complete_at_ >= time;
}

CountsByReason Copier::CountSkipped() const {
  CountsByReason counts = skipped_.counts();
  for (const Omission& omission : sides_.source.omissions()) {
    if (!omission.database.has_value() || *omission.database >= options_.first_skipped_database)
      counts[omission.reason] += omission.keys;
  }
  return counts;
}

absl::Status Copier::Step() {
  if (has_refused()) return RefusalOf(state_.refusal);
  if (!options_.follow) return Scan();
  absl::Status status = Follow();
  status.Update(std::exchange(no_space_, absl::OkStatus()));
  if (state_.phase == Phase::kScanned && std::exchange(must_scan_again_, false)) ScanAgain();
  return status;
}

absl::Status Copier::Follow() {
  if (!sides_.source.subscribed()) return Subscribe();
  if (state_.phase == Phase::kCheckLoss) return Scan();
  if (changes_.has_value()) return ApplyChanges();
  if (!sides_.source.reports_changes()) return RepeatScan();
  const MonoTime now = sides_.clock.Now();
  if (state_.phase == Phase::kScanned) {
    if (!comparison_.has_value() && compared_at_ < verify_at_)
      BeginComparison(now + kLastComparisonTime);
    if (!comparison_.has_value() || comparison_->awaits_changes()) return Poll();
  }
  if (!scanning_since_.has_value()) scanning_since_ = now;
  if (now - *scanning_since_ >= kScanBetweenPolls) return Poll();
  return comparison_.has_value() ? Compare() : Scan();
}

absl::Status Copier::Subscribe() {
  changes_.reset();
  FLOTILLA_ASSIGN_OR_RETURN(Subscribed now, sides_.source.Subscribe(state_.position));
  if (now.continuity == Continuity::kResumed) {
    // The target's limits may have been raised for the keys that were skipped.
    changes_ = Batch{.next = state_.position};
    for (const auto& [key, why] : skipped_.AllIfFew().value_or(ReasonsByKey())) {
      changes_->keys.push_back(key);
    }
    BeginComparison();
    return absl::OkStatus();
  }
  if (now.continuity == Continuity::kReplaced && !options_.force) {
    return Refuse("the source is another store than before, or was restored or recovered");
  }
  if (std::exchange(state_.position, std::move(now.position)).empty()) {
    scan_began_ = sides_.clock.Now();
    return absl::OkStatus();
  }
  if (!std::exchange(state_.must_scan_target, true))
    options_.on_note("changes may have been missed; comparing all keys");
  const bool may_have_lost =
      now.continuity == Continuity::kRestarted || state_.phase == Phase::kCheckLoss;
  Enter(may_have_lost ? Phase::kCheckLoss : Phase::kScanSource);
  return absl::OkStatus();
}

absl::Status Copier::Poll() {
  const bool is_idle = state_.phase == Phase::kScanned && !comparison_.has_value();
  FLOTILLA_ASSIGN_OR_RETURN(Changes changes, sides_.source.Poll(is_idle ? kPollWait : Millis(0)));
  if (!sides_.source.subscribed()) return absl::OkStatus();
  if (changes.may_have_shifted_ttls) {
    options_.on_note("the source's clock may have stopped or jumped; comparing all TTLs");
    // A source that has restarted may have older data, which a scan would copy.
    state_.must_scan_after_comparison = true;
    BeginComparison();
  }
  if (comparison_.has_value()) comparison_->OnChanges(changes);
  changes_ = Batch{.keys = std::vector<std::string>(changes.keys.begin(), changes.keys.end()),
                   .next = std::move(changes.position),
                   .complete_at = changes.complete_at};
  DropExcluded(options_.excluded, changes_->keys);
  return ApplyChanges();
}

absl::Status Copier::ApplyChanges() {
  FLOTILLA_RETURN_IF_ERROR(Advance(*changes_, kChangeTolerance, /*is_scan=*/false));
  if (changes_->done < changes_->keys.size()) return absl::OkStatus();
  state_.position = std::move(changes_->next);
  // A scan can miss a key that changes or moves meanwhile, so the changes must reach its end.
  const bool is_in_doubt = must_scan_again_ || state_.must_scan_after_comparison ||
                           (comparison_.has_value() && state_.complete_unix_ms == 0);
  if (state_.phase == Phase::kScanned && !is_in_doubt && changes_->complete_at >= phase_began_ &&
      changes_->complete_at > complete_at_) {
    MarkComplete(*changes_->complete_at);
  }
  changes_.reset();
  scanning_since_.reset();
  return absl::OkStatus();
}

void Copier::MarkComplete(MonoTime time) {
  complete_at_ = time;
  const WallTime wall_now = sides_.clock.WallNow();
  const WallTime wall_time = wall_now - (sides_.clock.Now() - time);
  state_.complete_unix_ms = std::chrono::floor<Millis>(wall_time.time_since_epoch()).count();
}

// Without reports of changes, every scan is a comparison.
void Copier::BeginComparison(MonoTime deadline) {
  if (state_.phase != Phase::kScanned || !sides_.source.reports_changes()) return;
  if (!comparison_.has_value()) complete_before_comparison_ms_ = state_.complete_unix_ms;
  comparison_.emplace(sides_, options_.excluded, deadline);
}

absl::Status Copier::Compare() {
  using enum KeyResult::Severity;
  FLOTILLA_ASSIGN_OR_RETURN(const Comparison::Findings findings, comparison_->Step());
  for (const auto& [key, why] : findings.skipped) UpdateSkipped(key, why, /*is_scan=*/false);
  for (const auto& [key, result] : findings.different) {
    const std::string text = absl::StrCat("the key ", Quoted(key), " differs (", result.difference,
                                          ") although the source has reported no change");
    if (result.severity == kConflict && !options_.force) {
      state_.complete_unix_ms = std::min(state_.complete_unix_ms, complete_before_comparison_ms_);
      return Refuse(text +
                    ". The source has gone back in time, a proxy withholds its notifications, or "
                    "another client writes to the target");
    }
    state_.must_scan_after_comparison = true;
    if (result.severity == kMinor) continue;
    state_.complete_unix_ms = 0;
    if (!std::exchange(has_noted_difference_, true))
      options_.on_note(text + "; copying all keys that differ");
  }
  if (!comparison_->is_done()) return absl::OkStatus();
  if (state_.must_scan_after_comparison) {
    ScanAgain();
  } else {
    compared_at_ = comparison_->began();
    comparison_.reset();
  }
  return absl::OkStatus();
}

absl::Status Copier::Refuse(const std::string& why) {
  state_.refusal = why;
  return RefusalOf(why);
}

absl::Status Copier::RepeatScan() {
  if (state_.phase != Phase::kScanned) return Scan();
  if (scan_began_.has_value()) {
    compared_at_ = std::exchange(scan_began_, std::nullopt);
    MarkComplete(*compared_at_);
    return absl::OkStatus();
  }
  if (sides_.clock.Now() - phase_began_ < kPauseBetweenScans)
    return sides_.source.Poll(kPollWait).status();
  ScanAgain();
  return absl::OkStatus();
}

void Copier::ScanAgain() {
  scan_began_ = sides_.clock.Now();
  skipped_before_ = skipped_.AllIfFew().value_or(ReasonsByKey());
  state_.must_scan_target = true;
  Enter(Phase::kScanSource);
}

absl::Status Copier::Scan() {
  if (!page_.has_value()) FLOTILLA_RETURN_IF_ERROR(FetchPage());
  const Millis tolerance = options_.allowed.overwrite ? kScanTolerance : kReportTolerance;
  FLOTILLA_RETURN_IF_ERROR(Advance(*page_, tolerance, /*is_scan=*/true));
  if (state_.phase == Phase::kScanSource) totals_.scanned = state_.scanned_keys + page_->done;
  if (page_->done < page_->keys.size()) return absl::OkStatus();
  state_.scanned_keys = totals_.scanned;
  state_.cursor = std::move(page_->next);
  page_.reset();
  return state_.cursor.empty() ? FinishPhase() : absl::OkStatus();
}

absl::Status Copier::FetchPage() {
  Store& store = state_.phase == Phase::kScanSource ? sides_.source : sides_.target;
  FLOTILLA_ASSIGN_OR_RETURN(KeyPage page, store.List(state_.cursor));
  DropExcluded(options_.excluded, page.keys);
  // A key may have been absent just while the source was listed. If no change reports its return,
  // only this scan finds that its copy is outdated.
  const bool compares_all =
      state_.phase == Phase::kScanTarget && options_.follow && !sides_.source.reports_changes();
  if (state_.phase != Phase::kScanSource && !compares_all) {
    const size_t listed = page.keys.size();
    FLOTILLA_ASSIGN_OR_RETURN(page.keys, sides_.source.FindAbsent(page.keys));
    target_keys_ += listed;
    absent_keys_ += page.keys.size();
  }
  if (state_.phase == Phase::kCheckLoss) page.keys.clear();
  const bool deletes =
      state_.phase == Phase::kScanTarget && options_.allowed.remove && !page.keys.empty();
  // A source that was empty from the start is more likely a wrong address.
  if (deletes && state_.scanned_keys == 0 && state_.complete_unix_ms == 0 && !options_.force) {
    Enter(Phase::kScanSource);
    return Refuse("the source has no keys, and all of the target's would be deleted");
  }
  page_ = Batch{.keys = std::move(page.keys), .next = std::move(page.cursor)};
  return absl::OkStatus();
}

absl::Status Copier::FinishPhase() {
  if (state_.phase == Phase::kCheckLoss) {
    const absl::Status checked = CheckLoss();
    Enter(checked.ok() ? Phase::kScanSource : Phase::kCheckLoss);
    return checked;
  }
  if (state_.phase == Phase::kScanTarget) state_.must_scan_target = false;
  Enter(state_.must_scan_target ? Phase::kScanTarget : Phase::kScanned);
  return absl::OkStatus();
}

absl::Status Copier::CheckLoss() {
  if (options_.force) return absl::OkStatus();
  FLOTILLA_ASSIGN_OR_RETURN(const uint64_t deleted, sides_.source.MostDeletedSinceRestart());
  // A few deletions are a large share of a small store.
  const uint64_t tolerated = target_keys_ / (absent_keys_ > 100 ? 10 : 2);
  if (absent_keys_ <= std::min(tolerated, deleted)) return absl::OkStatus();
  return Refuse(absl::StrCat("the source may have lost data while it was away: it lacks ",
                             absent_keys_, " of the target's ", target_keys_, " keys"));
}

void Copier::Enter(Phase phase) {
  state_.phase = phase;
  state_.cursor.clear();
  page_.reset();
  comparison_.reset();
  phase_began_ = sides_.clock.Now();
  target_keys_ = absent_keys_ = 0;
  if (options_.follow) BeginComparison();
  if (phase != Phase::kScanSource) return;
  state_.must_scan_after_comparison = has_noted_difference_ = false;
  state_.scanned_keys = totals_.scanned = 0;
  skipped_ = SkippedKeys();
}

absl::Status Copier::Advance(Batch& batch, Millis tolerance, bool is_scan) {
  if (batch.keys.empty()) return absl::OkStatus();
  FLOTILLA_ASSIGN_OR_RETURN(const SyncedKeys synced,
                            sync_.Run(Keys(batch.keys).subspan(batch.done), tolerance));
  if (!options_.follow) FLOTILLA_RETURN_IF_ERROR(synced.no_space);
  no_space_ = synced.no_space;
  must_scan_again_ |= !no_space_.ok();
  for (const KeyResult& result : synced.results) {
    const std::string& key = batch.keys[batch.done++];
    if (result.action == KeyResult::Action::kWritten && no_space_.ok()) ++totals_.written;
    if (result.action == KeyResult::Action::kDeleted) ++totals_.deleted;
    if (is_scan || options_.follow) UpdateSkipped(key, result.skipped, is_scan);
    if (result.difference.empty()) continue;
    if (options_.allowed.create || unconfirmed_bytes_ > kPageBytes) {
      ++totals_.different;
      options_.on_key("different", key, result.difference);
    } else {
      unconfirmed_.insert(key);
      unconfirmed_bytes_ += sizeof(std::string) + key.size();
    }
  }
  return absl::OkStatus();
}

void Copier::UpdateSkipped(const std::string& key, const std::string& why, bool is_scan) {
  if (skipped_.Update(key, why, is_scan) && !skipped_before_.contains(key))
    options_.on_key("skipped", key, why);
}

absl::Status Copier::Recheck(bool is_last) {
  if (!page_.has_value()) {
    page_ = Batch{.keys = {unconfirmed_.begin(), unconfirmed_.end()}};
    unconfirmed_.clear();
    unconfirmed_bytes_ = is_last ? SIZE_MAX : 0;
  }
  while (page_->done < page_->keys.size())
    FLOTILLA_RETURN_IF_ERROR(Advance(*page_, kReportTolerance, /*is_scan=*/false));
  page_.reset();
  return absl::OkStatus();
}

}  // namespace flotilla::cli::copy
