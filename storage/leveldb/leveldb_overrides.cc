#include "storage/leveldb/leveldb_overrides.h"

#include <cstddef>

#include "base/crc32c.h"
#include "storage/leveldb/memory_only.h"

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
  return MemoryOnly::Bound(RealMerge(comparator, children, count));
}

leveldb::Iterator* BoundedWalk(leveldb::Iterator* index, void* open_block, void* argument,
                               const void* options) {
  return RealWalk(MemoryOnly::Bound(index), open_block, argument, options);
}

uint64_t BytesChecksummedForLevelDB() { return checksummed_bytes; }

}  // namespace flotilla::storage
