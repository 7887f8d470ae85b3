// Decides which level of a database is compacted next, and how fast its owner should write
// (decision 45).
//
// LevelDB's own level sizes suit memtables of 4 MiB. Here they grow with the flushes, so that a
// large flush does not pass through several levels that are smaller than itself.
#ifndef FLOTILLA_STORAGE_LEVELDB_COMPACTION_PLAN_H_
#define FLOTILLA_STORAGE_LEVELDB_COMPACTION_PLAN_H_

#include <array>
#include <cstdint>

#include "storage/leveldb/leveldb_layouts.h"

namespace flotilla::storage {

// LevelDB compacts level 0 from so many files on (db/dbformat.h).
inline constexpr int kLevel0DueFiles = 4;
// With one more, that compaction has waited for a whole memtable.
inline constexpr int kLevel0BehindFiles = 5;
// Where LevelDB begins to slow writes down (kL0_SlowdownWritesTrigger).
inline constexpr int kLevel0SlowdownFiles = 8;
// Where it makes them wait for a compaction (kL0_StopWritesTrigger).
inline constexpr int kLevel0StopFiles = 12;

// The sizes of the levels while flushes are small.
struct LevelSizes {
  uint64_t level1_bytes = 10 << 20;
  uint64_t growth = 10;  // from one level to the next
};
// For all databases of the process. Only tests change it, while none is open.
inline LevelSizes least_level_sizes;

class CompactionPlan {
 public:
  struct Tables {
    std::array<uint64_t, kLevelCount> bytes{};  // by level
    int level0_files = 0;
    uint64_t largest_bytes = 0;
  };
  struct Choice {
    int level = 0;
    double fullness = 0;  // From 1 on, the compaction is due.
  };

  // Takes the tables at the opening, and after each flush and compaction.
  void Update(const Tables& tables, uint64_t largest_flush_bytes);

  Choice Next() const;
  // A large database gets larger tables, so that their indexes stay open. 0: any size will do.
  uint64_t TableBytes() const;
  // About what compactions must write until none is due.
  uint64_t DebtBytes() const;
  // As EngineStats::write_limit.
  uint64_t WriteLimit(uint64_t memtable_bytes) const;
  // About what it takes to compact one key's tables down to the deepest level.
  uint64_t BytesToCompactKey(uint64_t table_bytes) const;
  int level0_files() const { return tables_.level0_files; }
  uint64_t largest_table_bytes() const { return tables_.largest_bytes; }

 private:
  double TargetOf(int level) const;
  // The debt once level 0 has so many bytes to hand down.
  double DebtWith(uint64_t level0_bytes) const;
  // The debt as a number of flushes.
  double Backlog(uint64_t memtable_bytes) const;

  Tables tables_;
  // The size of recent flushes, to which the levels are scaled. 0 before the first Update.
  double flush_bytes_ = 0;
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_COMPACTION_PLAN_H_
