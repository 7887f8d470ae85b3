#include "storage/leveldb/compaction_room.h"

#include <algorithm>

#include "base/limit.h"

namespace flotilla::storage {
namespace {

FLOTILLA_LIMIT(Duration, kFirstCompactionPause, 10s, 100ms);
FLOTILLA_LIMIT(Duration, kLongestCompactionPause, 1h, 10s);
// The database of so old a shortage has most likely been removed.
FLOTILLA_LIMIT(Duration, kShortageKept, 24h, 1s);

uint64_t HalfAsMuchAgain(uint64_t bytes) { return bytes + bytes / 2; }

}  // namespace

bool CompactionRoom::Admits(const std::string& dir, const Job& job) const {
  if (!job.is_awaited && job.free_bytes < least_) return false;
  MutexLock lock(mu_);
  const auto found = shortages_.find({dir, job.kind});
  if (found == shortages_.end() || job.free_bytes >= found->second.needed_bytes) return true;
  const Shortage& shortage = found->second;
  return job.is_awaited &&
         (shortage.may_try_early || clock_.Now() >= shortage.failed_at + shortage.pause);
}

void CompactionRoom::RanOut(const std::string& dir, const Job& job, uint64_t left_bytes) {
  const MonoTime now = clock_.Now();
  MutexLock lock(mu_);
  std::erase_if(shortages_,
                [now](const auto& one) { return now > one.second.failed_at + kShortageKept; });
  Shortage& shortage = shortages_[{dir, job.kind}];
  // What was thought enough was too little, perhaps because several databases shared it.
  if (job.free_bytes >= shortage.needed_bytes) {
    shortage.needed_bytes = HalfAsMuchAgain(shortage.needed_bytes);
  }
  shortage.needed_bytes =
      std::max(shortage.needed_bytes, left_bytes + HalfAsMuchAgain(job.written_bytes));
  shortage.written_bytes = std::max(shortage.written_bytes, job.written_bytes);
  shortage.failed_at = now;
  shortage.may_try_early = false;
  if (job.is_awaited) {
    shortage.pause = std::clamp(4 * shortage.pause, kFirstCompactionPause, kLongestCompactionPause);
  }
}

void CompactionRoom::Fitted(const std::string& dir, const Job& job) {
  MutexLock lock(mu_);
  const auto found = shortages_.find({dir, job.kind});
  if (found == shortages_.end()) return;
  // A small job that fitted into little room says nothing about the one that failed.
  if (job.free_bytes >= found->second.needed_bytes ||
      job.written_bytes >= found->second.written_bytes) {
    shortages_.erase(found);
  }
}

void CompactionRoom::AllowEarlyTry(const std::string& dir) {
  MutexLock lock(mu_);
  const auto found = shortages_.find({dir, Kind::kCompaction});
  if (found != shortages_.end()) found->second.may_try_early = true;
}

bool CompactionRoom::Reserve(const std::string& dir, uint64_t bytes, uint64_t free_bytes) {
  MutexLock lock(mu_);
  uint64_t total = bytes;
  for (const auto& [other, of_other] : reserved_) total += other == dir ? 0 : of_other;
  if (total > free_bytes) return false;
  reserved_[dir] = bytes;
  return true;
}

void CompactionRoom::Release(const std::string& dir) {
  MutexLock lock(mu_);
  reserved_.erase(dir);
}

}  // namespace flotilla::storage
