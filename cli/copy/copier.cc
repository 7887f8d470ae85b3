#include "cli/copy/copier.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "backup/hint.h"
#include "base/status_macros.h"

namespace flotilla::cli::copy {

namespace {

constexpr Millis kPollWait{100};
constexpr Millis kScanBetweenPolls{250};
constexpr Millis kPauseBetweenScans{1000};
// A copy's TTL starts when its write arrives, so it ends a little late. These are the deviations
// that are left alone after a change, left alone in a scan, and not reported as differences.
constexpr Millis kChangeTolerance{10};
constexpr Millis kScanTolerance{1000};
constexpr Millis kReportTolerance{5000};

absl::Status RefuseSource(const std::string& why) {
  return backup::WithHint(absl::FailedPreconditionError(why + ", so the copy has stopped"),
                          "check the source; to make the target equal to it anyway, add --force");
}

void DropExcluded(const Prefixes& excluded, std::vector<std::string>& keys) {
  std::erase_if(keys, [&](const std::string& key) { return IsExcluded(excluded, key); });
}

}  // namespace

Copier::Copier(const Sides& sides, CopierOptions options, Checkpoint from)
    : sides_(sides),
      options_(std::move(options)),
      sync_(sides, options_.allowed),
      state_(std::move(from)),
      totals_{.scanned = state_.scanned_keys},
      phase_began_(sides.clock.Now()) {
  if (state_.phase == Phase::kCheckLoss) {
    Enter(Phase::kCheckLoss);
  } else if (!state_.skipped.has_value()) {
    Enter(Phase::kScanSource);
  } else {
    for (const auto& [key, why] : *state_.skipped) skipped_.Update(key, why, /*is_scan=*/true);
  }
}

Checkpoint Copier::checkpoint() const {
  Checkpoint now = state_;
  // A copier that lacks the skipped keys begins its scan again.
  now.skipped = must_scan_again_ ? std::nullopt : skipped_.AllIfFew();
  now.must_scan_target |= must_scan_again_;
  return now;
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
  if (state_.phase == Phase::kScanned) return Poll();
  const MonoTime now = sides_.clock.Now();
  if (!scanning_since_.has_value()) scanning_since_ = now;
  return now - *scanning_since_ < kScanBetweenPolls ? Scan() : Poll();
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
    return absl::OkStatus();
  }
  if (now.continuity == Continuity::kReplaced && !options_.force) {
    return RefuseSource("the source is another store than before, or was restored or recovered");
  }
  if (std::exchange(state_.position, std::move(now.position)).empty()) {
    scan_began_ = sides_.clock.Now();
    return absl::OkStatus();
  }
  options_.on_note("changes may have been missed; comparing all keys");
  state_.must_scan_target = true;
  const bool may_have_lost =
      now.continuity == Continuity::kRestarted || state_.phase == Phase::kCheckLoss;
  Enter(may_have_lost ? Phase::kCheckLoss : Phase::kScanSource);
  return absl::OkStatus();
}

absl::Status Copier::Poll() {
  const Millis wait = state_.phase == Phase::kScanned ? kPollWait : Millis(0);
  FLOTILLA_ASSIGN_OR_RETURN(Changes changes, sides_.source.Poll(wait));
  if (!sides_.source.subscribed()) return absl::OkStatus();
  if (changes.may_have_shifted_ttls) {
    options_.on_note("the source's clock may have stopped or jumped; comparing all TTLs");
    Enter(Phase::kScanSource);
  }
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
  if (state_.phase == Phase::kScanned && !must_scan_again_ &&
      changes_->complete_at >= phase_began_ && changes_->complete_at > complete_at_) {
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

absl::Status Copier::RepeatScan() {
  if (state_.phase != Phase::kScanned) return Scan();
  if (scan_began_.has_value()) {
    MarkComplete(*std::exchange(scan_began_, std::nullopt));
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
    return RefuseSource("the source has no keys, and all of the target's would be deleted");
  }
  page_ = Batch{.keys = std::move(page.keys), .next = std::move(page.cursor)};
  return absl::OkStatus();
}

absl::Status Copier::FinishPhase() {
  if (state_.phase != Phase::kCheckLoss) {
    if (state_.phase == Phase::kScanTarget) state_.must_scan_target = false;
    Enter(state_.must_scan_target ? Phase::kScanTarget : Phase::kScanned);
    return absl::OkStatus();
  }
  // A few deletions are a large share of a small store.
  const uint64_t tolerated = target_keys_ / (absent_keys_ > 100 ? 10 : 2);
  if (absent_keys_ > tolerated && !options_.force) {
    return RefuseSource(absl::StrCat("the source may have lost data while it was away: it lacks ",
                                     absent_keys_, " of the target's ", target_keys_, " keys"));
  }
  Enter(Phase::kScanSource);
  return absl::OkStatus();
}

void Copier::Enter(Phase phase) {
  state_.phase = phase;
  state_.cursor.clear();
  page_.reset();
  phase_began_ = sides_.clock.Now();
  target_keys_ = absent_keys_ = 0;
  if (phase != Phase::kScanSource) return;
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
    if (skipped_.Update(key, result.skipped, is_scan) && !skipped_before_.contains(key))
      options_.on_key("skipped", key, result.skipped);
    if (result.difference.empty()) continue;
    if (options_.allowed.create || unconfirmed_bytes_ > kPageBytes) {
      ReportDifference(key, result.difference);
    } else {
      unconfirmed_.push_back(key);
      unconfirmed_bytes_ += sizeof(std::string) + key.size();
    }
  }
  return absl::OkStatus();
}

absl::Status Copier::Recheck(bool is_last) {
  ReasonsByKey differences;
  for (Keys rest = unconfirmed_; !rest.empty();) {
    FLOTILLA_ASSIGN_OR_RETURN(const SyncedKeys synced, sync_.Run(rest, kReportTolerance));
    const std::vector<KeyResult>& results = synced.results;
    for (size_t i = 0; i < results.size(); ++i) {
      if (!results[i].difference.empty()) differences[rest[i]] = results[i].difference;
    }
    rest = rest.subspan(results.size());
  }
  unconfirmed_.clear();
  for (const auto& [key, why] : differences) {
    if (is_last) {
      ReportDifference(key, why);
    } else {
      unconfirmed_.push_back(key);
    }
  }
  return absl::OkStatus();
}

void Copier::ReportDifference(const std::string& key, const std::string& why) {
  ++totals_.different;
  options_.on_key("different", key, why);
}

}  // namespace flotilla::cli::copy
