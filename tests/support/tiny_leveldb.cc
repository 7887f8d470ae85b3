#include "tests/support/tiny_leveldb.h"

#include <cstdint>
#include <string>
#include <vector>

#include "base/check.h"
#include "leveldb/options.h"
#include "leveldb/status.h"
#include "storage/leveldb/leveldb_layouts.h"

namespace flotilla::storage {
namespace {

constexpr int kLevels = 7;
LevelDBShape tiny;

}  // namespace

struct LevelDBVersionLayout {  // Version
  void* owner;
  void* neighbours[2];
  int references;
  std::vector<LevelDBTableLayout*> tables[kLevels];
  void* table_with_many_seeks;
  int its_level;
  double fullness;  // From 1 on, the fullest level is compacted.
  int fullest_level;
};
struct LevelDBVersionsLayout {  // the start of VersionSet
  void* env;
  std::string name;
  void* options_cache_and_comparator[4];
  uint64_t numbers[5];
  void* manifest[2];
  LevelDBVersionLayout list_head;
  LevelDBVersionLayout* current;
};

using MakeVersions = void(void* self, const void* name, leveldb::Options* options, void* tables,
                          const void* comparator);
MakeVersions MakeTinyVersions asm(
    "__wrap__ZN7leveldb10VersionSetC1ERKNSt7__cxx1112basic_stringIcSt11char_traitsIcESaIcEEE"
    "PKNS_7OptionsEPNS_10TableCacheEPKNS_21InternalKeyComparatorE");
MakeVersions MakeRealVersions asm(
    "__real__ZN7leveldb10VersionSetC1ERKNSt7__cxx1112basic_stringIcSt11char_traitsIcESaIcEEE"
    "PKNS_7OptionsEPNS_10TableCacheEPKNS_21InternalKeyComparatorE");
using ApplyEdit = leveldb::Status(LevelDBVersionsLayout* versions, void* edit, void* mutex);
ApplyEdit ApplyToTinyLevels asm(
    "__wrap__ZN7leveldb10VersionSet11LogAndApplyEPNS_11VersionEditEPNS_4port5MutexE");
ApplyEdit ApplyToRealLevels asm(
    "__real__ZN7leveldb10VersionSet11LogAndApplyEPNS_11VersionEditEPNS_4port5MutexE");

void SetLevelDBShape(const LevelDBShape& shape) { tiny = shape; }

// These options are the database's own, which it has just raised to its minimums.
void MakeTinyVersions(void* self, const void* name, leveldb::Options* options, void* tables,
                      const void* comparator) {
  if (tiny.memtable_bytes > 0) options->write_buffer_size = tiny.memtable_bytes;
  if (tiny.table_bytes > 0) options->max_file_size = tiny.table_bytes;
  if (tiny.block_bytes > 0) options->block_size = tiny.block_bytes;
  MakeRealVersions(self, name, options, tables, comparator);
}

leveldb::Status ApplyToTinyLevels(LevelDBVersionsLayout* versions, void* edit, void* mutex) {
  leveldb::Status applied = ApplyToRealLevels(versions, edit, mutex);
  if (tiny.level1_bytes == 0) return applied;
  LevelDBVersionLayout& version = *versions->current;
  FLOTILLA_CHECK(version.owner == versions);
  for (int level = 1; level < kLevels - 1; ++level) {
    uint64_t bytes = 0;
    for (const LevelDBTableLayout* table : version.tables[level]) bytes += table->bytes;
    const double fullness =
        static_cast<double>(bytes) / static_cast<double>(tiny.level1_bytes << (level - 1));
    if (fullness <= version.fullness) continue;
    version.fullness = fullness;
    version.fullest_level = level;
  }
  return applied;
}

}  // namespace flotilla::storage
