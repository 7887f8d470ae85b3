#include "storage/leveldb/leveldb_overrides.h"

#include <cstddef>

#include "base/crc32c.h"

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

uint32_t ExtendLevelDBCrc(uint32_t crc, const char* data, size_t size) {
  checksummed_bytes += size;
  return ExtendCrc32c(crc, {data, size});
}

// Returns whether a compaction is due.
bool SampleSeek(void* version, const void* stats) {
  return ++gets_on_this_thread % kGetsPerCountedSeek == 0 && CountSeek(version, stats);
}

uint64_t BytesChecksummedForLevelDB() { return checksummed_bytes; }

}  // namespace flotilla::storage
