// Declares the options of import and export.
#ifndef FLOTILLA_CLIENT_CLI_TRANSFER_OPTIONS_H_
#define FLOTILLA_CLIENT_CLI_TRANSFER_OPTIONS_H_

#include "client/cli/commands/transfer_commands.h"
#include <CLI/CLI.hpp>

namespace flotilla::client::cli {

// The arguments outlive the parsing.
void AddImportOptions(CLI::App& command, ImportArguments& arguments);
void AddExportOptions(CLI::App& command, ExportArguments& arguments);

}  // namespace flotilla::client::cli

#endif  // FLOTILLA_CLIENT_CLI_TRANSFER_OPTIONS_H_
