// Finds the entry of each shard's log at which a chosen time lies.
#ifndef FLOTILLA_BACKUP_LOG_CUT_H_
#define FLOTILLA_BACKUP_LOG_CUT_H_

#include <vector>

#include "absl/status/statusor.h"
#include "backup/catalog.h"
#include "backup/store.h"
#include "raft/types.h"

namespace flotilla::backup {

// False for what an idle cluster logs, such as the ticks of expiry. A restore gives the same
// result without those entries, because keys end by the wall clock there. Nor does it need
// the steps of a transaction that follow its decision.
bool ChangesData(const raft::Entry& entry);

// Returns recipes that end at `time`, by the stamps of the entries, or as much later as keeps every
// transaction whole. kOutOfRange: the backup lacks that time, or a clock was wrong and a write
// could lie on either side. A point's own time never has that problem.
absl::StatusOr<std::vector<Recipe>> CutLogs(const Catalog& catalog, Store& store, WallTime time);

}  // namespace flotilla::backup

#endif  // FLOTILLA_BACKUP_LOG_CUT_H_
