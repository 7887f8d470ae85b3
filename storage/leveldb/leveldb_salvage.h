// Reads what is left of a damaged database, without opening it in LevelDB and without changing it.
//
// LevelDB passes over a damaged block, and would then show the older versions and deleted rows that
// the block has replaced. Here a row counts only if no newer table may have an unreadable version.
#ifndef FLOTILLA_STORAGE_LEVELDB_LEVELDB_SALVAGE_H_
#define FLOTILLA_STORAGE_LEVELDB_LEVELDB_SALVAGE_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "base/disk.h"
#include "storage/partial_state.h"

namespace flotilla::storage {

// Reads all tables once. Returns the state of the last flush, and then the state before each flush
// whose table is damaged and has not been compacted. They are for one thread, and use `disk`.
//
// kDataLoss if the MANIFEST is damaged, because only it tells which tables are current.
absl::StatusOr<std::vector<PartialState>> SalvageLevelDB(Disk& disk, const std::string& dir,
                                                         std::string_view note);

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_LEVELDB_SALVAGE_H_
