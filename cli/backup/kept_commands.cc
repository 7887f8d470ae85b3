#include "cli/backup/kept_commands.h"

#include <chrono>
#include <filesystem>
#include <functional>
#include <system_error>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/time/time.h"
#include "backup/hint.h"
#include "backup/live_restore.h"
#include "base/status_macros.h"
#include "cli/backup/kept_diff.h"
#include "cli/backup/opened_backup.h"
#include "cli/backup/restore_counts.h"
#include "cli/io/client_port.h"
#include "cli/io/entry_fields.h"
#include "cli/io/progress.h"
#include "cli/records/record_writer.h"
#include "kv/expiry.h"
#include "kv/metadata/metadata.h"
#include "storage/snapshot/kept_replica.h"

namespace flotilla::cli {

namespace {

WallTime KeptNow(Context& context) {
  return WallTime(context.environment().wall_time().time_since_epoch());
}

absl::Status NoKeptReplica(const std::string& dir) {
  return backup::WithHint(absl::NotFoundError(dir + " is not a kept replica"),
                          "flotilla kept list DATA_DIR shows those of a node");
}

ExitCode ReportKeptError(Context& context, const absl::Status& why) {
  // Every command is safe to repeat, so the outcome of its last call does not matter.
  const Status last = FromAbsl(why);
  const Status status(last.code(), last.message(), last.reason());
  if (IsFromCluster(why)) return context.Report(context.command, status);
  std::string hint = backup::HintOf(why);
  if (hint.empty() && absl::IsDataLoss(why)) {
    hint =
        "the kept replica is damaged; look for another on the shard's other nodes, or use a backup";
  } else if (hint.empty()) {
    hint = "run it on the node's machine as the node's user, with room for a copy in --scratch";
  }
  return ReportError(context.environment().err, context.command, status, hint);
}

ExitCode WorkOnKept(Context& context, const KeptArguments& arguments,
                    absl::FunctionRef<absl::Status(const backup::RebuiltShard&)> work) {
  const auto open_and_work = [&]() -> absl::Status {
    FLOTILLA_ASSIGN_OR_RETURN(const auto opened,
                              OpenedBackup::WithoutCatalog(arguments.dir, arguments.scratch));
    const auto shard = backup::RebuiltShard::FromKept(opened->workshop(), arguments.dir);
    if (absl::IsNotFound(shard.status())) return NoKeptReplica(arguments.dir);
    FLOTILLA_RETURN_IF_ERROR(shard.status());
    if ((*shard)->applied().descriptor.shard != kv::kMetadataShard) return work(**shard);
    context.environment().err << "note:  this replica is of the metadata shard, which has no keys; "
                                 "check flotilla node list and flotilla cluster settings\n";
    return absl::OkStatus();
  };
  const absl::Status done = open_and_work();
  return done.ok() ? kExitOk : ReportKeptError(context, done);
}

absl::Status ExportKept(Context& context, const KeptArguments& arguments,
                        const backup::RebuiltShard& shard) {
  std::ostream& out = context.environment().out;
  RecordWriter writer(RecordFormat::kJson, /*counted=*/true);
  Progress progress(context.environment(), "export", std::nullopt);
  const auto write = [&](const std::string& text) {
    progress.Add(text.size());
    return (out << text).good() ? absl::OkStatus()
                                : absl::InternalError("the output cannot be written");
  };
  const absl::Status exported = shard.ForEachKey(
      arguments.prefix, [&](uint32_t database, std::string_view key, const kv::DataRow& row) {
        const uint64_t expiry = row.expiry.is_set() ? row.expiry.unix_ms : 0;
        writer.set_database(database);
        if (!row.is_collection()) return write(writer.Add(key, row.value, expiry));
        const auto write_part = [&](const CollectionPart& part) {
          return write(writer.Add(key, part, expiry));
        };
        CollectionParts parts(row.type, write_part);
        FLOTILLA_RETURN_IF_ERROR(shard.ForEachElement(
            database, key, row.type, std::bind_front(&CollectionParts::Add, &parts)));
        return parts.Finish();
      });
  progress.Clear();
  out << writer.End(/*whole=*/exported.ok());
  FLOTILLA_RETURN_IF_ERROR(exported);
  if (!out.flush().good()) return absl::InternalError("the output cannot be written");
  context.environment().err << "exported " << progress.Summary() << "\n";
  return absl::OkStatus();
}

absl::Status RestoreKept(Context& context, const KeptArguments& arguments,
                         const backup::RebuiltShard& shard) {
  DatabaseWriters writers(context.databases(), context.TimeoutOr(std::chrono::seconds(60)),
                          arguments.overwrite);
  Progress progress(context.environment(), "restore", std::nullopt);
  const backup::LiveRestoreOptions options{
      .prefix = arguments.prefix,
      .new_prefix = arguments.prefix,
      .dry_run = arguments.dry_run,
      .now = [&context] { return KeptNow(context); },
      .on_progress = [&progress](const backup::LiveRestoreProgress&) { progress.Add(0); }};
  FLOTILLA_ASSIGN_OR_RETURN(
      const backup::LiveRestoreProgress done,
      backup::RestoreLive(shard, std::bind_front(&DatabaseWriters::Get, &writers), options));
  progress.Clear();
  FLOTILLA_RETURN_IF_ERROR(ToAbsl(context.databases().ConfirmCluster()));
  PrintRestoreCounts(context, {}, done, arguments.dry_run);
  return absl::OkStatus();
}

// A node's own directories have no subdirectory `state`, so a mistyped path deletes none of them.
absl::Status DiscardKept(const std::string& path) {
  // Through a symbolic link, only the link would go.
  std::error_code unknown;
  const std::string dir = std::filesystem::canonical(path, unknown);
  if (unknown) return NoKeptReplica(path);
  PosixDisk disk;
  FLOTILLA_ASSIGN_OR_RETURN(const bool has_state, disk.Exists(storage::KeptStatePath(dir)));
  const absl::Status described = storage::ReadKeptDescription(disk, dir).status();
  if (!has_state || absl::IsNotFound(described)) return NoKeptReplica(dir);
  // The description goes last, so that an interrupted run can be repeated.
  FLOTILLA_RETURN_IF_ERROR(disk.RemoveTree(storage::KeptStatePath(dir)));
  return disk.RemoveTree(dir);
}

}  // namespace

ExitCode RunKeptList(Context& context, const KeptArguments& arguments) {
  std::error_code unknown;
  if (!std::filesystem::exists(JoinPath(arguments.dir, "log"), unknown) && !unknown) {
    return ReportUsageError(context.environment().err, arguments.dir + " is not a data directory",
                            "name the node's --data-dir");
  }
  PosixDisk disk;
  const auto all = storage::ListKeptReplicas(disk, arguments.dir);
  if (!all.ok()) return ReportKeptError(context, all.status());
  Printer printer = context.MakePrinter();
  for (const auto& [dir, kept] : *all) {
    const absl::Time time = absl::FromUnixNanos(kept.time.time_since_epoch().count());
    printer.Print(
        {{"path", dir, Field::Use::kValue},
         {"shard", kept.shard == kv::kMetadataShard ? uint64_t{0} : kept.shard.value()},
         {"cause",
          std::string(kept.cause == storage::KeepCause::kOutvoted ? "outvoted" : "contradicted")},
         {"time", kept.replica.is_none()
                      ? "unknown, because KEPT is damaged"
                      : absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", time, absl::UTCTimeZone())}});
  }
  if (all->empty()) context.Confirm("This node keeps no replica.");
  return kExitOk;
}

ExitCode RunKeptExport(Context& context, const KeptArguments& arguments) {
  return WorkOnKept(context, arguments,
                    [&](const auto& shard) { return ExportKept(context, arguments, shard); });
}

ExitCode RunKeptDiff(Context& context, const KeptArguments& arguments) {
  if (context.Connect() == nullptr) return kExitUsage;
  uint64_t differences = 0;
  const ExitCode code = WorkOnKept(context, arguments, [&](const backup::RebuiltShard& shard) {
    Printer printer = context.MakePrinter();
    Progress progress(context.environment(), "compare", std::nullopt);
    const auto show = [&](uint32_t database, std::string_view key, std::string_view difference) {
      progress.Add(key.size());
      if (difference.empty()) return;
      progress.Clear();
      ++differences;
      printer.Print({{"difference", std::string(difference)},
                     {"database", uint64_t{database}},
                     {"key", std::string(key), Field::Use::kValue}});
    };
    return CompareWithCluster(shard, context.databases(), arguments.prefix,
                              kv::UnixMillis(KeptNow(context)), show);
  });
  if (code != kExitOk) return code;
  context.Confirm(differences == 0 ? "The cluster has the same keys and values."
                                   : "The two differ in " + CountOfKeys(differences) + ".");
  return differences == 0 ? kExitOk : kExitNotFound;
}

ExitCode RunKeptRestore(Context& context, const KeptArguments& arguments) {
  if (context.Connect() == nullptr) return kExitUsage;
  return WorkOnKept(context, arguments,
                    [&](const auto& shard) { return RestoreKept(context, arguments, shard); });
}

ExitCode RunKeptDiscard(Context& context, const KeptArguments& arguments) {
  if (const absl::Status gone = DiscardKept(arguments.dir); !gone.ok()) {
    return ReportKeptError(context, gone);
  }
  context.Confirm("Deleted " + arguments.dir + ".");
  return kExitOk;
}

}  // namespace flotilla::cli
