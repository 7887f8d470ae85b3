#include "kv/rows/lock_checks.h"

#include <optional>

#include "kv/cluster_version.h"
#include "kv/lock_table.h"
#include "kv/rows/kept_ranges.h"
#include "sharding/slot.h"

namespace flotilla::kv {

LockHolder FindLock(const CommandScope& scope, const KeyUse& use) {
  if (scope.locks == nullptr || scope.keyspace == kSystemKeyspace) return kNoLockHolder;
  const LockHolder holder = scope.locks->Find(scope.keyspace, use);
  const KeptRanges* const watched = scope.keyspace == 0 ? scope.recording.ranges : nullptr;
  if (holder != kNoLockHolder || watched == nullptr || use.access == Access::kRead) return holder;
  if (use.range_end == nullptr && !watched->Covers(use.key)) return kNoLockHolder;
  const std::optional<sharding::Slot> slot = use.Slot();
  const LockHolder earlier = scope.locks->FindIntent([&](const KeyLock& lock) {
    return lock.slot == slot.value_or(lock.slot) && watched->Covers(lock.key);
  });
  const bool may_be_recorded = scope.cluster_version >= kVersionWithRecordedIntents;
  return earlier != kNoLockHolder && may_be_recorded ? earlier | kUntilRecorded : earlier;
}

}  // namespace flotilla::kv
