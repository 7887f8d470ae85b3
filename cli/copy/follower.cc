#include "cli/copy/follower.h"

#include <algorithm>
#include <random>
#include <utility>

#include "absl/strings/str_split.h"
#include "backup/hint.h"
#include "base/status_macros.h"
#include "cli/copy/flotilla_store.h"
#include "cli/copy/other_copies.h"
#include "cli/io/context.h"

namespace flotilla::cli::copy {

namespace {

constexpr Millis kSaveInterval{250};
constexpr Millis kWaitForSpace{10'000};

absl::Status RefuseTarget(const std::string& why, const std::string& hint) {
  return backup::WithHint(absl::FailedPreconditionError(why), hint);
}

}  // namespace

Follower::Follower(KvClient& target, const Clock& clock, Options options)
    : target_(target),
      clock_(clock),
      options_(std::move(options)),
      keys_(options_.prefix, options_.database),
      run_(std::random_device()()) {}

Follower::~Follower() {
  // If this fails, the lock expires.
  if (lock_.has_value()) (void)lock_->Unlock({.timeout = Millis(1000)});
}

absl::StatusOr<Checkpoint> Follower::Begin(KvClient& data) {
  const CopyScope scope{options_.database, options_.prefix, options_.excluded};
  FLOTILLA_ASSIGN_OR_RETURN(StoredCopy stored, LoadCopy(target_, keys_));
  if (stored.is_running) options_.on_note("waiting for the lock of another copier");
  FLOTILLA_RETURN_IF_ERROR(Lock());
  FLOTILLA_ASSIGN_OR_RETURN(stored, LoadCopy(target_, keys_));
  if (stored.state.has_value() && stored.state->is_finished) {
    return RefuseTarget(
        "this copy is finished, and following again would undo the writes since then",
        "to begin a new copy, first delete the key " + Quoted(keys_.state));
  }
  FLOTILLA_RETURN_IF_ERROR(CheckNoOverlap(target_, scope));
  first_version_ = stored.version;
  is_established_ = stored.state.has_value();
  if (is_established_) {
    FLOTILLA_RETURN_IF_ERROR(CheckResumes(*stored.state));
    options_.on_note("resuming the copy from " + stored.state->source);
    return std::move(stored.state->checkpoint);
  }
  FLOTILLA_RETURN_IF_ERROR(CheckMayDelete(target_, options_.source, scope));
  FLOTILLA_ASSIGN_OR_RETURN(const std::string key, FirstKey(data));
  if (!key.empty() && !options_.may_replace) {
    return RefuseTarget("the target already has keys, such as " + Quoted(key) +
                            ", which --follow would overwrite or delete",
                        "keep them with --prefix or --exclude; or add --overwrite --delete, which "
                        "deletes all that the source lacks");
  }
  return Checkpoint{.must_scan_target = !key.empty()};
}

absl::Status Follower::Lock() {
  lock_.reset();
  saved_at_.reset();
  // Other copiers need to know the exclusions before the first state is saved.
  const std::string value = EncodeState({.source = options_.source, .excluded = options_.excluded});
  auto lock =
      target_.Lock(keys_.lock, {.ttl = kCopyLockTtl, .wait = kCopyLockTtl * 3 / 2, .value = value});
  // After an outage, the holder may be this copier's own former lease.
  if (lock.status().reason() == reason::kLockHeld && !is_established_) {
    return RefuseTarget("another copier is writing these keys", "see flotilla copy --status");
  }
  if (!lock.ok()) return ClusterError(lock.status());
  lock_.emplace(*std::move(lock));
  return absl::OkStatus();
}

absl::Status Follower::CheckResumes(const CopyState& state) const {
  if (state.excluded != options_.excluded) {
    std::string words;
    for (const std::string& prefix : state.excluded) words += " --exclude " + Quoted(prefix);
    return RefuseTarget(
        "this copy began with" + (words.empty() ? " no --exclude" : words),
        "use the same options, or start over with flotilla del " + Quoted(keys_.state));
  }
  const std::vector<std::string> former = absl::StrSplit(state.source, absl::ByAnyChar("/,"));
  if (options_.endpoints.empty() ||
      std::ranges::find_first_of(former, options_.endpoints) != former.end()) {
    return absl::OkStatus();
  }
  return RefuseTarget("these keys are a copy of " + state.source,
                      "if the source has moved, add --force once");
}

absl::StatusOr<std::string> Follower::FirstKey(KvClient& data) const {
  for (auto& entry : data.Scan(KeyRange::Prefix(options_.prefix), {.keys_only = true})) {
    if (!entry.ok()) return ClusterError(entry.status());
    if (!IsExcluded(options_.excluded, entry->key)) return entry->key;
  }
  return "";
}

absl::Status Follower::Step(Copier& copier) {
  absl::Status status = StepUnderLock(copier);
  if (!copier.has_refused() || !IsTargetFull(status)) return status;
  // A copier that has refused deletes nothing, so only somebody else can make room.
  gives_up_at_ = std::min(gives_up_at_, clock_.Now() + kWaitForSpace);
  if (clock_.Now() < gives_up_at_) return status;
  options_.on_note("the target is too full to store this refusal, so a restart may not repeat it");
  return copier.Step();
}

absl::Status Follower::StepUnderLock(Copier& copier) {
  if (time_left() <= Millis(0)) {
    FLOTILLA_RETURN_IF_ERROR(LoadOwn().status());
    return is_finished_ ? absl::OkStatus() : Lock();
  }
  // A source that has never answered leaves no state behind.
  if (!is_established_ && copier.checkpoint().position.empty()) return copier.Step();
  // A refusal is reported only once it is stored, so that it outlasts a restart.
  if (copier.has_refused()) {
    FLOTILLA_RETURN_IF_ERROR(Save(copier));
    return is_finished_ ? absl::OkStatus() : copier.Step();
  }
  absl::Status saved;
  if (!saved_at_.has_value() || clock_.Now() - *saved_at_ >= kSaveInterval || HasCaughtUp(copier)) {
    FLOTILLA_ASSIGN_OR_RETURN(const StoredCopy stored, LoadOwn());
    saved = Replace(stored, copier);
    // The older checkpoint stays valid, and the copier's deletions may free the space.
    if (!is_established_ || !IsTargetFull(saved)) FLOTILLA_RETURN_IF_ERROR(saved);
    if (is_finished_) return absl::OkStatus();
  }
  const int64_t complete_before = copier.complete_unix_ms();
  absl::Status status = copier.Step();
  if (copier.has_refused()) return absl::OkStatus();
  if (!status.ok() || copier.complete_unix_ms() > complete_before)
    error_ = StdView(status.message());
  status.Update(saved);
  return status;
}

absl::StatusOr<StoredCopy> Follower::LoadOwn() {
  FLOTILLA_ASSIGN_OR_RETURN(StoredCopy stored, LoadCopy(target_, keys_));
  const std::optional<CopyState>& state = stored.state;
  is_finished_ = state.has_value() && state->is_finished;
  const bool is_own = state.has_value() && state->run == run_ && state->update >= updates_;
  if (is_finished_ || is_own || (updates_ == 0 && stored.version == first_version_)) return stored;
  return RefuseTarget("another copier has taken over, or the copy's state was deleted or restored",
                      "see flotilla copy --status");
}

bool Follower::HasCaughtUp(const Copier& copier) const {
  return request_ != 0 && copier.IsVerifiedAt(request_seen_at_);
}

absl::Status Follower::Save(Copier& copier) {
  FLOTILLA_ASSIGN_OR_RETURN(const StoredCopy stored, LoadOwn());
  return Replace(stored, copier);
}

absl::Status Follower::Replace(const StoredCopy& stored, Copier& copier) {
  if (is_finished_) return absl::OkStatus();
  FLOTILLA_ASSIGN_OR_RETURN(const uint64_t target_id, options_.read_target_id());
  copier.SetTargetId(target_id);
  const uint64_t request = stored.request.has_value() ? stored.request->created_version : 0;
  if (std::exchange(request_, request) != request && request != 0) {
    request_seen_at_ = clock_.Now();
    copier.Verify(request_seen_at_);
  }
  CopyState state{.source = options_.source,
                  .excluded = options_.excluded,
                  .checkpoint = copier.checkpoint(),
                  .skipped = copier.CountSkipped(),
                  .error = copier.has_refused() ? "" : error_,
                  .run = run_,
                  .update = updates_ + 1};
  Transaction update;
  update.If(lock_->Fence()).If(Condition::Version(keys_.state, Relation::kEqual, stored.version));
  if (HasCaughtUp(copier)) {
    // After a request has been withdrawn, the writers may have gone back to the source.
    update.If(Condition::CreatedVersionIs(keys_.request, request));
    state.answered_request = request;
    state.is_finished =
        state.skipped.empty() || options_.allow_skipped || stored.request->value == kAllowSkipped;
  }
  if (!stored.state.has_value()) update.Then(Mutation::Put(keys_.unfinished, ""));
  if (state.is_finished) update.Then(Mutation::Delete(keys_.unfinished));
  const auto result = target_.Txn(update.Then(Mutation::Put(keys_.state, EncodeState(state))));
  saved_at_.reset();
  if (!result.ok()) return ClusterError(result.status());
  if (!result->conditions_held)
    return absl::AbortedError("the copy's state changed while it was saved");
  ++updates_;
  saved_at_ = clock_.Now();
  is_established_ = true;
  is_finished_ = state.is_finished;
  return absl::OkStatus();
}

}  // namespace flotilla::cli::copy
