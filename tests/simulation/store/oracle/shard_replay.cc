#include "tests/simulation/store/oracle/shard_replay.h"

#include <utility>
#include <variant>

#include "base/bytes.h"
#include "base/check.h"
#include "kv/rows/rows.h"

namespace flotilla::simulation::store {

ShardReplay::ShardReplay(const storage::StateReader& state, ShardId shard) : shard_(shard) {
  const auto rows = state.NewIterator();
  for (rows->Seek(""); rows->Valid(); rows->Next()) {
    state_.rows().emplace(rows->key(), rows->value());
  }
  stepped_.rows() = state_.rows();
  machine_ = Load();
}

std::unique_ptr<kv::StateMachine> ShardReplay::Load() const {
  auto machine = kv::StateMachine::Load(state_, shard_);
  FLOTILLA_CHECK(machine.ok());
  return *std::move(machine);
}

void ShardReplay::Apply(const raft::Entry& entry, const OnStep& on_step) {
  Stage done{.applied = applied()};
  const sharding::SlotRange slot_range = done.applied.descriptor.slot_range;
  const Stage whole = Run(*machine_, entry);
  if (entry.kind != raft::EntryKind::kCommand) return state_.Write(whole.batch);
  const kv::EntryPayload payload = kv::DecodeEntryPayload(View(entry.payload)).value();
  std::vector<std::string_view> prefix;
  for (const std::string_view bytes : payload.commands) {
    const kv::Command command = kv::DecodeCommand(bytes).value();
    prefix.push_back(bytes);
    Stage next =
        prefix.size() == payload.commands.size() ? whole : RunPrefix(entry, payload, prefix);
    std::map<std::string, RowDifference> rows = Compare(done, next);
    for (const auto& [key, row] : rows) {
      stepped_.rows().erase(key);
      if (row.after.has_value()) stepped_.rows().emplace(key, *row.after);
    }
    on_step({command, next.result, slot_range, done.applied, next.applied, std::move(rows),
             stepped_, payload.log_time});
    done = std::move(next);
  }
  state_.Write(whole.batch);
}

ShardReplay::Stage ShardReplay::Run(kv::StateMachine& machine, const raft::Entry& entry) const {
  Stage stage;
  std::vector<kv::EntryResult> results;
  FLOTILLA_CHECK(machine.Apply(state_, {&entry, 1}, &stage.batch, &results).ok());
  stage.applied = machine.applied();
  if (!results[0].results.empty()) stage.result = std::move(results[0].results.back());
  return stage;
}

ShardReplay::Stage ShardReplay::RunPrefix(raft::Entry entry, const kv::EntryPayload& payload,
                                          const std::vector<std::string_view>& commands) const {
  entry.payload = MakeBytes(kv::EncodeEntryPayload(payload.log_time, commands, payload.elapsed));
  return Run(*Load(), entry);
}

std::map<std::string, RowDifference> ShardReplay::Compare(const Stage& before,
                                                          const Stage& after) const {
  std::map<std::string, RowDifference> rows;
  const auto row_of = [&](const std::string& key) -> RowDifference& {
    const auto [row, is_new] = rows.try_emplace(key);
    if (is_new) row->second.before = row->second.after = state_.Get(key).value();
    return row->second;
  };
  for (const auto& [key, value] : before.batch.operations()) row_of(key).before = value;
  for (const auto& [key, value] : after.batch.operations()) row_of(key).after = value;
  std::erase_if(rows, [](const auto& row) { return row.second.before == row.second.after; });
  return rows;
}

}  // namespace flotilla::simulation::store
