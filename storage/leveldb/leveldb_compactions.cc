// Replaces a compaction that may not fit on the disk by a smaller step towards it.
//
// A compaction frees its inputs only at its end. LevelDB takes all of level 0 at once, and leaves
// some flushed tables in deeper levels, however large. Such a compaction may never fit, and then no
// delete frees any space. The steps write more in total, but need room only for the largest table:
// they move the tables that are in the way down first, and then the oldest of level 0.
//
// Tables can move down only a few times before they reach the last level, and a small table of
// scattered deletions overlaps all of them. So while space is short, each output table also ends
// before it overlaps much of the next level, and such tables are compacted one by one.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/limit.h"
#include "storage/leveldb/leveldb_env.h"
#include "storage/leveldb/leveldb_layouts.h"

namespace flotilla::storage {

using PickDue = LevelDBCompactionLayout*(LevelDBVersionsLayout* versions);
PickDue PickDueThatFits asm("__wrap__ZN7leveldb10VersionSet14PickCompactionEv");
PickDue PickWholeDue asm("__real__ZN7leveldb10VersionSet14PickCompactionEv");
using PickRange = LevelDBCompactionLayout*(LevelDBVersionsLayout* versions, int level,
                                           const std::string* first_row,
                                           const std::string* last_row);
PickRange PickRangeThatFits asm(
    "__wrap__ZN7leveldb10VersionSet12CompactRangeEiPKNS_11InternalKeyES3_");
PickRange PickWholeRange asm(
    "__real__ZN7leveldb10VersionSet12CompactRangeEiPKNS_11InternalKeyES3_");
using MoveRule = bool(const LevelDBCompactionLayout* compaction);
MoveRule ShouldOnlyMove asm("__wrap__ZNK7leveldb10Compaction13IsTrivialMoveEv");
MoveRule CanOnlyMove asm("__real__ZNK7leveldb10Compaction13IsTrivialMoveEv");
using TableEndRule = bool(LevelDBCompactionLayout* compaction, const leveldb::Slice& next_row);
TableEndRule ShouldEndTable asm("__wrap__ZN7leveldb10Compaction16ShouldStopBeforeERKNS_5SliceE");
TableEndRule OverlapsTenTables asm("__real__ZN7leveldb10Compaction16ShouldStopBeforeERKNS_5SliceE");
void DestroyCompaction(LevelDBCompactionLayout* compaction) asm("_ZN7leveldb10CompactionD1Ev");

namespace {

// A compaction of two ordinary tables has no smaller steps.
FLOTILLA_LIMIT(uint64_t, kUndividedBytes, 8 << 20, 1 << 10);

// Whether the compaction that this thread has picked last is such a step.
thread_local bool has_picked_step = false;
// The input bytes that a compaction could have at that time without being divided.
thread_local uint64_t input_limit = UINT64_MAX;

struct CompactionDeleter {
  void operator()(LevelDBCompactionLayout* compaction) const {
    DestroyCompaction(compaction);
    ::operator delete(compaction);
  }
};
using OwnedCompaction = std::unique_ptr<LevelDBCompactionLayout, CompactionDeleter>;

uint64_t InputBytes(const LevelDBCompactionLayout& compaction) {
  return BytesOfTables(compaction.upper_inputs) + BytesOfTables(compaction.lower_inputs);
}

// The last level cannot move out of the way, so the tables above it must suit any later shortage.
uint64_t MaxOverlapOfOutput(const LevelDBCompactionLayout& compaction) {
  return (compaction.level + 3 == kLevelCount ? kUndividedBytes : input_limit) / 4;
}

// Reads search level 0 first, so its newer tables may stay behind.
void LeaveOutNewest(LevelDBCompactionLayout& compaction, uint64_t limit) {
  std::vector<LevelDBTableLayout*>& tables = compaction.upper_inputs;
  std::ranges::sort(tables, {}, &LevelDBTableLayout::number);
  while (tables.size() > 1 && InputBytes(compaction) > limit) tables.pop_back();
}

// Returns null if the compaction has no lower inputs, or if they cannot move down.
OwnedCompaction StepBefore(const LevelDBCompactionLayout& compaction,
                           LevelDBVersionsLayout* versions) {
  if (compaction.lower_inputs.empty() || compaction.level + 2 == kLevelCount) return nullptr;
  const LevelDBTableLayout* const largest =
      std::ranges::max(compaction.lower_inputs, {}, &LevelDBTableLayout::bytes);
  return OwnedCompaction(
      PickWholeRange(versions, compaction.level + 1, &largest->last_row, &largest->last_row));
}

OwnedCompaction FitToDisk(OwnedCompaction whole, LevelDBVersionsLayout* versions) {
  has_picked_step = false;
  input_limit = UINT64_MAX;
  const auto* const env = dynamic_cast<LevelDBEnv*>(versions->env);
  if (whole == nullptr || env == nullptr) return whole;
  const uint64_t free = env->FreeBytesOfJob();
  // Flushes and other databases write meanwhile.
  const uint64_t limit = std::max(free / 2, kUndividedBytes);
  input_limit = limit;
  if (InputBytes(*whole) <= limit || CanOnlyMove(whole.get())) return whole;
  const std::vector<LevelDBTableLayout*> all_inputs = whole->upper_inputs;
  if (whole->level == 0) LeaveOutNewest(*whole, limit);
  std::vector<OwnedCompaction> steps;
  steps.push_back(std::move(whole));
  if (const int level = steps.front()->level; level > 0 && all_inputs.size() > 1) {
    const std::string& row = all_inputs.front()->last_row;
    steps.emplace_back(PickWholeRange(versions, level, &row, &row));
  }
  while (InputBytes(*steps.back()) > limit) {
    OwnedCompaction step = StepBefore(*steps.back(), versions);
    if (step == nullptr) break;
    steps.push_back(std::move(step));
  }
  OwnedCompaction& smallest = *std::ranges::min_element(
      steps, {}, [](const OwnedCompaction& step) { return InputBytes(*step); });
  has_picked_step = InputBytes(*smallest) < free;
  if (has_picked_step) return std::move(smallest);
  // The newest tables may delete enough of the others.
  steps.front()->upper_inputs = all_inputs;
  return std::move(steps.front());
}

}  // namespace

LevelDBCompactionLayout* PickDueThatFits(LevelDBVersionsLayout* versions) {
  return FitToDisk(OwnedCompaction(PickWholeDue(versions)), versions).release();
}

// LevelDB asks again for the rows behind the last input. After a step it may therefore skip some
// tables, which are left to the next pass.
LevelDBCompactionLayout* PickRangeThatFits(LevelDBVersionsLayout* versions, int level,
                                           const std::string* first_row,
                                           const std::string* last_row) {
  // No table of level 0 may be skipped, because those have the newest deletions. The pass still
  // ends, because a held memtable adds no tables.
  const auto* const env = dynamic_cast<LevelDBEnv*>(versions->env);
  if (level == 0 && env != nullptr && env->memtable_held()) first_row = nullptr;
  return FitToDisk(OwnedCompaction(PickWholeRange(versions, level, first_row, last_row)), versions)
      .release();
}

// A large or wide table would be in the way again, unless it is written anew as several small ones.
bool ShouldOnlyMove(const LevelDBCompactionLayout* compaction) {
  if (!CanOnlyMove(compaction)) return false;
  if (InputBytes(*compaction) > kUndividedBytes) return !has_picked_step;
  return compaction->grandparents.size() <= 2 ||
         BytesOfTables(compaction->grandparents) <= MaxOverlapOfOutput(*compaction);
}

bool ShouldEndTable(LevelDBCompactionLayout* compaction, const leveldb::Slice& next_row) {
  if (OverlapsTenTables(compaction, next_row)) return true;
  if (compaction->overlapped_bytes <= MaxOverlapOfOutput(*compaction)) return false;
  compaction->overlapped_bytes = 0;
  return true;
}

}  // namespace flotilla::storage
