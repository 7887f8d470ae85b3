#include "cli/backup/backup_commands.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <thread>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "absl/time/time.h"
#include "backup/archiver.h"
#include "backup/hint.h"
#include "backup/live_restore.h"
#include "backup/prune.h"
#include "backup/restore.h"
#include "base/status_macros.h"
#include "cli/backup/backup_errors.h"
#include "cli/backup/backup_users.h"
#include "cli/backup/grpc_backup_client.h"
#include "cli/backup/new_dirs.h"
#include "cli/backup/opened_backup.h"
#include "cli/backup/restore_counts.h"
#include "cli/backup/tar_stream.h"
#include "cli/io/client_port.h"
#include "cli/io/entry_fields.h"
#include "cli/io/progress.h"

namespace flotilla::cli {

namespace {

// At a lower rate, the pause behind one piece would outlast a node's patience.
constexpr uint64_t kLeastRate = 100'000;

std::string TextOf(WallTime time) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E9SZ",
                          absl::FromUnixNanos(time.time_since_epoch().count()),
                          absl::UTCTimeZone());
}

WallTime WallNow(Environment& environment) {
  return WallTime(environment.wall_time().time_since_epoch());
}

void SleepFor(Duration time) { std::this_thread::sleep_for(time); }

std::string Megabytes(uint64_t bytes) {
  return std::to_string(bytes / 1'000'000) + '.' + std::to_string(bytes / 100'000 % 10) + " MB";
}

// A status line that is redrawn ten times a second at most.
class Ticker {
 public:
  explicit Ticker(Environment& environment) : environment_(environment), line_(environment) {}

  void Show(const auto& progress, const auto& rest) {
    if (!environment_.err_is_terminal || environment_.now() < next_) return;
    next_ = environment_.now() + std::chrono::milliseconds(100);
    line_.Show(std::to_string(progress.shards_done) + " of " + std::to_string(progress.shards) +
               " shards, " + rest());
  }
  void Clear() { line_.Clear(); }

 private:
  Environment& environment_;
  StatusLine line_;
  std::chrono::steady_clock::time_point next_;
};

absl::StatusOr<std::unique_ptr<BackupClient>> Connect(Context& context) {
  AdminOptions options = context.ForAnyNode();
  options.timeout = context.TimeoutOr(std::chrono::seconds(30));
  StatusOr<client::AnyNode> seeds = client::AnyNode::Of(context.options.endpoints, options);
  if (!seeds.ok()) return ToAbsl(seeds.status());
  return NewGrpcBackupClient(*std::move(seeds));
}

// With `--follow` it ends only on a failure that waiting cannot mend.
absl::Status AddPoints(Context& context, const BackupArguments& arguments, backup::Store& store,
                       TarStore* archive = nullptr) {
  Environment& environment = context.environment();
  FLOTILLA_ASSIGN_OR_RETURN(backup::Catalog catalog, backup::Catalog::Load(store));
  FLOTILLA_RETURN_IF_ERROR(catalog.damage());
  FLOTILLA_ASSIGN_OR_RETURN(const auto cluster, Connect(context));
  Ticker ticker(environment);
  backup::Archiver archiver(
      *cluster, store, catalog,
      {arguments.bytes_per_second.value_or(0), [&ticker](const auto& progress) {
         ticker.Show(progress, [&] { return Megabytes(progress.copied_bytes); });
       }});
  std::ostream& out = arguments.place == "-" ? environment.err : environment.out;
  bool has_warned = false;
  do {
    const WallTime began = WallNow(environment);
    const absl::StatusOr<backup::Archiver::Progress> added = archiver.AddPoint();
    ticker.Clear();
    if (added.ok()) {
      if (archive != nullptr) FLOTILLA_RETURN_IF_ERROR(archive->Finish());
      const WallTime time = catalog.newest().time;
      cluster->RecordBackup(time);
      const bool differs = time < began - backup::kClockTolerance ||
                           time > WallNow(environment) + backup::kClockTolerance;
      if (differs && !has_warned) {
        environment.err << "note:  the nodes' clocks show " << TextOf(time)
                        << ", and this machine's clock shows " << TextOf(WallNow(environment))
                        << "; --at uses the nodes' time\n";
      }
      has_warned = differs;
      Printer(out, context.options.output, environment.out_is_terminal && !arguments.follow)
          .Print({{"point", catalog.points().back().number},
                  {"time", TextOf(time), Field::Use::kValue},
                  {"shards", uint64_t{added->shards}},
                  {"copied_bytes", added->copied_bytes},
                  {"reused_bytes", added->reused_bytes}});
      out.flush();
    } else if (arguments.follow && !catalog.points().empty() &&
               (absl::IsUnavailable(added.status()) || absl::IsAborted(added.status()))) {
      environment.err << "note:  no restore point was added; trying again: "
                      << added.status().message() << "\n";
    } else {
      return added.status();
    }
  } while (arguments.follow && environment.pause(arguments.interval));
  return absl::OkStatus();
}

absl::Status Create(Context& context, const BackupArguments& arguments) {
  if (arguments.place == "-") {
    TarStore store(context.environment().out);
    return AddPoints(context, arguments, store, &store);
  }
  PosixDisk disk;
  backup::DirStore store(disk, arguments.place);
  const NewDirs made(arguments.place);
  FLOTILLA_RETURN_IF_ERROR(store.Create(SleepFor));
  absl::Status added = AddPoints(context, arguments, store);
  if (!added.ok()) made.RemoveIfUnused();
  return added;
}

absl::StatusOr<WallTime> ChooseTime(const backup::Catalog& catalog,
                                    const std::optional<std::string>& at) {
  if (!at.has_value()) {
    FLOTILLA_RETURN_IF_ERROR(Annotate(catalog.damage(), "cannot read the newest restore point"));
    return catalog.newest().time;
  }
  std::string text = *at;
  if (text.size() > 10 && text[10] == ' ') text[10] = 'T';
  absl::Time time;
  if (!absl::ParseTime(absl::RFC3339_full, text, &time, nullptr)) {
    return backup::WithHint(
        absl::InvalidArgumentError(Quoted(*at) + " is not a date and time with a time zone"),
        "write it as 2027-01-31T14:05:00Z or 2027-01-31T15:05:00+01:00");
  }
  return WallTime(Duration(absl::ToUnixNanos(time)));
}

std::string AsShellWord(const std::string& text) {
  const auto is_plain = [](char c) {
    return absl::ascii_isalnum(c) || std::string_view("_-+.,:/@").find(c) != std::string_view::npos;
  };
  if (!text.empty() && std::ranges::all_of(text, is_plain)) return text;
  return "'" + absl::StrReplaceAll(text, {{"'", "'\\''"}}) + "'";
}

// For a hint that suggests the command again. Without any one of these it would do something else.
std::string OptionsToRepeat(const BackupArguments& arguments) {
  std::string words;
  if (arguments.live) words += " --live";
  if (arguments.all) words += " --all";
  if (!arguments.prefix.empty()) words += " --prefix " + AsShellWord(arguments.prefix);
  if (arguments.new_prefix) words += " --to-prefix " + AsShellWord(*arguments.new_prefix);
  if (arguments.database) words += " --database " + std::to_string(*arguments.database);
  if (arguments.at) words += " --at " + AsShellWord(*arguments.at);
  if (arguments.overwrite) words += " --overwrite";
  if (arguments.dry_run) words += " --dry-run";
  if (arguments.without_users) words += " --no-users";
  if (!arguments.scratch.empty()) words += " --scratch " + AsShellWord(arguments.scratch);
  return words;
}

// The suggested command must not write to another cluster.
std::string RestoreOptionsToRepeat(const Context& context, const BackupArguments& arguments) {
  const std::string& endpoints = context.options.endpoints;
  return OptionsToRepeat(arguments) +
         (endpoints == GlobalOptions().endpoints ? "" : " --endpoints " + AsShellWord(endpoints));
}

// A point's own time can be restored whatever the clocks have done.
std::string NearestPoints(const backup::Catalog& catalog, WallTime time) {
  std::optional<WallTime> before;
  std::optional<WallTime> after;
  const auto consider = [&](const backup::Point& point) {
    if (point.time < time) before = std::max(before.value_or(point.time), point.time);
    if (point.time > time) after = std::min(after.value_or(point.time), point.time);
  };
  for (const backup::Point& point : catalog.points()) consider(point);
  consider(catalog.newest());
  return (before.has_value() ? "; the restore point before it is " + TextOf(*before) : "") +
         (after.has_value() ? "; the restore point after it is " + TextOf(*after) : "");
}

// Opens the backup, and runs `work` on it with the time to restore.
absl::Status WorkOnBackup(Context& context, const BackupArguments& arguments,
                          absl::FunctionRef<absl::Status(OpenedBackup&, WallTime)> work) {
  FLOTILLA_ASSIGN_OR_RETURN(
      const auto opened,
      OpenedBackup::Open(arguments.place, context.environment().in, arguments.scratch));
  FLOTILLA_ASSIGN_OR_RETURN(const WallTime time, ChooseTime(opened->catalog(), arguments.at));
  absl::Status done = work(*opened, time);
  if (!absl::IsOutOfRange(done)) return done;
  return absl::OutOfRangeError(std::string(done.message()) +
                               NearestPoints(opened->catalog(), time));
}

// The options of a verification or of a restore into an empty cluster.
backup::RestoreOptions RestoreOptionsOf(Context& context, const BackupArguments& arguments,
                                        WallTime time, Ticker& ticker) {
  backup::RestoreOptions options{.time = time, .prefix = arguments.prefix};
  options.now = [&context] { return WallNow(context.environment()); };
  options.on_progress = [&ticker](const backup::RestoreProgress& progress) {
    ticker.Show(progress,
                [&] { return CountOfKeys(progress.keys) + ", " + Megabytes(progress.bytes); });
  };
  return options;
}

void PrintRestored(Context& context, WallTime time, const backup::RestoreProgress& done) {
  context.MakePrinter().Print(
      {{"time", TextOf(time)}, {"keys", done.keys, Field::Use::kValue}, {"bytes", done.bytes}});
}

absl::Status Verify(Context& context, const BackupArguments& arguments, OpenedBackup& opened,
                    WallTime time) {
  Ticker ticker(context.environment());
  FLOTILLA_ASSIGN_OR_RETURN(const backup::RestoreProgress done,
                            backup::Verify(opened.catalog(), opened.workshop(),
                                           RestoreOptionsOf(context, arguments, time, ticker)));
  ticker.Clear();
  PrintRestored(context, time, done);
  const bool is_intact = opened.catalog().damage().ok();
  context.Confirm((is_intact ? "The backup is intact, and can restore "
                             : "Later restore points are damaged, but this time can restore ") +
                  CountOfKeys(done.keys) + ".");
  return absl::OkStatus();
}

absl::Status RestoreCluster(Context& context, const BackupArguments& arguments,
                            OpenedBackup& opened, WallTime time) {
  FLOTILLA_ASSIGN_OR_RETURN(const auto cluster, Connect(context));
  Ticker ticker(context.environment());
  backup::RestoreOptions options = RestoreOptionsOf(context, arguments, time, ticker);
  options.on_begin = [&] {
    context.environment().err
        << "note:  the cluster serves no keys until the restore has finished; "
        << "if it stops, run it again with --at " << TextOf(time) << std::endl;
  };
  if (!arguments.without_users) {
    options.on_users = [&](const std::string& policy) {
      return RestoreUsers(context, *cluster, policy);
    };
  }
  FLOTILLA_ASSIGN_OR_RETURN(
      const backup::RestoreProgress done,
      backup::Restore(opened.catalog(), opened.workshop(), *cluster, options));
  ticker.Clear();
  PrintRestored(context, time, done);
  context.Confirm("Restored " + CountOfKeys(done.keys) + ". The cluster is serving.");
  return absl::OkStatus();
}

std::string CountsOf(const backup::LiveRestoreProgress& progress) {
  return std::to_string(progress.restored) + " restored, " + std::to_string(progress.skipped) +
         " skipped, " + std::to_string(progress.expired) + " expired";
}

void PrintLiveRestore(Context& context, const BackupArguments& arguments, WallTime time,
                      const backup::LiveRestoreProgress& done) {
  PrintRestoreCounts(context, {{"time", TextOf(time)}}, done, arguments.dry_run);
  std::ostream& err = context.environment().err;
  if (done.restored + done.skipped + done.expired == 0) {
    err << "note:  the backup has no such keys at this time; to undo a delete, choose a time "
           "before it with --at\n";
  } else if (done.restored == 0 && !arguments.at.has_value()) {
    err << "note:  the newest restore point may already contain the delete; choose an earlier time "
           "with --at\n";
  }
  if (arguments.dry_run) err << "note:  this was a dry run; nothing was written\n";
}

ExitCode RunLiveRestore(Context& context, const BackupArguments& arguments) {
  Environment& environment = context.environment();
  // An empty prefix may come from an unset shell variable.
  if (arguments.prefix.empty() && !arguments.all) {
    return ReportUsageError(environment.err, "--live needs to know which keys to restore",
                            "add --prefix PREFIX, or --all for every key");
  }
  if (arguments.new_prefix == "") {
    return ReportUsageError(environment.err, "--to-prefix is empty",
                            "name a prefix, or omit the option to restore the keys in place");
  }
  if (context.Connect() == nullptr) return kExitUsage;
  // The default is long enough for a failover or two.
  DatabaseWriters writers(context.databases(), context.TimeoutOr(std::chrono::seconds(60)),
                          arguments.overwrite);
  std::string how_far;
  const absl::Status why = WorkOnBackup(context, arguments, [&](auto& opened, WallTime time) {
    Ticker ticker(environment);
    backup::LiveRestoreProgress last;
    const backup::LiveRestoreOptions options{
        .time = time,
        .prefix = arguments.prefix,
        .new_prefix = arguments.new_prefix.value_or(arguments.prefix),
        .database = arguments.database,
        .dry_run = arguments.dry_run,
        .now = [&environment] { return WallNow(environment); },
        .on_progress =
            [&](const backup::LiveRestoreProgress& progress) {
              last = progress;
              ticker.Show(progress, [&] {
                return progress.is_checking ? "checking key lengths" : CountsOf(progress);
              });
            }};
    const auto done =
        backup::RestoreLive(opened.catalog(), opened.workshop(),
                            std::bind_front(&DatabaseWriters::Get, &writers), options);
    ticker.Clear();
    if (done.ok()) {
      const Status same = arguments.dry_run ? Status() : context.databases().ConfirmCluster();
      if (!same.ok()) return ToAbsl(same);
      PrintLiveRestore(context, arguments, time, *done);
    }
    if (last.restored > 0 && !arguments.dry_run) {
      how_far = "more:  " + CountsOf(last) +
                " so far; to restore the rest, fix the cause and run it again with --at " +
                TextOf(time) + "\n";
    }
    return done.status();
  });
  if (why.ok()) return kExitOk;
  const ExitCode code = ReportBackupError(context, BackupCommand::kLiveRestore, why,
                                          RestoreOptionsToRepeat(context, arguments));
  environment.err << how_far;
  return code;
}

absl::StatusOr<backup::Pruned> PruneDir(Context& context, const BackupArguments& arguments) {
  struct stat dir {};
  const bool exists = ::stat(arguments.place.c_str(), &dir) == 0;
  if (arguments.place == "-" || (exists && !S_ISDIR(dir.st_mode))) {
    return backup::WithHint(absl::InvalidArgumentError("only a directory can be pruned"),
                            "name the backup's directory, or unpack the archive first");
  }
  if (exists && !arguments.dry_run && ::geteuid() == 0 && dir.st_uid != 0) {
    return backup::WithHint(
        absl::InvalidArgumentError("the backup's owner could not read the files that root writes"),
        "run it as the user with id " + std::to_string(dir.st_uid));
  }
  FLOTILLA_ASSIGN_OR_RETURN(
      const auto opened,
      OpenedBackup::Open(arguments.place, context.environment().in, arguments.scratch));
  // The store of an opened backup never syncs.
  PosixDisk disk;
  backup::DirStore store(disk, arguments.place);
  const backup::Workshop scratch = opened->workshop();
  return backup::Prune(store, {store, scratch.disk, scratch.engines, scratch.dir},
                       {.keep_last = arguments.keep_last.value_or(1),
                        .keep_within = arguments.keep_within,
                        .now = WallNow(context.environment()),
                        .dry_run = arguments.dry_run,
                        .patience = context.TimeoutOr(std::chrono::minutes(5)),
                        .wait = SleepFor});
}

}  // namespace

ExitCode RunBackupCreate(Context& context, const BackupArguments& arguments) {
  Environment& environment = context.environment();
  const uint64_t rate = arguments.bytes_per_second.value_or(0);
  if (rate != 0 && rate < kLeastRate) {
    return ReportUsageError(environment.err, "--rate is below 100kB",
                            "use a rate such as --rate 20MB, or 0 for no limit");
  }
  if (arguments.place == "-" && (arguments.follow || environment.out_is_terminal)) {
    return ReportUsageError(
        environment.err,
        arguments.follow ? "--follow needs a directory" : "standard output is a terminal",
        "name a directory, or redirect a single backup into a pipe or file");
  }
  const absl::Status created = Create(context, arguments);
  if (!created.ok()) return ReportBackupError(context, BackupCommand::kCreate, created);
  if (!arguments.follow) context.Confirm("The backup in " + arguments.place + " is complete.");
  return kExitOk;
}

ExitCode RunBackupList(Context& context, const BackupArguments& arguments) {
  const auto opened =
      OpenedBackup::Open(arguments.place, context.environment().in, arguments.scratch);
  if (opened.ok()) {
    Printer printer = context.MakePrinter();
    for (const backup::TimeSpan& span : (*opened)->catalog().Spans()) {
      printer.Print({{"from", TextOf(span.from)}, {"to", TextOf(span.to), Field::Use::kValue}});
    }
  }
  const absl::Status& why = opened.ok() ? (*opened)->catalog().damage() : opened.status();
  return why.ok() ? kExitOk : ReportBackupError(context, BackupCommand::kList, why);
}

ExitCode RunBackupVerify(Context& context, const BackupArguments& arguments) {
  const absl::Status why = WorkOnBackup(context, arguments, [&](auto& opened, WallTime time) {
    return Verify(context, arguments, opened, time);
  });
  if (why.ok()) return kExitOk;
  return ReportBackupError(context, BackupCommand::kVerify, why, OptionsToRepeat(arguments));
}

ExitCode RunBackupRestore(Context& context, const BackupArguments& arguments) {
  if (arguments.live) return RunLiveRestore(context, arguments);
  const absl::Status why = WorkOnBackup(context, arguments, [&](auto& opened, WallTime time) {
    return RestoreCluster(context, arguments, opened, time);
  });
  if (why.ok()) return kExitOk;
  return ReportBackupError(context, BackupCommand::kRestore, why,
                           RestoreOptionsToRepeat(context, arguments));
}

ExitCode RunBackupPrune(Context& context, const BackupArguments& arguments) {
  if (!arguments.keep_last.has_value() && !arguments.keep_within.has_value()) {
    return ReportUsageError(context.environment().err, "backup prune needs to know what to keep",
                            "add --keep-within 7d, --keep-last 10, or both");
  }
  const absl::StatusOr<backup::Pruned> pruned = PruneDir(context, arguments);
  if (!pruned.ok()) return ReportBackupError(context, BackupCommand::kPrune, pruned.status());
  if (arguments.dry_run) {
    context.environment().err << "note:  this was a dry run; nothing was removed\n";
  }
  context.MakePrinter().Print({{"from", TextOf(pruned->first_time), Field::Use::kValue},
                               {"kept_points", pruned->kept_points},
                               {"removed_points", pruned->removed_points},
                               {"removed_bytes", pruned->removed_bytes},
                               {"written_bytes", pruned->written_bytes}});
  if (!arguments.dry_run) {
    context.Confirm("The backup is pruned. Its oldest restore point is " +
                    TextOf(pruned->first_time) + ".");
  }
  return kExitOk;
}

}  // namespace flotilla::cli
