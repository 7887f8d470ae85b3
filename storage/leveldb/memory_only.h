// While one of these lives, LevelDB's files serve its thread only from the page cache, and new
// iterators do only a bounded amount of work. LevelDB passes a refusal on and stays usable. RocksDB
// has options for this: kBlockCacheTier, no_slowdown and max_skippable_internal_keys.
#ifndef FLOTILLA_STORAGE_LEVELDB_MEMORY_ONLY_H_
#define FLOTILLA_STORAGE_LEVELDB_MEMORY_ONLY_H_

#include <cstddef>

#include "leveldb/iterator.h"
#include "leveldb/status.h"

namespace flotilla::storage {

class MemoryOnly {
 public:
  // Iterators fail once they have passed so many bytes of rows, deleted and replaced ones included.
  explicit MemoryOnly(size_t scan_bytes = 0) : scan_bytes_(scan_bytes) { on_this_thread = this; }
  ~MemoryOnly() { on_this_thread = nullptr; }
  MemoryOnly(const MemoryOnly&) = delete;
  MemoryOnly& operator=(const MemoryOnly&) = delete;

  static bool active() { return on_this_thread != nullptr; }
  // Also ends all iterators, which would otherwise try every later block. Precondition: active().
  static leveldb::Status Refuse();
  // Takes one of LevelDB's internal iterators, and returns the one to use in its place.
  static leveldb::Iterator* Bound(leveldb::Iterator* rows);

  size_t scan_bytes_left() const { return scan_bytes_; }

 private:
  static inline thread_local MemoryOnly* on_this_thread = nullptr;
  size_t scan_bytes_;
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_MEMORY_ONLY_H_
