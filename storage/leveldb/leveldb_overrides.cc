#include "storage/leveldb/leveldb_overrides.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/check.h"
#include "base/crc32c.h"
#include "storage/leveldb/leveldb_env.h"
#include "storage/leveldb/metered_iterator.h"

namespace flotilla::storage {
namespace {

thread_local uint64_t checksummed_bytes = 0;
thread_local uint32_t gets_on_this_thread = 0;

}  // namespace

// LevelDB installs no headers for these. A member function takes its object as the first argument.
uint32_t ExtendLevelDBCrc(uint32_t crc, const char* data,
                          size_t size) asm("__wrap__ZN7leveldb6crc32c6ExtendEjPKcm");
bool SampleSeek(void* version,
                const void* stats) asm("__wrap__ZN7leveldb7Version11UpdateStatsERKNS0_8GetStatsE");
bool CountSeek(void* version,
               const void* stats) asm("__real__ZN7leveldb7Version11UpdateStatsERKNS0_8GetStatsE");
using Merge = leveldb::Iterator*(const void* comparator, leveldb::Iterator** children, int count);
Merge BoundedMerge asm("__wrap__ZN7leveldb18NewMergingIteratorEPKNS_10ComparatorEPPNS_8IteratorEi");
Merge RealMerge asm("__real__ZN7leveldb18NewMergingIteratorEPKNS_10ComparatorEPPNS_8IteratorEi");
using WalkIndex = leveldb::Iterator*(leveldb::Iterator* index, void* open_block, void* argument,
                                     const void* options);
WalkIndex BoundedWalk asm(
    "__wrap__ZN7leveldb19NewTwoLevelIteratorEPNS_8IteratorEPFS1_PvRKNS_11ReadOptionsERKNS_5SliceEE"
    "S2_S5_");
WalkIndex RealWalk asm(
    "__real__ZN7leveldb19NewTwoLevelIteratorEPNS_8IteratorEPFS1_PvRKNS_11ReadOptionsERKNS_5SliceEE"
    "S2_S5_");

using LogAndApply = leveldb::Status(LevelDBVersionsLayout* versions, void* edit, void* mutex);
LogAndApply ApplyEditAndPlan asm(
    "__wrap__ZN7leveldb10VersionSet11LogAndApplyEPNS_11VersionEditEPNS_4port5MutexE");
LogAndApply ApplyRealEdit asm(
    "__real__ZN7leveldb10VersionSet11LogAndApplyEPNS_11VersionEditEPNS_4port5MutexE");

// It holds the database's lock, and runs in the only job that reads the size of tables.
leveldb::Status ApplyEditAndPlan(LevelDBVersionsLayout* versions, void* edit, void* mutex) {
  leveldb::Status applied = ApplyRealEdit(versions, edit, mutex);
  auto* const env = dynamic_cast<LevelDBEnv*>(versions->env);
  if (!applied.ok() || env == nullptr) return applied;
  LevelDBVersionLayout& version = *versions->current;
  FLOTILLA_CHECK(version.owner == versions);
  CompactionPlan::Tables tables{.level0_files = static_cast<int>(version.tables[0].size())};
  for (int level = 0; level < kLevelCount; ++level) {
    tables.bytes[level] = BytesOfTables(version.tables[level]);
    for (const LevelDBTableLayout* const table : version.tables[level])
      tables.largest_bytes = std::max<uint64_t>(tables.largest_bytes, table->bytes);
  }
  leveldb::Options& options = *versions->options;
  const CompactionPlan plan = env->UpdatePlan(tables, options.write_buffer_size);
  const CompactionPlan::Choice next = plan.Next();
  version.fullest_level = next.level;
  version.fullness = next.fullness;
  // A reader that opens a table copies the options without the mutex, but never uses this field.
  options.max_file_size = std::max<size_t>(options.max_file_size, plan.TableBytes());
  return applied;
}

uint32_t ExtendLevelDBCrc(uint32_t crc, const char* data, size_t size) {
  checksummed_bytes += size;
  return ExtendCrc32c(crc, {data, size});
}

void RestartSeekSampling() { gets_on_this_thread = 0; }

// Returns whether a compaction is due.
bool SampleSeek(void* version, const void* stats) {
  return ++gets_on_this_thread % kGetsPerCountedSeek == 0 && CountSeek(version, stats);
}

leveldb::Iterator* BoundedMerge(const void* comparator, leveldb::Iterator** children, int count) {
  return MeteredIterator::Wrap(RealMerge(comparator, children, count),
                               std::exchange(MeteredIterator::next_walk, nullptr));
}

leveldb::Iterator* BoundedWalk(leveldb::Iterator* index, void* open_block, void* argument,
                               const void* options) {
  return RealWalk(MeteredIterator::Wrap(index, /*walk=*/nullptr), open_block, argument, options);
}

uint64_t BytesChecksummedForLevelDB() { return checksummed_bytes; }

}  // namespace flotilla::storage
