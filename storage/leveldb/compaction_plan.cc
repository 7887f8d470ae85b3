#include "storage/leveldb/compaction_plan.h"

#include <algorithm>
#include <cmath>
#include <numeric>

namespace flotilla::storage {

namespace {

// A flush is this many times as large as level 1.
constexpr double kFlushOverLevel1 = 1.6;
// Below level 0, a compaction writes about this many bytes for each that it hands down.
constexpr double kWrittenPerMovedByte = 3;
// The limit on writes begins at this backlog and rate. It then halves in steps that are wide enough
// to hide the end of a single compaction, until the compactions keep up.
constexpr double kFreeBacklog = 4;
constexpr double kHighestWriteLimit = 96 << 20;
constexpr double kBacklogPerHalving = 2;

double AsDouble(uint64_t bytes) { return static_cast<double>(bytes); }

}  // namespace

void CompactionPlan::Update(const Tables& tables, uint64_t largest_flush_bytes) {
  const double least = kFlushOverLevel1 * AsDouble(least_level_sizes.level1_bytes);
  if (flush_bytes_ == 0) {
    // The levels keep the sizes that they had before the opening.
    flush_bytes_ = least;
    flush_bytes_ *= std::max(1.0, AsDouble(tables.bytes[2]) / TargetOf(2));
    flush_bytes_ =
        std::max(flush_bytes_, AsDouble(tables.bytes[0]) / std::max(tables.level0_files, 1));
  } else if (tables.level0_files > tables_.level0_files) {
    // Smaller levels mean more debt, so they shrink only while there is time for that.
    if (Backlog(0) < kFreeBacklog / 2) flush_bytes_ -= flush_bytes_ / 16;
    flush_bytes_ = std::max(flush_bytes_, AsDouble(tables.bytes[0] - tables_.bytes[0]));
  }
  flush_bytes_ = std::max(least, std::min(flush_bytes_, AsDouble(largest_flush_bytes)));
  tables_ = tables;
}

double CompactionPlan::TargetOf(int level) const {
  double bytes = flush_bytes_ / kFlushOverLevel1;
  while (--level > 0) bytes *= AsDouble(least_level_sizes.growth);
  return bytes;
}

CompactionPlan::Choice CompactionPlan::Next() const {
  Choice next{.fullness = static_cast<double>(tables_.level0_files) / kLevel0DueFiles};
  // Only level 0 can stop writes, so the debt had better be in the other levels.
  if (tables_.level0_files >= kLevel0BehindFiles && tables_.bytes[1] <= 2 * tables_.bytes[0])
    return next;
  for (int level = 1; level < kLevelCount - 1; ++level) {
    const double fullness = AsDouble(tables_.bytes[level]) / TargetOf(level);
    // The first table of a new level costs nothing to move, but turns all the excess above it into
    // debt. So it moves while that is small.
    if (level > 1 && fullness >= 1 && tables_.bytes[level + 1] == 0) return {level, fullness};
    if (fullness > next.fullness) next = {level, fullness};
  }
  return next;
}

uint64_t CompactionPlan::TableBytes() const {
  constexpr uint64_t kUsualTables = 512;
  constexpr uint64_t kMiB = 1 << 20;
  const uint64_t total = std::reduce(tables_.bytes.begin(), tables_.bytes.end());
  return std::min<uint64_t>(total / kUsualTables / kMiB, 32) * kMiB;
}

double CompactionPlan::DebtWith(uint64_t level0_bytes) const {
  double moved = AsDouble(level0_bytes);
  double debt = moved;
  for (int level = 1; level < kLevelCount - 1; ++level) {
    moved = std::max(0.0, moved + AsDouble(tables_.bytes[level]) - TargetOf(level));
    // A table moves to an empty level without being written.
    if (tables_.bytes[level + 1] > 0) debt += kWrittenPerMovedByte * moved;
  }
  return debt;
}

uint64_t CompactionPlan::DebtBytes() const {
  return static_cast<uint64_t>(
      DebtWith(tables_.level0_files >= kLevel0DueFiles ? tables_.bytes[0] : 0));
}

double CompactionPlan::Backlog(uint64_t memtable_bytes) const {
  double written_per_byte = 1;
  for (int level = 2; level < kLevelCount; ++level) {
    if (tables_.bytes[level] > 0) written_per_byte += kWrittenPerMovedByte;
  }
  return DebtWith(tables_.bytes[0] + memtable_bytes) / written_per_byte / flush_bytes_;
}

uint64_t CompactionPlan::WriteLimit(uint64_t memtable_bytes) const {
  if (Next().fullness < 1) return 0;
  const double excess =
      Backlog(std::min(memtable_bytes, static_cast<uint64_t>(flush_bytes_))) - kFreeBacklog;
  double limit = kHighestWriteLimit / std::exp2(excess / kBacklogPerHalving);
  // Many databases share the threads, so each may have to write far less than that.
  if (const int late_files = tables_.level0_files - kLevel0BehindFiles; late_files > 0) {
    const double seconds_per_flush = late_files == 1 ? 8 : 24 * (late_files - 1);
    limit = std::min(limit, flush_bytes_ / seconds_per_flush);
  }
  return limit >= kHighestWriteLimit ? 0 : std::max<uint64_t>(1, static_cast<uint64_t>(limit));
}

uint64_t CompactionPlan::BytesToCompactKey(uint64_t table_bytes) const {
  uint64_t bytes = tables_.bytes[0] + tables_.bytes[1];
  for (int level = 2; level < kLevelCount; ++level) {
    bytes += std::min(tables_.bytes[level], std::max(table_bytes, TableBytes()));
  }
  return bytes;
}

}  // namespace flotilla::storage
