// Looks at a LevelDB directory before LevelDB does, and decides what a crash explains and what is
// damage. LevelDB itself would take a cut MANIFEST for its end, and find a short table only when it
// reads it.
#ifndef FLOTILLA_STORAGE_LEVELDB_LEVELDB_RECOVERY_H_
#define FLOTILLA_STORAGE_LEVELDB_LEVELDB_RECOVERY_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/disk.h"
#include "storage/leveldb/leveldb_table_check.h"

namespace flotilla::storage {

// What LevelDB puts into its directory.
struct LevelDBFileName {
  enum class Kind { kLog, kTable, kManifest, kTemporary, kOther };
  Kind kind = Kind::kOther;
  uint64_t number = 0;

  // Of a path or a bare name.
  static LevelDBFileName Parse(std::string_view path);
};
std::string LevelDBManifestName(uint64_t number);
std::string LevelDBLogName(uint64_t number);
std::string LevelDBTableName(uint64_t number);

struct DirState {
  // CURRENT exists, so there is a database.
  bool exists = false;
  // The MANIFEST that CURRENT names, and how many of its bytes LevelDB may see.
  uint64_t manifest_number = 0;
  uint64_t manifest_bytes = 0;
  // The tables that it names, by number.
  std::map<uint64_t, TableIdentity> tables;
};

// Whether the sizes and first keys of all tables are checked at once. There may be thousands.
enum class TableSizes { kChecked, kKnown };

// `note` is what the last compaction of the Raft log remembered (DurablePoint::note), empty when
// none. kDataLoss when the directory lacks anything that was synced: a file, a table's full size, a
// record of the MANIFEST. A directory whose creation was interrupted does not exist.
absl::StatusOr<DirState> InspectLevelDBDir(Disk& disk, const std::string& dir,
                                           std::string_view note,
                                           TableSizes sizes = TableSizes::kChecked);

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_LEVELDB_RECOVERY_H_
