#include "kv/lock_table.h"

#include <algorithm>
#include <map>
#include <utility>

#include "kv/expiry.h"
#include "kv/history.h"
#include "sharding/slot_cover.h"

namespace flotilla::kv {

namespace {

bool Covers(const KeyUse& use, const std::string& key) {
  return use.range_end == nullptr ? key == use.key : IsInRange(key, use.key, *use.range_end);
}

// Returns where the page ends if [from, *to), or the key `from`, is locked.
LockTable::Boundary BoundaryAt(const ScanPage& page, const std::string& from,
                               const std::string* to) {
  if (!page.reverse) {
    const std::string& key = std::max(from, page.from);
    return {.key = key, .locked_key = key, .is_at_start = key == page.from};
  }
  std::string end = to == nullptr ? from + '\0' : *to;
  const bool is_at_start = end.empty() || (!page.to.empty() && end >= page.to);
  return {.key = std::move(end), .locked_key = from, .is_at_start = is_at_start};
}

}  // namespace

bool Overlaps(const KeySpan& range, const KeyUse& use) {
  if (use.range_end == nullptr) return IsInRange(use.key, range.from, range.to);
  const std::string& first = std::max(range.from, use.key);
  return IsInRange(first, range.from, range.to) && Covers(use, first);
}

void LockTable::VisitParts(std::optional<uint32_t> keyspace, const KeyUse& use,
                           const sharding::SlotRange& slots, uint64_t clock_ms,
                           LockVisitor visit) const {
  const auto meets = [&](uint64_t deadline_ms) {
    return use.access != Access::kRead || Expiry{deadline_ms}.HasPassed(clock_ms);
  };
  const uint64_t filter = use.range_end == nullptr ? TxnPart::FilterBit(use.key) : UINT64_MAX;
  for (const auto& part : state_.txns.parts) {
    if (keyspace.has_value() && part->keyspace != *keyspace) continue;
    if ((part->filter & filter) != 0) {
      auto lock = std::ranges::lower_bound(part->keys, use.key, {}, &KeyLock::key);
      for (; lock != part->keys.end() && Covers(use, lock->key); ++lock) {
        const bool is_met = lock->has_intent || meets(lock->deadline_ms);
        if (is_met && slots.Contains(lock->slot) && !visit(part->number, lock->key, nullptr))
          return;
      }
    }
    for (const auto& [range, deadline_ms] : part->ranges) {
      const bool is_met = meets(deadline_ms) && Overlaps(range, use) &&
                          sharding::Overlap(part->prepared.slots, slots).has_value();
      if (is_met && !visit(part->number, range.from, &range.to)) return;
    }
  }
}

void LockTable::VisitHold(const KeyUse& use, LockVisitor visit) const {
  // The reaper leaves locked keys alone, so one that expires under the hold keeps this true.
  const bool meets = use.access != Access::kRead || state_.expiry.HasExpiredRows();
  if (state_.txns.hold == nullptr || !meets) return;
  for (const KeySpan& range : state_.txns.hold->ranges) {
    if (Overlaps(range, use) && !visit(kHeldForSnapshot, range.from, &range.to)) return;
  }
}

LockHolder LockTable::Find(uint32_t keyspace, const KeyUse& use) const {
  LockHolder found = kNoLockHolder;
  const auto take = [&found](LockHolder holder, const std::string&, const std::string*) {
    found = holder;
    return false;
  };
  VisitHold(use, take);
  if (found == kNoLockHolder)
    VisitParts(keyspace, use, state_.descriptor.slot_range, state_.expiry.clock_ms, take);
  return found;
}

LockHolder LockTable::FindIntent(absl::FunctionRef<bool(const KeyLock&)> matches) const {
  for (const auto& part : state_.txns.parts) {
    if (!part->MayBeRecorded()) continue;
    for (const KeyLock& lock : part->keys) {
      if (lock.has_intent && state_.descriptor.slot_range.Contains(lock.slot) && matches(lock)) {
        return part->number;
      }
    }
  }
  return kNoLockHolder;
}

bool LockTable::DelaysNewWatch(const std::string& from, const std::string& to) const {
  std::map<sharding::Slot, LockHolder> writers;
  for (const auto& part : state_.txns.parts) {
    if (part->keyspace != 0) continue;
    for (const KeyLock& lock : part->keys) {
      if (!lock.has_intent || !state_.descriptor.slot_range.Contains(lock.slot)) continue;
      if (!IsInRange(lock.key, from, to)) continue;
      const LockHolder first = writers.try_emplace(lock.slot, part->number).first->second;
      if (part->is_recorded() || first != part->number) return true;
    }
  }
  return false;
}

LockHolder LockTable::FindOlderThan(const Hold& hold) const {
  LockHolder found = kNoLockHolder;
  const auto take = [&found](LockHolder holder, const std::string&, const std::string*) {
    found = holder;
    return false;
  };
  for (const KeySpan& range : hold.ranges) {
    VisitParts(std::nullopt, {Access::kRead, range.from, &range.to}, state_.descriptor.slot_range,
               hold.clock_ms, take);
  }
  return found;
}

std::optional<LockTable::Boundary> LockTable::FindBoundary(uint32_t keyspace,
                                                           const ScanPage& page) const {
  const std::optional<sharding::SlotRange> slots =
      sharding::Overlap(page.slots.value_or(sharding::SlotRange()), state_.descriptor.slot_range);
  if (!slots.has_value()) return std::nullopt;
  std::optional<Boundary> nearest;
  const auto take = [&](LockHolder holder, const std::string& from, const std::string* to) {
    if (nearest.has_value() && nearest->is_at_start) return false;
    Boundary boundary = BoundaryAt(page, from, to);
    boundary.holder = holder;
    const bool is_nearer =
        !nearest.has_value() || boundary.is_at_start ||
        (page.reverse ? boundary.key > nearest->key : boundary.key < nearest->key);
    if (is_nearer) nearest = std::move(boundary);
    return true;
  };
  const KeyUse use{Access::kRead, page.from, &page.to};
  VisitHold(use, take);
  VisitParts(keyspace, use, *slots, state_.expiry.clock_ms, take);
  return nearest;
}

}  // namespace flotilla::kv
