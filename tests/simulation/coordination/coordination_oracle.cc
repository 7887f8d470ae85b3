#include "tests/simulation/coordination/coordination_oracle.h"

#include <algorithm>
#include <chrono>
#include <variant>

#include "absl/strings/str_cat.h"
#include "kv/directory/directory.h"
#include "kv/rows/history_rows.h"
#include "kv/rows/rows.h"
#include "tests/simulation/coordination/command_effects.h"

namespace flotilla::simulation {

void CoordinationOracle::OnNewest(ShardId id, const storage::WriteBatch& batch,
                                  const storage::StateReader& state) {
  if (id == kv::kDirectoryShard || run_.record.failed()) return;
  // The draft of a split's child holds its parent's state.
  const absl::StatusOr<kv::AppliedState> applied = kv::LoadApplied(state, id);
  if (!applied.ok()) return;
  if (!shards_.contains(id)) {
    // A first shard is seen before any caller starts, and a child is made by its parent's replay.
    if (applied->origins.empty()) shards_.emplace(id, Shard{ShardReplay(state, id)});
    return;
  }
  Shard& shard = shards_.at(id);
  const LogIndex replayed = shard.replay.applied().index;
  for (const raft::Entry& entry : log_.Between(id, replayed, applied->index, applied->term)) {
    shard.replay.Apply(entry, [&](const ReplayedStep& step) { OnStep(step, shard.ages); });
    if (!shard.replay.applied().StandsAtSplit()) continue;
    const ShardId child = shard.replay.applied().last_split->child.shard;
    shards_.emplace(child, Shard{ShardReplay(shard.replay.state(), child), shard.ages});
  }
  for (const auto& [key, value] : batch.operations()) {
    if (*state.Get(key) == *shard.replay.state().Get(key)) continue;
    run_.record.Fail("replay: shard " + ToString(id) + " has other rows than its log gives");
  }
}

void CoordinationOracle::OnStep(const ReplayedStep& step, Ages& ages) {
  const AppliedCommand effects = EffectsOf(step, run_.world.now());
  if (run_.record.tracing()) {
    const auto name = [](const auto& one) { return one.kName; };
    std::string line = absl::StrCat("shard ", step.after.descriptor.shard.value(), " applies ",
                                    std::string(std::visit(name, step.command.operation)), " ",
                                    effects.lease, ": ", std::string(ToString(step.result.code)),
                                    ", revision ", effects.revision_after, ", clock ",
                                    effects.clock_ms, ", floor ", step.after.history.floor);
    for (const KeyChange& change : effects.changes) line += ", " + Describe(change);
    for (const std::string& lease : effects.ended_leases) line += ", end of " + lease;
    run_.record.Trace(line);
  }
  history_.Add(effects);
  // No watch would see such rows, because a shard answers only for its own slots.
  if (std::holds_alternative<kv::SweepShard>(step.command.operation) &&
      step.after.history != step.before.history) {
    run_.record.Fail("invented: a sweep records changes");
  }
  Require(leases_.OnApplied(effects, GainOfClocks()));
  for (const std::string& lease : effects.ended_leases) on_lease_end(lease);
  ages.revisions.try_emplace(effects.revision_after, Moment{effects.time, step.after.session_time});
  JudgeLosses(step, ages);
  MarkSituations(step, effects);
}

void CoordinationOracle::JudgeLosses(const ReplayedStep& step, Ages& ages) {
  const node::NodeOptions& limits = run_.options.node;
  const Duration now = step.after.session_time;
  const auto* keep = std::get_if<kv::KeepHistory>(&step.command.operation);
  if (keep != nullptr && step.result.code == kv::ResultCode::kOk) {
    ages.ranges[kv::RangeRowKey({keep->from, keep->to})] = now;
  }
  if (step.after.history.floor > step.before.history.floor) {
    const Moment written = ages.revisions.lower_bound(step.after.history.floor)->second;
    // A shard may make a little room at once.
    const bool is_full = step.before.history.bytes > limits.history_bytes / 10 * 9;
    if (!is_full && now - written.session_time < limits.history_retention) {
      run_.record.Fail("compacted: a shard trims a change within both limits");
    }
    run_.record.Mark(is_full ? "watch.trimmed_by_size" : "watch.trimmed_by_age");
    history_.Add(ChangeHistory::Loss{.up_to = written.time});
  }
  for (const auto& [row_key, row] : step.rows) {
    if (row_key[0] == kv::SavedChangeRowKey({}, 0)[0]) run_.record.Mark("watch.change_saved");
    const auto renewed = ages.ranges.find(row_key);
    if (renewed == ages.ranges.end() || row.after.has_value()) continue;
    if (now - renewed->second < limits.history_retention) {
      run_.record.Fail("compacted: a range lapses within its retention");
    }
    run_.record.Mark("watch.range_lapsed");
    const kv::RangeRowId range = kv::DecodeRangeRowKey(row_key).value();
    history_.Add(ChangeHistory::Loss{{range.from, range.to}, run_.world.now()});
  }
}

void CoordinationOracle::MarkSituations(const ReplayedStep& step, const AppliedCommand& effects) {
  using Kind = AppliedCommand::Kind;
  const auto mark = [this](bool has_happened, std::string_view name) {
    if (has_happened) run_.record.Mark(name);
  };
  const bool is_watched = step.after.history.newest > step.before.history.newest;
  const bool is_reap = effects.kind == Kind::kReap;
  mark(step.result.replayed, "watch.write_replayed");
  mark(step.result.failed_operation.value_or(0) > 0, "watch.batch_undone");
  for (const KeyChange& change : effects.changes) {
    mark(is_watched && !is_reap && change.type == KeyChange::Type::kExpire,
         "watch.write_over_expired");
  }
  mark(is_reap && !effects.ended_leases.empty() && effects.changes.size() > 1,
       "lease.keys_expired");
  mark(effects.kind == Kind::kRevoke && !effects.changes.empty(), "lease.keys_revoked");
  mark(effects.kind == Kind::kFencedWrite,
       effects.succeeded ? "lock.fence_held" : "lock.fence_refused");
  mark(effects.kind == Kind::kLock && step.result.code == kv::ResultCode::kLeaseNotFound,
       "lock.lease_had_ended");
  mark(effects.kind == Kind::kRenew && effects.succeeded && !step.after.origins.empty(),
       "lease.renewed_in_child");
}

// With true clocks, a shard's clock errs only by rounding, once for each restart.
std::optional<Duration> CoordinationOracle::GainOfClocks() const {
  if (!has_sound_clocks()) return std::nullopt;
  uint64_t restarts = 0;
  for (const auto& machine : run_.host->machines()) restarts += machine->life();
  return std::chrono::milliseconds(restarts);
}

bool CoordinationOracle::AwaitsFirstTick() const {
  return std::ranges::any_of(shards_, [](const auto& shard) {
    const kv::AppliedState& applied = shard.second.replay.applied();
    return applied.expiry.HasDeadlines() && applied.expiry.last_tick.term < applied.term;
  });
}

KeyVersions CoordinationOracle::Rows() const {
  KeyVersions rows;
  for (const auto& [id, shard] : shards_) {
    for (const auto& [row_key, row] : shard.replay.state().rows()) {
      if (row_key < kv::AllDataRowsBegin() || row_key >= kv::DataRowsEnd(0)) continue;
      const std::string_view key = kv::UserKey(row_key);
      if (!shard.replay.applied().descriptor.arc.Contains(sharding::SlotOf(key))) continue;
      rows.emplace(key, kv::DecodeDataRow(row)->version);
    }
  }
  return rows;
}

}  // namespace flotilla::simulation
