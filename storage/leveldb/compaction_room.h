// How much free space LevelDB needs before it may begin a compaction that nobody waits for.
//
// LevelDB keeps the size of its next compaction to itself. One that runs out of space fails its
// database, and the next opening frees the half-written tables and would begin it again. So the
// room grows with each such failure, until space is plentiful again.
//
// All databases of a disk share one. Thread-safe.
#ifndef FLOTILLA_STORAGE_LEVELDB_COMPACTION_ROOM_H_
#define FLOTILLA_STORAGE_LEVELDB_COMPACTION_ROOM_H_

#include <algorithm>
#include <cstdint>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"

namespace flotilla::storage {

class CompactionRoom {
 public:
  explicit CompactionRoom(uint64_t least_bytes)
      : least_(least_bytes), plenty_(kPlentyFactor * least_bytes), needed_(least_bytes) {}

  bool IsGivenBy(uint64_t free_bytes) {
    MutexLock lock(mu_);
    if (free_bytes >= plenty_) needed_ = least_;
    return free_bytes >= needed_;
  }

  // A job that began with so much free has filled the disk.
  void RanOut(uint64_t free_bytes) {
    if (free_bytes >= plenty_) return;
    MutexLock lock(mu_);
    needed_ = std::clamp(free_bytes + free_bytes / 2, needed_, plenty_);
  }

 private:
  // With more than this, another program has more likely filled the disk than the job.
  static constexpr uint64_t kPlentyFactor = 8;

  const uint64_t least_;
  const uint64_t plenty_;
  Mutex mu_;
  uint64_t needed_ ABSL_GUARDED_BY(mu_);
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_COMPACTION_ROOM_H_
