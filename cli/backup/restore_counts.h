// The result of a restore into a running cluster, from a backup or from a kept replica.
#ifndef FLOTILLA_CLI_BACKUP_RESTORE_COUNTS_H_
#define FLOTILLA_CLI_BACKUP_RESTORE_COUNTS_H_

#include "backup/live_restore.h"
#include "cli/io/context.h"
#include "cli/io/printer.h"

namespace flotilla::cli {

// Prints the fields of `row`, followed by the counts.
void PrintRestoreCounts(Context& context, Row row, const backup::LiveRestoreProgress& done,
                        bool dry_run);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_BACKUP_RESTORE_COUNTS_H_
