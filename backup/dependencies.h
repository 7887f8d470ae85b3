// The steps of a transaction across shards name the entries that they depend on (decision 38). A
// restore that has an entry must have those too, or it could hold half a transaction.
#ifndef FLOTILLA_BACKUP_DEPENDENCIES_H_
#define FLOTILLA_BACKUP_DEPENDENCIES_H_

#include <map>
#include <vector>

#include "absl/status/statusor.h"
#include "backup/catalog.h"
#include "backup/store.h"
#include "raft/types.h"

namespace flotilla::backup {

// The last entry of each shard that a restore has.
using Cuts = std::map<ShardId, LogIndex>;

bool HasTxnSteps(const raft::Entry& entry);

// Moves the cuts forward until they include all that their entries depend on, and extends the
// recipes to reach them. kOutOfRange: the backup lacks such an entry.
absl::Status IncludeDependencies(const Catalog& catalog, Store& store, std::vector<Recipe>& recipes,
                                 Cuts& cuts);

// Returns the last entry of the recipe up to which all dependencies lie within `cuts`.
absl::StatusOr<LogIndex> LastEntryCoveredBy(const Cuts& cuts, Store& store, const Recipe& recipe);

}  // namespace flotilla::backup

#endif  // FLOTILLA_BACKUP_DEPENDENCIES_H_
