// Declares the options of import and export.
#ifndef FLOTILLA_CLI_TRANSFER_OPTIONS_H_
#define FLOTILLA_CLI_TRANSFER_OPTIONS_H_

#include "cli/commands/transfer_commands.h"
#include <CLI/CLI.hpp>

namespace flotilla::client::cli {

// The arguments outlive the parsing.
void AddImportOptions(CLI::App& command, ImportArguments& arguments);
void AddExportOptions(CLI::App& command, ExportArguments& arguments);

}  // namespace flotilla::client::cli

#endif  // FLOTILLA_CLI_TRANSFER_OPTIONS_H_
