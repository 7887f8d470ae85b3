// Counts what a database's iterators spend on deleted and replaced rows. Once that is as much as a
// compaction would cost, the compaction is worth running.
#ifndef FLOTILLA_STORAGE_LEVELDB_SKIPPED_ROWS_H_
#define FLOTILLA_STORAGE_LEVELDB_SKIPPED_ROWS_H_

#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/limit.h"
#include "base/mutex.h"

namespace flotilla::storage {

// Thread-safe.
class SkippedRows {
 public:
  // One iterator's steps since it last returned a row.
  class Run {
   public:
    explicit Run(SkippedRows& all) : all_(all) {}

    // Returns whether this step should be noted. A few steps are normal, and cost less than a seek.
    bool Step() { return ++steps_ % kStepsPerNote == 0; }
    void Note(std::string_view key, size_t value_bytes) {
      MutexLock lock(all_.mu_);
      // A step takes as long as compacting 32 bytes, and a value is read but not written.
      all_.cost_ += kStepsPerNote * (32 + value_bytes / 8);
      // Each note replaces the sample with a chance of 1 in n, so the costliest range usually has
      // it.
      ++all_.notes_;
      if ((all_.notes_ * kGoldenRatio >> 32) % all_.notes_ == 0) all_.sample_.assign(key);
    }
    void End() { steps_ = 0; }

   private:
    FLOTILLA_LIMIT(uint32_t, kStepsPerNote, 16, 2);
    static constexpr uint64_t kGoldenRatio = 0x9e3779b97f4a7c15;

    SkippedRows& all_;
    uint32_t steps_ = 0;
  };

  // In bytes of compaction.
  uint64_t cost() const { return cost_; }

  // Returns the key of one skipped row, and begins a new count.
  std::string TakeSample() {
    MutexLock lock(mu_);
    cost_ = 0;
    notes_ = 0;
    return std::exchange(sample_, {});
  }

 private:
  Mutex mu_;
  std::atomic<uint64_t> cost_ = 0;
  uint64_t notes_ ABSL_GUARDED_BY(mu_) = 0;
  std::string sample_ ABSL_GUARDED_BY(mu_);
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_SKIPPED_ROWS_H_
