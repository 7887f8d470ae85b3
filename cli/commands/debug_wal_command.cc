#include <string_view>

#include "base/posix/posix_disk.h"
#include "base/status_macros.h"
#include "cli/commands/debug_commands.h"
#include "storage/wal/log_dump.h"

namespace flotilla::cli {

ExitCode RunDebugWalDump(Context& context, const DebugWalArguments& arguments) {
  PosixDisk disk;
  std::ostream& out = context.environment().out;
  const auto format = context.options.output == OutputFormat::kJson ? storage::DumpFormat::kJson
                                                                    : storage::DumpFormat::kText;
  bool found = false;
  const absl::Status dumped =
      storage::DumpLog(disk, arguments.dir, format, [&](std::string_view line) {
        found = true;
        out << line << "\n";
      });
  if (dumped.ok() && found) return kExitOk;
  if (dumped.ok()) {
    return ReportUsageError(context.environment().err, arguments.dir + " contains no log segments",
                            "the log is inside the data directory: " + arguments.dir + "/log");
  }
  return ReportError(
      context.environment().err, "debug wal dump " + arguments.dir,
      Status(static_cast<StatusCode>(dumped.raw_code()), std::string(StdView(dumped.message()))),
      absl::IsDataLoss(dumped)
          ? "docs/disk-failures.md explains what to do about a damaged log"
          : "name the directory log/ of a stopped node, and run this as its owner");
}

}  // namespace flotilla::cli
