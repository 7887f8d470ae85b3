#include "tests/support/tiny_leveldb.h"

#include <cstdint>
#include <string>
#include <vector>

#include "leveldb/options.h"
#include "leveldb/status.h"
#include "storage/leveldb/compaction_plan.h"

namespace flotilla::storage {
namespace {

LevelDBShape tiny;

}  // namespace

using MakeVersions = void(void* self, const void* name, leveldb::Options* options, void* tables,
                          const void* comparator);
MakeVersions MakeTinyVersions asm(
    "__wrap__ZN7leveldb10VersionSetC1ERKNSt7__cxx1112basic_stringIcSt11char_traitsIcESaIcEEE"
    "PKNS_7OptionsEPNS_10TableCacheEPKNS_21InternalKeyComparatorE");
MakeVersions MakeRealVersions asm(
    "__real__ZN7leveldb10VersionSetC1ERKNSt7__cxx1112basic_stringIcSt11char_traitsIcESaIcEEE"
    "PKNS_7OptionsEPNS_10TableCacheEPKNS_21InternalKeyComparatorE");

void SetLevelDBShape(const LevelDBShape& shape) {
  tiny = shape;
  least_level_sizes = shape.level1_bytes == 0 ? LevelSizes() : LevelSizes{shape.level1_bytes, 2};
}

// These options are the database's own, which it has just raised to its minimums.
void MakeTinyVersions(void* self, const void* name, leveldb::Options* options, void* tables,
                      const void* comparator) {
  if (tiny.memtable_bytes > 0) options->write_buffer_size = tiny.memtable_bytes;
  if (tiny.table_bytes > 0) options->max_file_size = tiny.table_bytes;
  if (tiny.block_bytes > 0) options->block_size = tiny.block_bytes;
  MakeRealVersions(self, name, options, tables, comparator);
}

}  // namespace flotilla::storage
