// While one of these lives, LevelDB's files refuse its thread. LevelDB passes the refusal on and
// stays usable. RocksDB has options for this: kBlockCacheTier and no_slowdown.
#ifndef FLOTILLA_STORAGE_LEVELDB_MEMORY_ONLY_H_
#define FLOTILLA_STORAGE_LEVELDB_MEMORY_ONLY_H_

#include "leveldb/status.h"

namespace flotilla::storage {

class MemoryOnly {
 public:
  MemoryOnly() { active_ = true; }
  ~MemoryOnly() { active_ = false; }
  MemoryOnly(const MemoryOnly&) = delete;
  MemoryOnly& operator=(const MemoryOnly&) = delete;

  static bool active() { return active_; }
  static leveldb::Status Refusal() { return leveldb::Status::IOError("not in memory"); }

 private:
  static inline thread_local bool active_ = false;
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_MEMORY_ONLY_H_
