#include "tests/simulation/history/awaited_values.h"

#include <string>

#include "tests/simulation/history/text_digest.h"

namespace flotilla::simulation {

namespace {

constexpr uint64_t kAbsent = 0;
// Stands for all values of a key that are calculated from the one before.
constexpr uint64_t kCalculated = 2;

uint64_t HashOf(const TextDigest& value) { return value.hash() | 1; }
uint64_t HashOf(const ModelRow& row) { return row.present ? HashOf(row.value) : kAbsent; }

}  // namespace

absl::flat_hash_map<AwaitedValues::Place, size_t> AwaitedValues::OriginsIn(
    const History::Calls& calls, const SlotModel& model) {
  absl::flat_hash_map<Place, size_t> origins;
  const auto note = [&](const Operation& op) {
    const size_t key = op.kind == OpKind::kDeleteRange ? 0 : model.KeyOf(op.key);
    switch (op.kind) {
      case OpKind::kRead:
      case OpKind::kCount:
        return;
      case OpKind::kWrite:
      case OpKind::kCas:
        ++origins[{key, HashOf(TextDigest(op.argument))}];
        return;
      case OpKind::kIncrement:
      case OpKind::kAppend:
        ++origins[{key, kCalculated}];
        return;
      case OpKind::kDelete:
        ++origins[{key, kAbsent}];
        return;
      case OpKind::kDeleteRange:
        for (size_t each = 0; each < model.keys(); ++each) ++origins[{each, kAbsent}];
    }
  };
  // Before everything there was nothing.
  for (size_t key = 0; key < model.keys(); ++key) origins[{key, kAbsent}] = 1;
  for (const HistoryCall& call : calls) {
    if (call.fate == OpFate::kFail) continue;
    for (const auto* side : {&call.operations, &call.otherwise}) {
      for (const Operation& op : *side) note(op);
    }
  }
  return origins;
}

AwaitedValues::AwaitedValues(const History::Calls& calls, const std::vector<CallTraits>& traits,
                             const SlotModel& model)
    : seen_by_(calls.size()) {
  const absl::flat_hash_map<Place, size_t> origins = OriginsIn(calls, model);
  for (size_t call = 0; call < calls.size(); ++call) {
    if (traits[call].role != CallRole::kSees || !traits[call].only_reads) continue;
    for (const Operation& op : calls[call].operations) {
      const bool tells_value = op.kind == OpKind::kRead && !(op.keys_only && op.value.has_value());
      if (!tells_value) continue;
      const size_t key = model.KeyOf(op.key);
      const uint64_t hash = op.value.has_value() ? HashOf(TextDigest(*op.value)) : kAbsent;
      const auto origin = origins.find({key, hash});
      const bool calculated = hash != kAbsent && origins.contains({key, kCalculated});
      if (calculated || origin == origins.end() || origin->second != 1) continue;
      const size_t number = values_.try_emplace({key, hash}, values_.size()).first->second;
      if (number == awaited_by_.size()) awaited_by_.push_back(0);
      ++awaited_by_[number];
      seen_by_[call].push_back(number);
    }
  }
}

bool AwaitedValues::IsAwaited(const SlotState& before, const SlotState& after) const {
  if (values_.empty()) return false;
  for (size_t key = 0; key < before.size(); ++key) {
    const uint64_t hash = HashOf(before[key]);
    if (hash == HashOf(after[key])) continue;
    const auto value = values_.find({key, hash});
    if (value != values_.end() && awaited_by_[value->second] > 0) return true;
  }
  return false;
}

}  // namespace flotilla::simulation
