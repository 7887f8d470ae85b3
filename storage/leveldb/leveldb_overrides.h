// Replaces some internal functions of LevelDB 1.23, for which it has no options. The linker
// redirects LevelDB's own calls (--wrap in storage/CMakeLists.txt). The files on disk are
// unaffected.
//
// - Compaction::IsBaseLevelForKey: it can bring deleted rows back (leveldb_tombstones.cc).
// - crc32c::Extend: Debian builds LevelDB without the processor's CRC32C instruction.
// - MemTable: searching its skip list is the largest cost of a write (leveldb_memtable.cc).
// - VersionSet::LogAndApply: the sizes of LevelDB's levels are constants (compaction_plan.h).
// - VersionSet::PickCompaction, VersionSet::CompactRange and Compaction::IsTrivialMove: they ignore
//   the free space (leveldb_compactions.cc).
// - Version::UpdateStats: LevelDB compacts a table after one unsuccessful lookup per 16 KiB of its
//   size. That rule assumes a disk seek per lookup, but the bloom filter answers from memory. So
//   only a sample of those lookups is counted.
// - NewMergingIterator and NewTwoLevelIterator: one step of LevelDB's iterator may pass any number
//   of deleted rows or unreadable blocks. These two let MeteredIterator see that work.
#ifndef FLOTILLA_STORAGE_LEVELDB_LEVELDB_OVERRIDES_H_
#define FLOTILLA_STORAGE_LEVELDB_LEVELDB_OVERRIDES_H_

#include <cstdint>

namespace flotilla::storage {

// An unsuccessful lookup takes about a microsecond. Compacting 16 KiB takes several hundred.
inline constexpr uint32_t kGetsPerCountedSeek = 512;
// Makes this thread's sample independent of its earlier lookups, so that a simulation replays.
void RestartSeekSampling();

// The bytes that LevelDB has checksummed with base/crc32c.h on this thread. Without the redirection
// LevelDB would only be slower, so a test watches this.
uint64_t BytesChecksummedForLevelDB();

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_LEVELDB_OVERRIDES_H_
