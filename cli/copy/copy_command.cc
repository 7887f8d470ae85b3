#include "cli/copy/copy_command.h"

#include <csignal>
#include <memory>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "base/decimal.h"
#include "base/posix/posix_clock.h"
#include "base/status_macros.h"
#include "cli/coordination/caught_signals.h"
#include "cli/copy/copy_display.h"
#include "cli/copy/etcd_source.h"
#include "cli/copy/flotilla_source.h"
#include "cli/copy/flotilla_store.h"
#include "cli/copy/follower.h"
#include "cli/copy/other_copies.h"
#include "cli/copy/redis_source.h"
#include "cli/copy/switch_commands.h"
#include "cli/copy/target_writer.h"
#include "cli/io/client_port.h"

namespace flotilla::cli::copy {

namespace {

constexpr Millis kSourceTimeout{10'000};
constexpr Millis kRetryPause{500};
// Without --follow, a copy gives up after this long without progress.
constexpr Millis kPatience{60'000};
constexpr int kRechecks = 3;

bool NeedsOperator(const absl::Status& status) {
  return absl::IsFailedPrecondition(status) || absl::IsInvalidArgument(status) ||
         absl::IsPermissionDenied(status) || absl::IsUnauthenticated(status) ||
         absl::IsUnimplemented(status);
}

absl::StatusOr<kv::Limits> LimitsOfTarget(Context& context) {
  auto admin = context.environment().connect_admin(context.options.endpoints, context.ForAnyNode());
  if (!admin.ok()) return ClusterError(admin.status());
  const StatusOr<ClusterSettings> settings = (*admin)->GetSettings();
  if (!settings.ok()) return ClusterError(settings.status());
  kv::Limits limits;
  limits.max_key_bytes = settings->max_key_bytes.value_or(limits.max_key_bytes);
  limits.max_value_bytes = settings->max_value_bytes.value_or(limits.max_value_bytes);
  limits.max_command_bytes = settings->max_command_bytes.value_or(limits.max_command_bytes);
  return limits;
}

absl::StatusOr<std::unique_ptr<Source>> MakeSource(Context& context, SourceOptions options,
                                                   const Clock& clock) {
  if (options.url.kind == SourceUrl::Kind::kEtcd) return MakeEtcdSource(std::move(options), clock);
  if (options.url.kind == SourceUrl::Kind::kRedis)
    return MakeRedisSource(std::move(options), clock);
  const StatusOr<ClusterStatus> target = context.DescribeCluster();
  if (!target.ok()) return ClusterError(target.status());
  uint64_t target_id = 0;
  for (const NodeStatus& node : target->nodes) target_id = std::max(target_id, node.cluster_id);
  return MakeFlotillaSource(std::move(options), target_id, clock);
}

class CopyRun {
 public:
  CopyRun(Context& context, KvClient& target, const CopyArguments& arguments)
      : context_(context),
        client_(target),
        arguments_(arguments),
        target_(target, arguments.prefix, clock_),
        display_(context, arguments.verify) {}

  absl::StatusOr<ExitCode> Run(const SourceUrl& url) {
    FLOTILLA_ASSIGN_OR_RETURN(limits_, LimitsOfTarget(context_));
    SourceOptions options{url, arguments_.prefix, context_.TimeoutOr(kSourceTimeout),
                          limits_.max_value_bytes};
    FLOTILLA_ASSIGN_OR_RETURN(source_, MakeSource(context_, std::move(options), clock_));
    if (arguments_.follow) return Follow(url);
    if (arguments_.remove) {
      FLOTILLA_RETURN_IF_ERROR(
          CheckMayDelete(client_, url.name, arguments_.prefix, arguments_.excluded));
    }
    return RunOnce();
  }

 private:
  Copier MakeCopier(Allowed allowed, Checkpoint from, std::function<Millis()> time_left) {
    writer_.emplace(
        client_, clock_,
        TargetWriter::Options{allowed.overwrite, limits_.max_command_bytes, std::move(time_left)});
    return Copier({*source_, target_, *writer_, clock_, limits_},
                  {.allowed = allowed,
                   .follow = arguments_.follow,
                   .force = arguments_.force,
                   .excluded = arguments_.excluded,
                   .on_key = std::bind_front(&CopyDisplay::Key, &display_),
                   .on_note = std::bind_front(&CopyDisplay::Note, &display_)},
                  std::move(from));
  }

  absl::StatusOr<ExitCode> RunOnce() {
    Copier copier = MakeCopier({!arguments_.verify, arguments_.overwrite, arguments_.remove},
                               {.must_scan_target = arguments_.verify || arguments_.remove},
                               [this] { return context_.TimeoutOr(kPatience); });
    while (copier.phase() != Phase::kScanned) {
      FLOTILLA_RETURN_IF_ERROR(Retry([&] { return copier.Step(); }));
      display_.Update(copier);
    }
    for (int round = 1; copier.has_unconfirmed(); ++round) {
      context_.environment().pause(kRetryPause);
      FLOTILLA_RETURN_IF_ERROR(Retry([&] { return copier.Recheck(round == kRechecks); }));
    }
    display_.Summarize(copier);
    NoteOmissions(copier);
    const bool differs = copier.totals().different != 0;
    if (differs && !arguments_.verify) {
      display_.Note("the different keys were left as they are; see --overwrite and --delete");
    }
    const bool is_partial = !copier.CountSkipped().empty() && !arguments_.allow_skipped;
    if (is_partial) display_.Note("to accept that keys are skipped, add --allow-skipped");
    return differs || is_partial ? kExitNotFound : kExitOk;
  }

  absl::Status Retry(const std::function<absl::Status()>& step) {
    const MonoTime end = clock_.Now() + context_.TimeoutOr(kPatience);
    absl::Status status;
    while (!(status = step()).ok()) {
      // A source that has never answered is more likely a wrong URL than an outage.
      const bool may_pass = has_progressed_ || IsFromCluster(status) || absl::IsAborted(status);
      if (!may_pass || NeedsOperator(status) || absl::IsDataLoss(status) || clock_.Now() > end)
        return status;
      NoteRetry(status);
      context_.environment().pause(kRetryPause);
    }
    has_progressed_ = true;
    return status;
  }

  absl::StatusOr<ExitCode> Follow(const SourceUrl& url) {
    // Only its address identifies a Redis across restarts.
    const bool checks_address = url.kind == SourceUrl::Kind::kRedis && !arguments_.force;
    Follower follower(client_, clock_,
                      {.source = url.name,
                       .prefix = arguments_.prefix,
                       .excluded = arguments_.excluded,
                       .endpoints = checks_address ? url.endpoints : std::vector<std::string>(),
                       .may_replace = arguments_.overwrite && arguments_.remove,
                       .allow_skipped = arguments_.allow_skipped,
                       .on_note = std::bind_front(&CopyDisplay::Note, &display_)});
    FLOTILLA_ASSIGN_OR_RETURN(Checkpoint from, follower.Begin());
    Copier copier =
        MakeCopier({true, true, true}, std::move(from), [&] { return follower.time_left(); });
    const absl::Status followed = FollowUntilStopped(follower, copier);
    // An older checkpoint only costs the next copier some work.
    if (follower.is_established() && follower.time_left() > Millis(0))
      follower.Save(copier).IgnoreError();
    FLOTILLA_RETURN_IF_ERROR(followed);
    display_.Summarize(copier);
    display_.Note(follower.is_finished()
                      ? "the copy is finished"
                      : "the copy is not finished; the same command resumes it, and may then undo "
                        "what others have written to the target");
    return kExitOk;
  }

  absl::Status FollowUntilStopped(Follower& follower, Copier& copier) {
    CaughtSignals signals({SIGINT, SIGTERM}, CaughtSignals::Repeat::kHasUsualEffect);
    const MonoTime start = clock_.Now();
    bool has_caught_up = false;
    absl::Status status;
    while (!follower.is_finished() && !signals.Take(status.ok() ? Millis(0) : kRetryPause)) {
      display_.Update(copier);
      status = follower.Step(copier);
      if (!status.ok() && (NeedsOperator(status) || !follower.is_established())) return status;
      if (!status.ok()) NoteRetry(status);
      if (copier.IsCompleteAt(start) && !std::exchange(has_caught_up, true)) {
        display_.Note(
            "caught up; before anything else writes these keys in the target, run flotilla copy "
            "--finish" +
            (arguments_.prefix.empty() ? "" : " --prefix " + Quoted(arguments_.prefix)));

        NoteOmissions(copier);
      }
    }
    return absl::OkStatus();
  }

  void NoteRetry(const absl::Status& status) {
    if (clock_.Now() < next_retry_note_) return;
    next_retry_note_ = clock_.Now() + std::chrono::seconds(10);
    display_.Note(
        absl::StrCat(IsFromCluster(status) ? "the target: " : "", status.message(), "; retrying"));
  }

  void NoteOmissions(const Copier& copier) {
    if (copier.totals().scanned == 0 &&
        arguments_.prefix.find_first_of("*?") != std::string::npos) {
      display_.Note("no key begins with " + Quoted(arguments_.prefix) +
                    "; a prefix is not a pattern");
    }
    for (const Omission& omission : source_->omissions()) {
      if (!omission.is_requested) continue;
      display_.Note("the source also has " + CountOf(omission.keys, "key") + " " + omission.reason);
    }
  }

  Context& context_;
  KvClient& client_;
  const CopyArguments& arguments_;
  PosixClock clock_;
  FlotillaStore target_;
  CopyDisplay display_;
  kv::Limits limits_;
  std::unique_ptr<Source> source_;
  std::optional<TargetWriter> writer_;
  bool has_progressed_ = false;
  MonoTime next_retry_note_;
};

absl::StatusOr<ExitCode> Dispatch(Context& context, const CopyArguments& arguments,
                                  const SourceUrl& url) {
  KvClient* target = context.Connect();
  if (target == nullptr) return kExitUsage;
  if (arguments.status) return ShowCopyStatus(context, *target, arguments);
  if (arguments.finish) return FinishCopy(context, *target, arguments);
  // OpenSSL's write to a closed connection would end the process.
  const absl::Cleanup restore = [former = std::signal(SIGPIPE, SIG_IGN)] {
    (void)std::signal(SIGPIPE, former);
  };
  return CopyRun(context, *target, arguments).Run(url);
}

}  // namespace

ExitCode RunCopy(Context& context, const CopyArguments& arguments) {
  absl::StatusOr<SourceUrl> url = SourceUrl();
  if (!arguments.status && !arguments.finish)
    url = ParseSourceUrl(arguments.from, arguments.credentials);
  if (!url.ok()) {
    return ReportUsageError(
        context.environment().err,
        arguments.from.empty() ? "--from is required" : StdView(url.status().message()),
        "flotilla help copy");
  }
  const absl::StatusOr<ExitCode> code = Dispatch(context, arguments, *url);
  return code.ok() ? *code : ReportCopyError(context, code.status());
}

}  // namespace flotilla::cli::copy
