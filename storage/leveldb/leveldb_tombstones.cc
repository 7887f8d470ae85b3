// Keeps LevelDB 1.23 from dropping a tombstone that still hides a value (google/leveldb#320).
//
// While a view is open, a key can have several rows in one level, and a table can end between them:
//
//   level n      [a ... c]
//   level n + 1  [a ....... k deleted] [k = value ... z]
//
// A compaction of [a ... c] takes only the first table of level n + 1. It looks for older rows of k
// in the deeper levels alone, finds none, and drops the tombstone, which brings the value back.
//
// Here the tombstone stays until a compaction has both tables. That also protects the tables that
// earlier releases have written, and no compaction grows, which matters on a full disk.
#include <string>
#include <vector>

#include "base/check.h"
#include "leveldb/slice.h"
#include "storage/leveldb/leveldb_layouts.h"

namespace flotilla::storage {

using TombstoneRule = bool(LevelDBCompactionLayout* compaction, const leveldb::Slice& key);
TombstoneRule MayDropTombstone asm(
    "__wrap__ZN7leveldb10Compaction17IsBaseLevelForKeyERKNS_5SliceE");
TombstoneRule IsAbsentBelow asm("__real__ZN7leveldb10Compaction17IsBaseLevelForKeyERKNS_5SliceE");
using FindTables = void(void* version, int level, const std::string* first_row,
                        const std::string* last_row, std::vector<LevelDBTableLayout*>* tables);
FindTables FindTablesWithKeys asm(
    "_ZN7leveldb7Version20GetOverlappingInputsEiPKNS_11InternalKeyES3_"
    "PSt6vectorIPNS_12FileMetaDataESaIS6_EE");

namespace {

// Older rows sort later, so only the last key of the inputs can have some in another table.
bool ContinuesAfterInputs(const LevelDBCompactionLayout& compaction, const leveldb::Slice& key) {
  if (compaction.lower_inputs.empty()) return false;
  const LevelDBTableLayout* const last = compaction.lower_inputs.back();
  const std::string& row = last->last_row;
  if (key != leveldb::Slice(row.data(), row.size() - kKeyTrailerBytes)) return false;
  std::vector<LevelDBTableLayout*> with_key;
  FindTablesWithKeys(compaction.version, compaction.level + 1, &row, &row, &with_key);
  FLOTILLA_CHECK(!with_key.empty());
  return with_key.back() != last;
}

}  // namespace

bool MayDropTombstone(LevelDBCompactionLayout* compaction, const leveldb::Slice& key) {
  return IsAbsentBelow(compaction, key) && !ContinuesAfterInputs(*compaction, key);
}

}  // namespace flotilla::storage
