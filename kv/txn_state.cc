#include "kv/txn_state.h"

#include <algorithm>
#include <functional>

namespace flotilla::kv {

uint64_t TxnPart::FilterBit(std::string_view key) {
  return uint64_t{1} << (std::hash<std::string_view>()(key) % 64);
}

bool TxnPart::HasIntents() const { return std::ranges::any_of(keys, &KeyLock::has_intent); }

void TxnPart::ComputeFilter() {
  filter = 0;
  for (const KeyLock& lock : keys) filter |= FilterBit(lock.key);
}

LogPosition TxnRecord::PrepareOf(sharding::Slot slot) const {
  for (const PreparedSlots& prepared : prepares) {
    if (prepared.slots.Contains(slot)) return prepared.position;
  }
  return {};
}

std::shared_ptr<const TxnPart> TxnState::FindPart(const TxnId& id) const {
  const auto part = std::ranges::find(parts, id, &TxnPart::id);
  return part == parts.end() ? nullptr : *part;
}

std::shared_ptr<const TxnRecord> TxnState::FindRecord(const TxnId& id) const {
  const auto record = std::ranges::find(records, id, &TxnRecord::id);
  return record == records.end() ? nullptr : *record;
}

bool TxnState::Has(LockHolder holder) const {
  if (holder == kHeldForSnapshot) return hold != nullptr;
  const uint64_t number = holder & ~kUntilRecorded;
  const auto part = std::ranges::lower_bound(parts, number, {}, &TxnPart::number);
  if (part == parts.end() || (*part)->number != number) return false;
  return holder == number || !(*part)->is_recorded();
}

bool TxnState::operator==(const TxnState& other) const {
  const auto same = [](const auto& a, const auto& b) { return a && b ? *a == *b : a == b; };
  return std::ranges::equal(parts, other.parts, same) &&
         std::ranges::equal(records, other.records, same) && same(hold, other.hold);
}

}  // namespace flotilla::kv
