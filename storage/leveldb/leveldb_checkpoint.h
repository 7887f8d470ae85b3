// Copies an open LevelDB database without stopping it, by hard links.
#ifndef FLOTILLA_STORAGE_LEVELDB_LEVELDB_CHECKPOINT_H_
#define FLOTILLA_STORAGE_LEVELDB_LEVELDB_CHECKPOINT_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "base/disk.h"
#include "storage/leveldb/leveldb_env.h"
#include "storage/leveldb/leveldb_manifest.h"

namespace flotilla::storage {

// Makes `dir` an independent copy of the database in `from`. Copies the synced part of the
// MANIFEST and hard-links the tables it names, which are immutable. Returns the copy's note. Only
// the copy's tables are durable; opening it for writing creates a durable MANIFEST and CURRENT.
// The copy hides the writes after `last_sequence`. kDataLoss: the database has lost a file.
absl::StatusOr<ManifestPosition> CopyLevelDB(Disk& disk, LevelDBEnv& env, const std::string& from,
                                             const std::string& dir,
                                             std::optional<uint64_t> last_sequence = std::nullopt);

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_LEVELDB_CHECKPOINT_H_
