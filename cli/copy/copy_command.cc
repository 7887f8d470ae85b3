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
#include "cli/copy/cluster_nodes.h"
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
#include "cli/io/next_step.h"

namespace flotilla::cli::copy {

namespace {

constexpr Millis kSourceTimeout{10'000};
constexpr Millis kRetryPause{500};
// Without --follow, a copy gives up after this long without progress.
constexpr Millis kPatience{60'000};
constexpr int kRechecks = 3;

bool NeedsOperator(const absl::Status& status) {
  if (IsFromCluster(status) && ReportsDifferentCluster(StdView(status.message()))) return true;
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
  FLOTILLA_ASSIGN_OR_RETURN(const uint64_t target_id, ClusterNodes::ReadTargetId(context));
  return MakeFlotillaSource(std::move(options), target_id, clock);
}

class CopyRun {
 public:
  CopyRun(Context& context, KvClient& target, const CopyArguments& arguments)
      : context_(context),
        client_(target),
        arguments_(arguments),
        display_(context, arguments.verify) {}

  absl::StatusOr<ExitCode> Run(const SourceUrl& url) {
    FLOTILLA_ASSIGN_OR_RETURN(limits_, LimitsOfTarget(context_));
    FLOTILLA_RETURN_IF_ERROR(Open(url));
    return arguments_.follow ? Follow(url) : RunOnce(url);
  }

 private:
  // Prepares the copy of one database.
  absl::Status Open(const SourceUrl& url) {
    scope_ = {arguments_.database.value_or(url.database.value_or(0)), arguments_.prefix,
              arguments_.excluded};
    first_skipped_database_ = arguments_.follow ? 0 : kv::kDatabaseCount;
    if (url.database.has_value()) first_skipped_database_ = UINT32_MAX;
    const StatusOr<KvClient*> client = context_.databases().Get(scope_.database);
    if (!client.ok()) return ClusterError(client.status());
    data_ = *client;
    target_.emplace(*data_, arguments_.prefix, clock_);
    display_.BeginDatabase(scope_.database);
    SourceOptions options{url, arguments_.prefix, context_.TimeoutOr(kSourceTimeout),
                          limits_.max_value_bytes};
    FLOTILLA_ASSIGN_OR_RETURN(source_, MakeSource(context_, std::move(options), clock_));
    return absl::OkStatus();
  }

  Copier MakeCopier(Allowed allowed, Checkpoint from, std::function<Millis()> time_left) {
    writer_.emplace(
        *data_, clock_,
        TargetWriter::Options{allowed.overwrite, limits_.max_command_bytes, std::move(time_left)});
    return Copier({*source_, *target_, *writer_, clock_, limits_},
                  {.allowed = allowed,
                   .follow = arguments_.follow,
                   .force = arguments_.force,
                   .excluded = arguments_.excluded,
                   .first_skipped_database = first_skipped_database_,
                   .on_key = std::bind_front(&CopyDisplay::Key, &display_),
                   .on_note = std::bind_front(&CopyDisplay::Note, &display_)},
                  std::move(from));
  }

  absl::Status CopyOnce(const SourceUrl& url) {
    if (arguments_.remove) FLOTILLA_RETURN_IF_ERROR(CheckMayDelete(client_, url.name, scope_));
    FLOTILLA_ASSIGN_OR_RETURN(Totals totals,
                              Pass({!arguments_.verify, arguments_.overwrite, arguments_.remove}));
    // A pass that has changed nothing is a comparison by itself.
    if (totals.different == 0 && totals.written + totals.deleted != 0) {
      display_.BeginComparison();
      FLOTILLA_ASSIGN_OR_RETURN(const Totals compared, Pass(Allowed()));
      totals.different = compared.different;
      if (totals.different != 0)
        display_.Note("keys have changed during the copy; stop the writers, or use --follow");
    }
    totals_ = totals_ + totals;
    return absl::OkStatus();
  }

  absl::StatusOr<Totals> Pass(Allowed allowed) {
    Copier copier =
        MakeCopier(allowed, {.must_scan_target = arguments_.verify || arguments_.remove},
                   [this] { return context_.TimeoutOr(kPatience); });
    while (copier.phase() != Phase::kScanned) {
      FLOTILLA_RETURN_IF_ERROR(Retry([&] { return copier.Step(); }));
      display_.Update(copier);
    }
    for (int round = 1; copier.has_unconfirmed(); ++round) {
      context_.environment().pause(kRetryPause);
      FLOTILLA_RETURN_IF_ERROR(Retry([&] { return copier.Recheck(round == kRechecks); }));
    }
    display_.Update(copier);
    has_skipped_ |= !copier.CountSkipped().empty();
    return copier.totals();
  }

  // Call it after the copy of database 0, during which the source has found the others.
  absl::Status CopyOtherDatabases(const SourceUrl& url) {
    std::set<uint32_t> only_in_target;
    if (arguments_.verify || arguments_.remove) {
      auto found = context_.databases().FindOthers(KeyRange::Prefix(arguments_.prefix));
      if (!found.ok()) return ClusterError(found.status());
      only_in_target = *std::move(found);
    }
    for (const Omission& omission : source_->omissions()) {
      if (omission.database.value_or(UINT32_MAX) >= kv::kDatabaseCount) continue;
      SourceUrl other = url;
      other.database = omission.database;
      absl::StrAppend(&other.name, "/", *other.database);
      only_in_target.erase(*other.database);
      FLOTILLA_RETURN_IF_ERROR(Open(other));
      FLOTILLA_RETURN_IF_ERROR(Annotate(CopyOnce(other), omission.reason));
    }
    for (const uint32_t database : only_in_target) {
      display_.Note(absl::StrCat("only the target has keys in database ", database,
                                 "; to include them, end the URL with /", database));
    }
    return absl::OkStatus();
  }

  absl::StatusOr<ExitCode> RunOnce(const SourceUrl& url) {
    FLOTILLA_RETURN_IF_ERROR(CopyOnce(url));
    NoteOtherDatabases(url);
    if (!url.database.has_value() && url.kind != SourceUrl::Kind::kEtcd)
      FLOTILLA_RETURN_IF_ERROR(CopyOtherDatabases(url));
    display_.Summarize();
    NotePattern(totals_);
    const bool differs = totals_.different != 0;
    if (differs && !arguments_.verify) {
      display_.Note("the different keys were left as they are; see --overwrite and --delete");
    }
    const bool is_partial = has_skipped_ && !arguments_.allow_skipped;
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
    FLOTILLA_ASSIGN_OR_RETURN(ClusterNodes nodes, ClusterNodes::OfTarget(context_));
    Follower follower(client_, clock_,
                      {.source = url.name,
                       .database = scope_.database,
                       .prefix = arguments_.prefix,
                       .excluded = arguments_.excluded,
                       .endpoints = checks_address ? url.endpoints : std::vector<std::string>(),
                       .may_replace = arguments_.overwrite && arguments_.remove,
                       .allow_skipped = arguments_.allow_skipped,
                       .on_note = std::bind_front(&CopyDisplay::Note, &display_),
                       .read_target_id = [&] { return nodes.ReadId(); }});
    FLOTILLA_ASSIGN_OR_RETURN(Checkpoint from, follower.Begin(*data_));
    Copier copier =
        MakeCopier({true, true, true}, std::move(from), [&] { return follower.time_left(); });
    const absl::Status followed = FollowUntilStopped(url, follower, copier);
    // An older checkpoint only costs the next copier some work.
    if (follower.is_established() && follower.time_left() > Millis(0))
      follower.Save(copier).IgnoreError();
    FLOTILLA_RETURN_IF_ERROR(followed);
    display_.Update(copier);
    display_.Summarize();
    display_.Note(follower.is_finished()
                      ? "the copy is finished"
                      : "the copy is not finished; the same command resumes it, and may then undo "
                        "what others have written to the target");
    return kExitOk;
  }

  absl::Status FollowUntilStopped(const SourceUrl& url, Follower& follower, Copier& copier) {
    CaughtSignals signals({SIGINT, SIGTERM}, CaughtSignals::Repeat::kHasUsualEffect);
    const MonoTime start = clock_.Now();
    bool has_caught_up = false;
    absl::Status status;
    while (!follower.is_finished() && !signals.Take(status.ok() ? Millis(0) : kRetryPause)) {
      display_.Update(copier);
      status = follower.Step(copier);
      const bool may_pass = follower.is_established() || absl::IsAborted(status);
      if (!status.ok() && (NeedsOperator(status) || !may_pass)) return status;
      if (!status.ok()) NoteRetry(status);
      if (copier.IsVerifiedAt(start) && !std::exchange(has_caught_up, true)) {
        display_.Note(
            "caught up; before anything else writes these keys in the target, run flotilla copy "
            "--finish" +
            (scope_.database == 0 ? "" : absl::StrCat(" --database ", scope_.database)) +
            (arguments_.prefix.empty() ? "" : " --prefix " + Quoted(arguments_.prefix)));
        NotePattern(copier.totals());
        NoteOtherDatabases(url);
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

  void NotePattern(const Totals& totals) {
    if (totals.scanned == 0 && arguments_.prefix.find_first_of("*?") != std::string::npos) {
      display_.Note("no key begins with " + Quoted(arguments_.prefix) +
                    "; a prefix is not a pattern");
    }
  }

  void NoteOtherDatabases(const SourceUrl& url) {
    if (source_->has_unreadable_databases()) {
      display_.Note("the Redis databases that the source's user may not read were not searched");
    }
    if (!url.database.has_value() && !arguments_.follow) return;
    for (const Omission& omission : source_->omissions()) {
      if (!omission.database.has_value()) continue;
      display_.Note("the source also has " + CountOf(omission.keys, "key") + " " + omission.reason +
                    (arguments_.follow ? "; each database needs its own copier" : ""));
    }
  }

  Context& context_;
  KvClient& client_;
  const CopyArguments& arguments_;
  PosixClock clock_;
  CopyScope scope_;
  KvClient* data_ = nullptr;  // works in the scope's database
  std::optional<FlotillaStore> target_;
  uint32_t first_skipped_database_ = 0;
  CopyDisplay display_;
  kv::Limits limits_;
  std::unique_ptr<Source> source_;
  std::optional<TargetWriter> writer_;
  Totals totals_;  // of all databases
  bool has_skipped_ = false;
  bool has_progressed_ = false;
  MonoTime next_retry_note_;
};

absl::StatusOr<SourceUrl> SourceOf(const CopyArguments& arguments) {
  if (arguments.status || arguments.finish) return SourceUrl();
  if (arguments.from.empty()) return absl::InvalidArgumentError("--from is required");
  FLOTILLA_ASSIGN_OR_RETURN(SourceUrl url, ParseSourceUrl(arguments.from, arguments.credentials));
  if (arguments.database.has_value() && !url.database.has_value() &&
      url.kind != SourceUrl::Kind::kEtcd) {
    return absl::InvalidArgumentError(
        "with --database, the URL must end in the source's database, such as /0");
  }
  if (!arguments.database.has_value() && url.database >= kv::kDatabaseCount) {
    return absl::InvalidArgumentError(
        "the target has the databases 0 to 15; choose one with --database");
  }
  return url;
}

absl::StatusOr<ExitCode> Dispatch(Context& context, const CopyArguments& arguments,
                                  const SourceUrl& url) {
  KvClient* target = context.Connect();
  if (target == nullptr) return kExitUsage;
  if (arguments.status || arguments.finish) {
    // They need no source. If the copier's URL is repeated, its database still selects the copy.
    CopyArguments chosen = arguments;
    if (!chosen.database.has_value())
      chosen.database = ParseNumber<uint32_t>(chosen.from.substr(chosen.from.rfind('/') + 1));
    return (arguments.status ? ShowCopyStatus : FinishCopy)(context, *target, chosen);
  }
  // OpenSSL's write to a closed connection would end the process.
  const absl::Cleanup restore = [former = std::signal(SIGPIPE, SIG_IGN)] {
    (void)std::signal(SIGPIPE, former);
  };
  return CopyRun(context, *target, arguments).Run(url);
}

}  // namespace

ExitCode RunCopy(Context& context, const CopyArguments& arguments) {
  const absl::StatusOr<SourceUrl> url = SourceOf(arguments);
  if (!url.ok()) {
    return ReportUsageError(context.environment().err, StdView(url.status().message()),
                            "flotilla help copy");
  }
  const absl::StatusOr<ExitCode> code = Dispatch(context, arguments, *url);
  return code.ok() ? *code : ReportCopyError(context, code.status());
}

}  // namespace flotilla::cli::copy
