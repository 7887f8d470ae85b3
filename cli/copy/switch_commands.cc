#include "cli/copy/switch_commands.h"

#include <utility>

#include "absl/time/time.h"
#include "backup/hint.h"
#include "base/status_macros.h"
#include "cli/copy/cluster_nodes.h"
#include "cli/copy/copy_display.h"
#include "cli/copy/copy_state.h"
#include "cli/copy/flotilla_store.h"
#include "cli/copy/other_copies.h"

namespace flotilla::cli::copy {

namespace {

constexpr Millis kFinishTimeout{30'000};
constexpr Millis kStopTimeout{1000};
constexpr int64_t kUnusualLagMs = 3000;
constexpr const char* kFinishHint =
    "keep using the source, and see flotilla copy --status; if the source is lost, add --force";

absl::StatusOr<StoredCopy> LoadExisting(KvClient& target, const StateKeys& keys) {
  FLOTILLA_ASSIGN_OR_RETURN(StoredCopy stored, LoadCopy(target, keys));
  if (stored.state.has_value()) return stored;
  return backup::WithHint(
      absl::NotFoundError("the target has no copy with this prefix"),
      "use the same --prefix, database and --endpoints as flotilla copy --follow");
}

// Reads the state until `is_done` or the timeout, and returns the last one.
absl::StatusOr<StoredCopy> AwaitState(Context& context, KvClient& target, const StateKeys& keys,
                                      Millis timeout,
                                      const std::function<bool(const StoredCopy&)>& is_done) {
  Environment& environment = context.environment();
  const auto end = environment.now() + timeout;
  StatusLine line(environment);
  line.Show("waiting for the copier");
  while (true) {
    FLOTILLA_ASSIGN_OR_RETURN(StoredCopy stored, LoadExisting(target, keys));
    if (is_done(stored) || environment.now() >= end || !environment.pause(Millis(20)))
      return stored;
  }
}

// Returns "" if nothing is known to hold the copy up.
std::string ObstacleOf(const CopyState& state, bool is_running) {
  if (!state.checkpoint.refusal.empty()) return "it has refused: " + state.checkpoint.refusal;
  if (!state.error.empty()) return "its last error: " + state.error;
  return is_running && state.checkpoint.is_comparing ? "it has yet to compare all keys" : "";
}

absl::Status AskCopier(Context& context, KvClient& target, const StateKeys& keys,
                       bool allow_skipped) {
  // As a lock, the request disappears if this command is killed.
  auto request = target.Lock(keys.request, {.ttl = kCopyLockTtl,
                                            .wait = context.TimeoutOr(kFinishTimeout),
                                            .value = allow_skipped ? kAllowSkipped : ""});
  if (!request.ok()) return ClusterError(request.status());
  const auto is_over = [&](const StoredCopy& now) {
    return now.state->is_finished || now.state->answered_request == request->token() ||
           !now.is_running;
  };
  const absl::StatusOr<StoredCopy> last =
      AwaitState(context, target, keys, context.TimeoutOr(kFinishTimeout), is_over);
  // The copier may finish until the request is withdrawn, so only a later read is final.
  FLOTILLA_RETURN_IF_ERROR(ClusterError(request->Unlock()));
  FLOTILLA_ASSIGN_OR_RETURN(const StoredCopy stored, LoadExisting(target, keys));
  if (stored.state->is_finished) return absl::OkStatus();
  FLOTILLA_RETURN_IF_ERROR(last.status());
  if (last->state->answered_request == request->token()) {
    std::string why =
        "not finished, because keys are skipped: " + DescribeCounts(last->state->skipped);
    const ReasonsByKey named = last->state->checkpoint.skipped.value_or(ReasonsByKey());
    if (!named.empty()) why += ", such as " + Quoted(named.begin()->first);
    return backup::WithHint(absl::FailedPreconditionError(why),
                            "to finish without these keys, add --allow-skipped");
  }
  std::string why =
      stored.is_running ? "the copier has not caught up in time" : "no copier is running";
  const std::string obstacle = ObstacleOf(*stored.state, stored.is_running);
  if (!obstacle.empty()) why += "; " + obstacle;
  return backup::WithHint(absl::UnavailableError(why), kFinishHint);
}

// A copier that waits for a silent source does not see that the copy is finished. Without its lock
// it can write for at most the lock's TTL.
absl::Status StopCopier(Context& context, KvClient& target, const StateKeys& keys) {
  const auto has_stopped = [](const StoredCopy& now) { return !now.is_running; };
  FLOTILLA_ASSIGN_OR_RETURN(const StoredCopy stored,
                            AwaitState(context, target, keys, kStopTimeout, has_stopped));
  if (!stored.is_running) return absl::OkStatus();
  FLOTILLA_RETURN_IF_ERROR(ClusterError(target.Delete(keys.lock).status()));
  context.environment().err << "note:  the copier does not respond; waiting for its last writes\n";
  if (context.environment().pause(kCopyLockTtl)) return absl::OkStatus();
  return absl::CancelledError("the wait was interrupted");
}

absl::Status ForceFinish(Context& context, KvClient& target, const StateKeys& keys) {
  FLOTILLA_RETURN_IF_ERROR(ClusterError(target.Delete(keys.unfinished).status()));
  context.environment().err << "note:  the source's writes after complete_until may be missing\n";
  return absl::OkStatus();
}

// `target_id` is 0 if it is unknown.
void PrintState(Context& context, Printer& printer, const ListedCopy& copy, uint64_t target_id) {
  const CopyState& state = copy.state;
  const Checkpoint& checkpoint = state.checkpoint;
  std::ostream& err = context.environment().err;
  int64_t time = checkpoint.complete_unix_ms;
  if (target_id != 0 && checkpoint.target_id != 0 && target_id != checkpoint.target_id) {
    err << "note:  the target was recovered or restored since the copy, and may lack any key\n";
    time = 0;
  }
  std::string activity(ActivityOf(checkpoint.phase, time, checkpoint.is_comparing));
  if (!copy.is_running) activity = "stopped";
  if (state.is_finished) activity = "finished";
  Field::Value until;
  Field::Value lag;
  if (time != 0)
    until =
        absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::FromUnixMillis(time), absl::UTCTimeZone());
  if (time != 0 && !state.is_finished) lag = LagMs(context.environment(), time);
  printer.Print({{"state", activity},
                 {"source", state.source},
                 {"complete_until", until},
                 {"lag_ms", lag},
                 {"skipped", TotalOf(state.skipped)},
                 {"database", uint64_t{copy.scope.database}},
                 {"prefix", copy.scope.prefix}});
  if (time == 0 && checkpoint.phase == Phase::kScanned) {
    err << "note:  no comparison has found both sides equal yet\n";
  } else if (time == 0) {
    err << "note:  the first scan is incomplete, after " << checkpoint.scanned_keys << " keys\n";
  }
  if (!state.skipped.empty()) err << "note:  skipped: " << DescribeCounts(state.skipped) << "\n";
  if (activity == "following" && state.error.empty() && std::get<int64_t>(lag) > kUnusualLagMs) {
    err << "note:  the copier is behind: the source is not answering or is changing too fast, or "
           "the target refuses writes; see the copier's output\n";
  }
  if (!state.error.empty()) err << "note:  the copier's last error: " << state.error << "\n";
  if (!checkpoint.refusal.empty())
    err << "note:  the copier has refused to go on: " << checkpoint.refusal << "\n";
}

void PrintStates(Context& context, const std::vector<ListedCopy>& copies) {
  const uint64_t target_id = ClusterNodes::ReadTargetId(context).value_or(0);
  Printer printer = context.MakePrinter();
  for (const ListedCopy& copy : copies) PrintState(context, printer, copy, target_id);
}

}  // namespace

absl::StatusOr<ExitCode> ShowCopyStatus(Context& context, KvClient& target,
                                        const CopyArguments& arguments) {
  FLOTILLA_ASSIGN_OR_RETURN(auto copies, ListCopies(target));
  std::erase_if(copies, [&](const ListedCopy& copy) {
    return copy.state.update == 0 ||
           (!arguments.prefix.empty() && copy.scope.prefix != arguments.prefix) ||
           (arguments.database.has_value() && copy.scope.database != *arguments.database);
  });
  if (copies.empty()) {
    // This tells a missing state from an unreadable one.
    const CopyScope scope{arguments.database.value_or(0), arguments.prefix};
    FLOTILLA_ASSIGN_OR_RETURN(const StoredCopy stored,
                              LoadExisting(target, StateKeys(scope.prefix, scope.database)));
    copies.push_back({scope, *stored.state, stored.is_running});
  }
  PrintStates(context, copies);
  return kExitOk;
}

absl::StatusOr<ExitCode> FinishCopy(Context& context, KvClient& target,
                                    const CopyArguments& arguments) {
  const CopyScope scope{arguments.database.value_or(0), arguments.prefix};
  const StateKeys keys(scope.prefix, scope.database);
  FLOTILLA_ASSIGN_OR_RETURN(StoredCopy stored, LoadExisting(target, keys));
  if (stored.state->is_finished && !arguments.force) {
    PrintStates(context, {{scope, *stored.state}});
    return backup::WithHint(
        absl::FailedPreconditionError(
            "the copy was finished earlier, and lacks the source's writes after complete_until"),
        "if there were none, go on with the switch; otherwise see docs/migration.md#starting-over");
  }
  const absl::Status finished = arguments.force
                                    ? ForceFinish(context, target, keys)
                                    : AskCopier(context, target, keys, arguments.allow_skipped);
  if (!finished.ok()) {
    const ExitCode code = ReportCopyError(context, finished);
    return absl::IsFailedPrecondition(finished) ? kExitNotFound : code;
  }
  FLOTILLA_RETURN_IF_ERROR(backup::WithHint(
      Annotate(StopCopier(context, target, keys), "the copy is finished, but its copier may write"),
      "stop the copier before you start the writers"));
  FLOTILLA_ASSIGN_OR_RETURN(stored, LoadExisting(target, keys));
  PrintStates(context, {{scope, *stored.state}});
  for (const ListedCopy& other : ListCopies(target).value_or(std::vector<ListedCopy>())) {
    if (other.scope.prefix != scope.prefix || other.state.is_finished) continue;
    context.environment().err
        << "note:  another database is still being copied; finish it with --database "
        << other.scope.database << "\n";
  }
  return kExitOk;
}

}  // namespace flotilla::cli::copy
