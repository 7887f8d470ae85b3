// While one of these lives, LevelDB's files serve its thread only from the page cache, and new
// iterators do only a bounded amount of work. LevelDB passes a refusal on and stays usable. RocksDB
// has options for this: kBlockCacheTier, no_slowdown and max_skippable_internal_keys.
#ifndef FLOTILLA_STORAGE_LEVELDB_MEMORY_ONLY_H_
#define FLOTILLA_STORAGE_LEVELDB_MEMORY_ONLY_H_

#include <algorithm>
#include <cstddef>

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
  static leveldb::Status Refuse() {
    on_this_thread->scan_bytes_ = 0;
    return NotInMemory();
  }
  static leveldb::Status NotInMemory() { return leveldb::Status::IOError("not in memory"); }
  // Deducts work from the bound, if there is one. Returns whether anything is left.
  static bool TakeSteps(size_t steps, size_t value_bytes = 0) {
    // A step takes about as long as copying so many bytes.
    constexpr size_t kStepBytes = 128;
    if (!active()) return true;
    size_t& left = on_this_thread->scan_bytes_;
    left -= std::min(left, steps * kStepBytes + value_bytes);
    return left > 0;
  }
  // Null unless active(). At 0, iterators must fail.
  static const size_t* bytes_left() { return active() ? &on_this_thread->scan_bytes_ : nullptr; }

  size_t scan_bytes_left() const { return scan_bytes_; }

 private:
  static inline thread_local MemoryOnly* on_this_thread = nullptr;
  size_t scan_bytes_;
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_MEMORY_ONLY_H_
