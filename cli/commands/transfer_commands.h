// import and export: many records at once. Export writes what import reads.
#ifndef FLOTILLA_CLI_COMMANDS_TRANSFER_COMMANDS_H_
#define FLOTILLA_CLI_COMMANDS_TRANSFER_COMMANDS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "cli/io/context.h"
#include "cli/records/record.h"
#include "flotilla/types.h"

namespace flotilla::cli {

struct ImportArguments {
  std::optional<std::string> file;  // none or "-": standard input
  InputOptions input;
  bool dry_run = false;
  std::optional<bool> whole;  // whether an export must be whole; by default, in a file
  size_t in_flight = 4096;
};
// Puts every record, thousands concurrently, keeping the order of records with the same key. Stops
// at the first failure and reports how many leading records are stored. Importing those again is
// safe, and --skip leaves them out.
ExitCode RunImport(Context& context, const ImportArguments& arguments);

struct ExportArguments {
  std::optional<std::string> file;  // none or "-": standard output
  RecordFormat format = RecordFormat::kJson;
  std::optional<bool> count;  // by default, JSON carries it
  KeyRange range;
  bool stale = false;
  bool snapshot = false;
  bool only_strings = false;
  std::optional<uint32_t> database;  // none: all
};
ExitCode RunExport(Context& context, const ExportArguments& arguments);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COMMANDS_TRANSFER_COMMANDS_H_
