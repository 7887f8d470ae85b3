#include "tests/simulation/store/oracle/log_oracle.h"

#include <algorithm>
#include <utility>

#include "kv/metadata/metadata.h"
#include "kv/rows/history_rows.h"
#include "kv/rows/rows.h"
#include "tests/simulation/store/oracle/row_audit.h"

namespace flotilla::simulation::store {

namespace {

void NoteHashes(const ReplayedStep& step, std::set<uint64_t>& hashes) {
  for (const auto& [key, row] : step.rows) {
    if (key < kv::AllDataRowsBegin() || key >= kv::AllDataRowsEnd() || !row.after.has_value())
      continue;
    const absl::StatusOr<kv::DataRow> data = kv::DecodeDataRow(*row.after);
    if (!data.ok() || !data->is_collection()) continue;
    const auto head = kv::DecodeCollectionHead(data->value).value_or(kv::redis::CollectionHead());
    if (head.type == kv::ValueType::kHash) hashes.insert(head.id);
  }
}

}  // namespace

void LogOracle::OnNewest(ShardId id, const storage::WriteBatch& batch,
                         const storage::StateReader& state) {
  if (id == kv::kMetadataShard || run_.record.failed()) return;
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
    shard.replay.Apply(entry, [&](const ReplayedStep& step) {
      txns_.OnStep(step);
      if (!run_.record.failed()) keys_.OnStep(step);
      CheckLosses(step, shard.ages);
      NoteHashes(step, shard.hashes);
    });
    const kv::AppliedState& now = shard.replay.applied();
    keys_.OnClock(now, now.expiry.clock_ms);
    if (!now.StandsAtSplit()) continue;
    const ShardId child = now.last_split->child.shard;
    Shard copy{ShardReplay(shard.replay.state(), child), shard.ages, shard.hashes};
    const auto made = shards_.emplace(child, std::move(copy)).first;
    keys_.OnClock(made->second.replay.applied(), now.expiry.clock_ms);
  }
  for (const auto& [key, value] : batch.operations()) {
    if (*state.Get(key) == *shard.replay.state().Get(key)) continue;
    run_.record.Fail("replay: shard " + ToString(id) + " has other rows than its log gives");
  }
}

void LogOracle::CheckLosses(const ReplayedStep& step, Ages& ages) {
  const node::NodeOptions& limits = run_.options.node;
  const Duration now = step.after.session_time;
  ages.revisions.try_emplace(step.after.revision, Written{run_.world.now(), now});
  if (step.after.history.floor > step.before.history.floor) {
    const Written written = ages.revisions.lower_bound(step.after.history.floor)->second;
    // A shard may make a little room at once.
    const bool is_full = step.before.history.bytes > limits.history_bytes / 10 * 9;
    if (!is_full && now - written.session_time < limits.history_retention) {
      run_.record.Fail("compacted: a shard trims a change within both limits");
    }
    run_.record.Mark(is_full ? "watch.trimmed_by_size" : "watch.trimmed_by_age");
    keys_.history().losses.push_back({.up_to = written.time});
  }
  for (const auto& [row_key, row] : step.rows) {
    if (row_key[0] == kv::SavedChangeRowKey({}, 0)[0]) run_.record.Mark("watch.change_saved");
    if (row_key < kv::RangeRowKey({}) || row_key >= kv::RangeRowsEnd()) continue;
    if (row.after.has_value()) {
      if (step.Is<kv::KeepHistory>()) ages.ranges[row_key] = now;
      continue;
    }
    if (now - ages.ranges[row_key] < limits.history_retention)
      run_.record.Fail("compacted: a range lapses within its retention");
    run_.record.Mark("watch.range_lapsed");
    const kv::RangeRowId range = kv::DecodeRangeRowKey(row_key).value();
    keys_.history().losses.push_back({{range.from, range.to}, run_.world.now()});
  }
}

bool LogOracle::AwaitsFirstTick() const {
  return std::ranges::any_of(shards_, [](const auto& shard) {
    const kv::AppliedState& applied = shard.second.replay.applied();
    return applied.expiry.HasDeadlines() && applied.expiry.last_tick.term < applied.term;
  });
}

void LogOracle::Audit() {
  for (const auto& [id, shard] : shards_) {
    const auto was_hash = [&hashes = shard.hashes](uint64_t one) { return hashes.contains(one); };
    const std::string misfit = AuditRows(shard.replay.state(), id, was_hash);
    if (!misfit.empty()) run_.record.Fail("rows: shard " + ToString(id) + " has " + misfit);
  }
}

}  // namespace flotilla::simulation::store
