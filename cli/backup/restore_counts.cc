#include "cli/backup/restore_counts.h"

#include "cli/io/entry_fields.h"

namespace flotilla::cli {

void PrintRestoreCounts(Context& context, Row row, const backup::LiveRestoreProgress& done,
                        bool dry_run) {
  row.insert(row.end(), {{"restored", done.restored, Field::Use::kValue},
                         {"overwritten", done.overwritten},
                         {"skipped", done.skipped},
                         {"expired", done.expired}});
  context.MakePrinter().Print(row);
  context.Confirm(
      (dry_run ? "Would restore " : "Restored ") + CountOfKeys(done.restored) + "." +
      (done.skipped > 0 ? " Skipped keys already exist; --overwrite replaces them." : ""));
}

}  // namespace flotilla::cli
