// Finds the entry of each shard's log at which a chosen time lies.
#ifndef FLOTILLA_BACKUP_LOG_CUT_H_
#define FLOTILLA_BACKUP_LOG_CUT_H_

#include <vector>

#include "absl/status/status.h"
#include "backup/catalog.h"
#include "backup/store.h"
#include "raft/types.h"

namespace flotilla::backup {

// False for what an idle cluster logs, such as the ticks of expiry. A restore gives the same
// result without those entries, because keys end by the wall clock there.
bool ChangesData(const raft::Entry& entry);

// Ends the recipes at `time`, by the stamps of the entries in the interval. kOutOfRange: a clock
// was wrong, and a write could lie on either side. A point's own time never has that problem.
absl::Status CutLogs(Store& store, const Interval& interval, WallTime time,
                     std::vector<Recipe>& recipes);

}  // namespace flotilla::backup

#endif  // FLOTILLA_BACKUP_LOG_CUT_H_
