#include "cli/backup/backup_commands.h"

#include <sys/stat.h>
#include <unistd.h>

#include <thread>
#include <utility>

#include "absl/time/time.h"
#include "backup/archiver.h"
#include "backup/prune.h"
#include "backup/restore.h"
#include "base/status_macros.h"
#include "cli/backup/grpc_backup_cluster.h"
#include "cli/backup/opened_backup.h"
#include "cli/backup/tar_stream.h"
#include "cli/io/progress.h"
#include "flotilla/access.h"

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

ExitCode Report(Context& context, std::string_view what, const absl::Status& why,
                std::string_view what_next) {
  const Status status(static_cast<StatusCode>(why.raw_code()), std::string(StdView(why.message())));
  if (ExitCodeOf(status) == kExitDenied) {
    what_next = "log in as an administrator, and check your rights on the folders";
  }
  return ReportError(context.environment().err, what, status, what_next);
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

absl::StatusOr<std::unique_ptr<GrpcBackupCluster>> Connect(Context& context) {
  AdminOptions options = context.ForAnyNode();
  options.timeout = context.TimeoutOr(std::chrono::seconds(30));
  StatusOr<client::AnyNode> seeds = client::AnyNode::Of(context.options.endpoints, options);
  if (!seeds.ok()) return ToAbsl(seeds.status());
  return GrpcBackupCluster::Of(*std::move(seeds));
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
        environment.err << "note:  the nodes' clocks show " << TextOf(time) << ", and this one "
                        << TextOf(WallNow(environment)) << "; --at goes by the nodes'\n";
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
      environment.err << "note:  no new point, trying again: " << added.status().message() << "\n";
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
  backup::FolderStore store(disk, arguments.place);
  FLOTILLA_RETURN_IF_ERROR(store.Create(SleepFor));
  return AddPoints(context, arguments, store);
}

absl::StatusOr<WallTime> ChooseTime(const backup::Catalog& catalog,
                                    const std::optional<std::string>& at) {
  if (!at.has_value()) {
    FLOTILLA_RETURN_IF_ERROR(Annotate(catalog.damage(), "only --at reaches the points before"));
    return catalog.newest().time;
  }
  std::string text = *at;
  if (text.size() > 10 && text[10] == ' ') text[10] = 'T';
  absl::Time time;
  if (!absl::ParseTime(absl::RFC3339_full, text, &time, nullptr)) {
    return absl::InvalidArgumentError(
        Quoted(*at) + " is no time with a zone, such as 2027-01-31T14:05:00Z or ...:00+01:00");
  }
  return WallTime(Duration(absl::ToUnixNanos(time)));
}

// The keys must never lie open in the new cluster if they were guarded in the old one.
absl::Status RestoreUsers(Context& context, GrpcBackupCluster& cluster, const std::string& policy) {
  FLOTILLA_ASSIGN_OR_RETURN(const GrpcBackupCluster::Users users, cluster.RestoreUsers(policy));
  context.environment().err << (users.taken ? "note:  users and roles are restored\n"
                                            : "note:  the cluster keeps the users that it has, and "
                                              "those of the backup are left out\n");
  if (!users.needs_enabling) return absl::OkStatus();
  const StatusOr<Access> access = Access::Connect(context.options.endpoints, context.ForAnyNode());
  if (!access.ok()) return ToAbsl(access.status());
  // The nodes learn of the users within a second, and take the caller for a stranger until then.
  Status enabled = access->Enable();
  for (int tries = 0; tries < 10 && enabled.code() == StatusCode::kFailedPrecondition; ++tries) {
    cluster.Pause(std::chrono::milliseconds(200));
    enabled = access->Enable();
  }
  if (enabled.code() != StatusCode::kFailedPrecondition) return ToAbsl(enabled);
  return absl::UnauthenticatedError(
      "access control was on in the backup; repeat this as one of the administrators, or with "
      "--no-users to leave the keys open to everyone");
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
  return (before.has_value() ? "; the point before it is " + TextOf(*before) : "") +
         (after.has_value() ? "; the point after it is " + TextOf(*after) : "");
}

using Work =
    std::function<absl::StatusOr<backup::RestoreProgress>(OpenedBackup&, backup::RestoreOptions&)>;

absl::Status WorkOnBackup(Context& context, const BackupArguments& arguments, const Work& work) {
  Environment& environment = context.environment();
  FLOTILLA_ASSIGN_OR_RETURN(const auto opened,
                            OpenedBackup::Open(arguments.place, environment.in, arguments.scratch));
  FLOTILLA_ASSIGN_OR_RETURN(const WallTime time, ChooseTime(opened->catalog(), arguments.at));
  Ticker ticker(environment);
  backup::RestoreOptions options{.time = time, .prefix = arguments.prefix};
  options.now = [&environment] { return WallNow(environment); };
  options.on_progress = [&ticker](const backup::RestoreProgress& progress) {
    ticker.Show(progress, [&] {
      return std::to_string(progress.keys) + " keys, " + Megabytes(progress.bytes);
    });
  };
  const absl::StatusOr<backup::RestoreProgress> done = work(*opened, options);
  ticker.Clear();
  if (absl::IsOutOfRange(done.status())) {
    return absl::OutOfRangeError(std::string(done.status().message()) +
                                 NearestPoints(opened->catalog(), time));
  }
  FLOTILLA_RETURN_IF_ERROR(done.status());
  context.MakePrinter().Print(
      {{"time", TextOf(time)}, {"keys", done->keys, Field::Use::kValue}, {"bytes", done->bytes}});
  return absl::OkStatus();
}

absl::StatusOr<backup::Pruned> PruneFolder(Context& context, const BackupArguments& arguments) {
  struct stat folder {};
  const bool exists = ::stat(arguments.place.c_str(), &folder) == 0;
  if (arguments.place == "-" || (exists && !S_ISDIR(folder.st_mode))) {
    return absl::InvalidArgumentError("only a folder can be pruned, and " + arguments.place +
                                      " is none");
  }
  if (exists && !arguments.dry_run && ::geteuid() == 0 && folder.st_uid != 0) {
    return absl::InvalidArgumentError(
        "the folder's owner could not read what root writes; run this as user " +
        std::to_string(folder.st_uid));
  }
  FLOTILLA_ASSIGN_OR_RETURN(
      const auto opened,
      OpenedBackup::Open(arguments.place, context.environment().in, arguments.scratch));
  // The store of an opened backup never syncs.
  PosixDisk disk;
  backup::FolderStore store(disk, arguments.place);
  const backup::Workshop scratch = opened->workshop();
  return backup::Prune(store, {store, scratch.disk, scratch.engines, scratch.folder},
                       {.keep_last = arguments.keep_last.value_or(1),
                        .keep_within = arguments.keep_within,
                        .now = WallNow(context.environment()),
                        .dry_run = arguments.dry_run,
                        .patience = context.TimeoutOr(std::chrono::minutes(5)),
                        .wait = SleepFor});
}

const char* AdviceOnReading(const absl::Status& why, const char* otherwise) {
  if (absl::IsOutOfRange(why)) return "flotilla backup list shows the times that it has";
  if (absl::IsDataLoss(why)) return "fetch the backup again, or choose an earlier time with --at";
  if (absl::IsNotFound(why)) return "name the folder or archive of flotilla backup create";
  if (absl::IsInvalidArgument(why)) return "flotilla backup --help; docs/backup.md";
  return otherwise;
}

}  // namespace

ExitCode RunBackupCreate(Context& context, const BackupArguments& arguments) {
  Environment& environment = context.environment();
  const uint64_t rate = arguments.bytes_per_second.value_or(0);
  if (rate != 0 && rate < kLeastRate) {
    return ReportUsageError(environment.err, "--rate is below 100kB",
                            "--rate 20MB, or 0 for no limit");
  }
  if (arguments.place == "-" && (arguments.follow || environment.out_is_terminal)) {
    return ReportUsageError(
        environment.err,
        arguments.follow ? "--follow needs a folder" : "standard output is a terminal",
        "name a folder, or send one backup into a pipe or file");
  }
  const absl::Status created = Create(context, arguments);
  if (created.ok()) return kExitOk;
  if (absl::IsDataLoss(created)) {
    return Report(context, "backup create", created,
                  "put the file back from a copy of the backup, or name a new folder");
  }
  return Report(
      context, "backup create", created,
      absl::IsFailedPrecondition(created)
          ? "name a new folder"
          : "check the folder and the cluster, and run it again; earlier points are unharmed");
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
  return why.ok() ? kExitOk
                  : Report(context, "backup list", why, AdviceOnReading(why, "try again"));
}

ExitCode RunBackupVerify(Context& context, const BackupArguments& arguments) {
  const absl::Status why = WorkOnBackup(context, arguments, [](auto& opened, auto& options) {
    return backup::Verify(opened.catalog(), opened.workshop(), options);
  });
  if (why.ok()) return kExitOk;
  return Report(context, "backup verify", why,
                AdviceOnReading(why, "--scratch names a folder with room for a shard"));
}

ExitCode RunBackupRestore(Context& context, const BackupArguments& arguments) {
  const absl::Status why = WorkOnBackup(
      context, arguments,
      [&](auto& opened, auto& options) -> absl::StatusOr<backup::RestoreProgress> {
        FLOTILLA_ASSIGN_OR_RETURN(const auto cluster, Connect(context));
        options.on_begin = [&] {
          context.environment().err << "note:  if this is interrupted, repeat it with --at "
                                    << TextOf(options.time) << std::endl;
        };
        if (!arguments.without_users) {
          options.on_users = [&](const std::string& policy) {
            return RestoreUsers(context, *cluster, policy);
          };
        }
        return backup::Restore(opened.catalog(), opened.workshop(), *cluster, options);
      });
  if (why.ok()) return kExitOk;
  return Report(
      context, "backup restore", why,
      AdviceOnReading(why, absl::IsFailedPrecondition(why)
                               ? "start a new cluster, and keep clients away until the restore runs"
                               : "repeat it with the same --at; shards serve once it has ended"));
}

ExitCode RunBackupPrune(Context& context, const BackupArguments& arguments) {
  if (!arguments.keep_last.has_value() && !arguments.keep_within.has_value()) {
    return ReportUsageError(context.environment().err, "backup prune needs to know what to keep",
                            "--keep-within 7d, --keep-last 10, or both");
  }
  const absl::StatusOr<backup::Pruned> pruned = PruneFolder(context, arguments);
  if (!pruned.ok()) {
    const absl::Status& why = pruned.status();
    return Report(context, "backup prune", why,
                  absl::IsDataLoss(why)
                      ? "put the file back from a copy of the backup, or begin a new folder"
                      : AdviceOnReading(why, "run it again; the points to keep are unharmed"));
  }
  if (arguments.dry_run) context.environment().err << "note:  a dry run; nothing has changed\n";
  context.MakePrinter().Print({{"from", TextOf(pruned->first_time), Field::Use::kValue},
                               {"kept_points", pruned->kept_points},
                               {"removed_points", pruned->removed_points},
                               {"removed_bytes", pruned->removed_bytes},
                               {"written_bytes", pruned->written_bytes}});
  return kExitOk;
}

}  // namespace flotilla::cli
