#include "tests/simulation/coordination/shard_replay.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/bytes.h"
#include "base/check.h"
#include "kv/rows/rows.h"

namespace flotilla::simulation {

namespace {

// Counts the keys and leases that a step has removed. The index of deadlines follows their rows.
size_t CountRemovals(const std::map<std::string, RowDifference>& rows) {
  const std::string end = kv::DeadlineRowKey({});
  return std::ranges::count_if(rows, [&end](const auto& row) {
    return row.first >= kv::AllDataRowsBegin() && row.first < end && !row.second.after.has_value();
  });
}

}  // namespace

ShardReplay::ShardReplay(const storage::StateReader& state, ShardId shard) : shard_(shard) {
  const auto rows = state.NewIterator();
  for (rows->Seek(""); rows->Valid(); rows->Next()) {
    state_.rows().emplace(rows->key(), rows->value());
  }
  machine_ = Load();
}

std::unique_ptr<kv::StateMachine> ShardReplay::Load() const {
  auto machine = kv::StateMachine::Load(state_, shard_);
  FLOTILLA_CHECK(machine.ok());
  return *std::move(machine);
}

void ShardReplay::Apply(const raft::Entry& entry, const OnStep& on_step) {
  Stage done{.applied = applied()};
  const sharding::Arc arc = done.applied.descriptor.arc;
  const Stage whole = Run(*machine_, entry);
  if (entry.kind != raft::EntryKind::kCommand) return state_.Write(whole.batch);
  const kv::EntryPayload payload = kv::DecodeEntryPayload(View(entry.payload)).value();
  std::vector<std::string_view> prefix;
  for (const std::string_view bytes : payload.commands) {
    const kv::Command command = kv::DecodeCommand(bytes).value();
    const auto report = [&](Stage next) {
      on_step({command, next.result, arc, done.applied, next.applied, Compare(done, next)});
      done = std::move(next);
    };
    prefix.push_back(bytes);
    Stage next =
        prefix.size() == payload.commands.size() ? whole : RunPrefix(entry, payload, prefix);
    const auto* reap = std::get_if<kv::Reap>(&command.operation);
    for (uint32_t rows = 1; reap != nullptr && rows < reap->rows; ++rows) {
      if (CountRemovals(Compare(done, next)) <= 1) break;
      const std::string shorter = kv::EncodeCommand({.operation = kv::Reap{.rows = rows}});
      prefix.back() = shorter;
      report(RunPrefix(entry, payload, prefix));
      prefix.back() = bytes;
    }
    report(std::move(next));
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

}  // namespace flotilla::simulation
