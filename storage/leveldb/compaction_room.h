// Decides whether the disk has room for a database's next background job.
//
// LevelDB keeps the size of its next compaction to itself, and its inputs say little, because
// deleted rows are not written again. A job that runs out of space fails its database, and the next
// opening would begin it again. So this remembers, across openings, how far such a job came. It
// runs again once there is half as much room again, or after a growing pause if a caller needs it:
// deletions may have made it smaller meanwhile.
//
// The size of a flush is known. Flushes reserve it, because many may begin at the same moment.
//
// All databases of a disk share one. Thread-safe.
#ifndef FLOTILLA_STORAGE_LEVELDB_COMPACTION_ROOM_H_
#define FLOTILLA_STORAGE_LEVELDB_COMPACTION_ROOM_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/clock.h"
#include "base/mutex.h"

namespace flotilla::storage {

class CompactionRoom {
 public:
  enum class Kind { kFlush, kCompaction };
  struct Job {
    Kind kind = Kind::kFlush;
    bool is_awaited = true;
    uint64_t free_bytes = 0;  // when it began
    uint64_t written_bytes = 0;
  };

  // A job that nobody waits for needs at least `least_bytes`. The clock outlives this.
  CompactionRoom(uint64_t least_bytes, const Clock& clock) : least_(least_bytes), clock_(clock) {}

  bool Admits(const std::string& dir, const Job& job) const;
  // `left_bytes` still counted as free when it failed, such as a reserve that tables may not use.
  void RanOut(const std::string& dir, const Job& job, uint64_t left_bytes);
  void Fitted(const std::string& dir, const Job& job);
  // Ends the current pause of the compaction, which new deletions may have made smaller. Another
  // failure begins the next, longer pause.
  void AllowEarlyTry(const std::string& dir);

  // Sets `bytes` aside for the database's flushes, in place of what it has set aside before.
  // Returns false, and changes nothing, if the flushes of other databases leave less.
  [[nodiscard]] bool Reserve(const std::string& dir, uint64_t bytes, uint64_t free_bytes);
  void Release(const std::string& dir);

 private:
  struct Shortage {
    uint64_t written_bytes = 0;  // the most of any failed job
    uint64_t needed_bytes = 0;
    Duration pause{};
    MonoTime failed_at;
    bool may_try_early = false;
  };

  const uint64_t least_;
  const Clock& clock_;
  mutable Mutex mu_;
  std::map<std::pair<std::string, Kind>, Shortage> shortages_ ABSL_GUARDED_BY(mu_);
  std::map<std::string, uint64_t> reserved_ ABSL_GUARDED_BY(mu_);
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_COMPACTION_ROOM_H_
