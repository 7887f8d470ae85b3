#include "tests/simulation/cluster/oracle/state_witness.h"

#include <map>
#include <string>
#include <utility>

#include "kv/applied_state.h"
#include "kv/metadata/metadata.h"
#include "kv/rows/rows.h"

namespace flotilla::simulation {

std::vector<HistoryCall> WitnessesOf(ShardId shard, const storage::WriteBatch& batch,
                                     const storage::StateReader& state, Duration now) {
  if (shard == kv::kMetadataShard) return {};
  std::map<std::string_view, const std::optional<std::string>*> rows;
  for (const auto& [key, value] : batch.operations()) {
    const bool is_data = key >= kv::AllDataRowsBegin() && key < kv::AllDataRowsEnd();
    if (is_data) rows[kv::UserKey(key)] = &value;
  }
  if (rows.empty()) return {};
  const auto applied = kv::LoadApplied(state, shard);
  if (!applied.ok()) return {};
  std::map<std::string_view, HistoryCall> slots;
  for (const auto& [key, bytes] : rows) {
    // What another shard owns now is only cleared away.
    if (!applied->descriptor.slot_range.Contains(sharding::SlotOf(key))) continue;
    HistoryCall& call = slots[TagOf(key)];
    Operation& read = call.operations.emplace_back();
    read.key = key;
    if (!bytes->has_value()) continue;
    const auto row = kv::DecodeDataRow(**bytes);
    if (!row.ok()) return {};
    read.value = row->value;
    read.version = row->version;
    read.created_version = row->created_version;
  }
  std::vector<HistoryCall> calls;
  for (auto& [tag, call] : slots) {
    call.kind = CallKind::kReadMany;
    call.tag = tag;
    call.Stamp(OpFate::kOk, now, now);
    calls.push_back(std::move(call));
  }
  return calls;
}

}  // namespace flotilla::simulation
