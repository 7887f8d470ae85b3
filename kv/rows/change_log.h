// Writes, trims and reads the rows of a shard's history (kv/history.h). An error means a damaged
// engine.
#ifndef FLOTILLA_KV_ROWS_CHANGE_LOG_H_
#define FLOTILLA_KV_ROWS_CHANGE_LOG_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kv/applied_state.h"
#include "kv/commands/history_operations.h"
#include "kv/history.h"
#include "kv/rows/command_scope.h"
#include "kv/rows/history_rows.h"
#include "storage/engine.h"

namespace flotilla::kv {

// The change alone has taken `later_revision`, or else the row's version.
void RecordChange(const CommandScope& scope, Change::Type type, Row row,
                  uint64_t later_revision = 0);
// Rewrites the changes that RecordIntents has recorded for the part, if any. They keep their size.
absl::Status SetOutcomeOfChanges(const CommandScope& scope, const TxnPart& part,
                                 Change::Outcome outcome);

// Moves a page of the oldest changes to `removed`, and returns whether all that are due have gone.
absl::StatusOr<bool> TrimChanges(const CommandScope& scope, const TrimHistory& trim,
                                 std::vector<ChangeRow>& removed);

absl::StatusOr<ChangeRow> ReadSavedChange(const RowSource& rows, const RangeRow& range,
                                          uint64_t number);

// Returns the changes to the slots that are both asked for and owned.
absl::StatusOr<ChangePage> ReadChangePage(const storage::StateReader& state,
                                          const AppliedState& as_of, const ReadChanges& read);
// Returns the rows of the read's result, as ReadChanges describes them.
std::vector<std::optional<Row>> KeysOfOpenTxns(const AppliedState& as_of, const ReadChanges& read);

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_ROWS_CHANGE_LOG_H_
