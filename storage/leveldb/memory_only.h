// While one of these lives, LevelDB's files serve its thread only from the page cache. LevelDB
// passes a refusal on and stays usable. RocksDB has options for this: kBlockCacheTier and
// no_slowdown.
#ifndef FLOTILLA_STORAGE_LEVELDB_MEMORY_ONLY_H_
#define FLOTILLA_STORAGE_LEVELDB_MEMORY_ONLY_H_

#include "leveldb/status.h"

namespace flotilla::storage {

class MemoryOnly {
 public:
  MemoryOnly() { on_this_thread = true; }
  ~MemoryOnly() { on_this_thread = false; }
  MemoryOnly(const MemoryOnly&) = delete;
  MemoryOnly& operator=(const MemoryOnly&) = delete;

  static bool active() { return on_this_thread; }
  static leveldb::Status Refusal() { return leveldb::Status::IOError("not in memory"); }

 private:
  static inline thread_local bool on_this_thread = false;
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_MEMORY_ONLY_H_
