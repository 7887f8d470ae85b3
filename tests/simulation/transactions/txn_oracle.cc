#include "tests/simulation/transactions/txn_oracle.h"

#include <algorithm>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/coding.h"
#include "kv/directory/directory.h"
#include "kv/rows/rows.h"
#include "tests/simulation/expiry/row_audit.h"

namespace flotilla::simulation {

namespace {

OutcomeJudge::Keys OwnIntents(const kv::TxnPart& part, const kv::AppliedState& shard) {
  OutcomeJudge::Keys keys;
  for (const kv::KeyLock& lock : part.keys) {
    if (lock.has_intent && shard.descriptor.arc.Contains(lock.slot)) keys.push_back(lock.key);
  }
  return keys;
}

bool IsUserRow(std::string_view row_key) {
  return row_key >= kv::AllDataRowsBegin() && row_key < kv::DataRowsEnd(0);
}

void AddFields(const ShardReplay& shard, const std::string& key, uint64_t hash,
               ValuesByKey& values) {
  const std::string prefix = kv::FieldRowsPrefix(hash);
  const auto rows = shard.state().NewIterator();
  for (rows->Seek(prefix); rows->Valid() && rows->key().starts_with(prefix); rows->Next()) {
    Decoder row(rows->value());
    row.Varint();  // the field's place in the hash
    const std::string field(kv::DecodeFieldRowKey(rows->key()).field);
    values.emplace(absl::StrCat(key, kBeforeField, field), row.rest());
  }
}

std::string DescribeStep(const ReplayedStep& step) {
  std::string line = absl::StrCat("shard ", step.after.descriptor.shard.value(), " applies ");
  const auto describe = [&line](const auto& one) {
    line += one.kName;
    if constexpr (requires { one.id.home; }) {
      absl::StrAppend(&line, " ", one.id.home.value, "/", one.id.number);
    }
  };
  std::visit(describe, step.command.operation);
  kv::ListKeys(step.command, [&line](const kv::KeyUse& use) { line += " " + use.key; });
  absl::StrAppend(&line, " at ", step.after.index.value(), ": ",
                  std::string(ToString(step.result.code)), step.result.replayed ? " again" : "",
                  step.result.conditions_held ? ", held" : "", ", clock ",
                  step.after.expiry.clock_ms, step.after.txns.hold ? ", hold" : "");
  for (const auto& part : step.after.txns.parts) {
    absl::StrAppend(&line, ", locks of ", part->id.home.value, "/", part->id.number);
  }
  for (const auto& [row_key, row] : step.rows) {
    if (!IsUserRow(row_key)) continue;
    absl::StrAppend(&line, row.after ? ", writes " : ", deletes ",
                    std::string(kv::UserKey(row_key)));
  }
  return line;
}

}  // namespace

void TxnOracle::OnNewest(ShardId id, const storage::WriteBatch& batch,
                         const storage::StateReader& state) {
  if (id == kv::kDirectoryShard || run_.record.failed()) return;
  // The draft of a split's child holds its parent's state.
  const absl::StatusOr<kv::AppliedState> applied = kv::LoadApplied(state, id);
  if (!applied.ok()) return;
  if (!shards_.contains(id)) {
    // A first shard is seen before any caller starts, and a child is made by its parent's replay.
    if (applied->origins.empty()) shards_.try_emplace(id, state, id);
    return;
  }
  ShardReplay& shard = shards_.at(id);
  const LogIndex replayed = shard.applied().index;
  for (const raft::Entry& entry : log_.Between(id, replayed, applied->index, applied->term)) {
    shard.Apply(entry, [this](const ReplayedStep& step) { OnStep(step); });
    if (!shard.applied().StandsAtSplit()) continue;
    const ShardId child = shard.applied().last_split->child.shard;
    shards_.try_emplace(child, shard.state(), child);
  }
  for (const auto& [key, value] : batch.operations()) {
    if (*state.Get(key) == *shard.state().Get(key)) continue;
    run_.record.Fail("replay: shard " + ToString(id) + " has other rows than its log gives");
  }
}

void TxnOracle::OnStep(const ReplayedStep& step) {
  if (run_.record.tracing()) run_.record.Trace(DescribeStep(step));
  JudgeOutcome(step);
  FollowViews(step);
  MarkSituations(step);
}

// It goes by the records and locks that a command has changed, whatever the command is.
void TxnOracle::JudgeOutcome(const ReplayedStep& step) {
  const kv::TxnState& before = step.before.txns;
  const kv::TxnState& after = step.after.txns;
  for (const auto& record : after.records) {
    if (before.FindRecord(record->id) != nullptr) continue;
    Require(outcomes_.OnBegun(record->id));
    beginnings_[record->id] = {step.after.descriptor.shard, step.after.term};
  }
  for (const auto& part : after.parts) {
    if (before.FindPart(part->id) != nullptr) continue;
    if (part->id.is_reservation() && OwnIntents(*part, step.after).empty()) {
      run_.record.Mark("redis.keys_reserved");
      continue;
    }
    Require(outcomes_.OnPrepared(part->id, part->prepared.position, OwnIntents(*part, step.after)));
  }
  for (const auto& record : before.records) {
    // The other half of a split deletes its copy without deciding anything.
    const bool is_home = step.after.descriptor.arc.Contains(record->id.home);
    const auto now = after.FindRecord(record->id);
    if (now == nullptr && is_home) {
      Require(record->is_committed() ? outcomes_.OnForgotten(record->id)
                                     : outcomes_.OnDecided(record->id, {}));
    } else if (now != nullptr && now->decision != record->decision) {
      std::vector<kv::LogPosition> prepares;
      for (const kv::PreparedSlots& part : now->prepares) prepares.push_back(part.position);
      Require(outcomes_.OnDecided(record->id, prepares));
    }
    MarkIf(now == nullptr && !is_home, "txn.copy_of_record_forgotten");
  }
  for (const auto& part : before.parts) {
    if (after.FindPart(part->id) == nullptr) JudgeUnlocking(step, part->id);
    MarkIf(part->id.is_reservation() && step.after.descriptor.arc != step.before.descriptor.arc,
           "redis.split_with_reservation");
  }
}

void TxnOracle::JudgeUnlocking(const ReplayedStep& step, const kv::TxnId& id) {
  if (run_.record.failed()) return;
  const kv::TxnPart& part = *step.before.txns.FindPart(id);
  for (const std::string& key : OwnIntents(part, step.after)) {
    // No workload deletes a key that the same call has created, so every intent changes its row.
    const bool is_applied = step.rows.contains(kv::DataRowKey(0, key));
    Require(outcomes_.OnUnlocked(id, part.prepared.position, {key}, is_applied));
    MarkIf(is_applied && part.prepared.position.shard != step.after.descriptor.shard,
           "txn.finished_in_child");
  }
  for (const kv::KeyLock& lock : part.keys) {
    MarkIf(kv::Expiry{lock.deadline_ms}.HasPassed(step.after.expiry.clock_ms),
           lock.has_intent ? "txn.expired_under_intent" : "txn.expired_under_shared_lock");
  }
}

void TxnOracle::FollowViews(const ReplayedStep& step) {
  const sharding::Slot first = step.after.descriptor.arc.first;
  if (const auto* release = std::get_if<kv::ReleaseHold>(&step.command.operation)) {
    for (const uint64_t view : release->views) {
      if (step.result.conditions_held) views_.emplace(first, view);
      run_.record.Mark(step.result.conditions_held ? "snapshot.pinned" : "snapshot.hold_lapsed");
    }
    MarkIf(release->views.size() > 1, "snapshot.turn_shared");
  } else if (const auto* drop = std::get_if<kv::DropView>(&step.command.operation)) {
    if (step.result.code == kv::ResultCode::kOk) views_.erase({first, drop->view});
  }
}

void TxnOracle::MarkSituations(const ReplayedStep& step) {
  const kv::Operation& operation = step.command.operation;
  const kv::CommandResult& result = step.result;
  const bool is_locked = result.code == kv::ResultCode::kLocked;
  const bool has_run = result.code == kv::ResultCode::kOk && !result.replayed;
  if (const auto* decide = std::get_if<kv::DecideTxn>(&operation)) {
    if (has_run) MarkDecision(step, *decide);
  } else if (std::holds_alternative<kv::BeginTxn>(operation)) {
    MarkIf(result.replayed, "txn.answer_replayed");
    MarkIf(has_run && result.conditions_held, "txn.committed_at_once");
  } else if (const auto* prepare = std::get_if<kv::PrepareTxn>(&operation)) {
    MarkIf(has_run, "txn.condition_false_in_participant");
    MarkIf(result.arc.has_value() && result.arc->last < prepare->slots.last,
           "txn.prepared_in_part");
  } else if (std::holds_alternative<kv::RecordIntents>(operation)) {
    MarkIf(has_run, "txn.intents_recorded");
  } else if (std::holds_alternative<kv::HoldRanges>(operation)) {
    MarkIf(has_run && !step.after.txns.parts.empty(), "snapshot.hold_met_locks");
  } else if (std::holds_alternative<kv::SplitShard>(operation)) {
    MarkIf(has_run && !step.after.txns.parts.empty(), "txn.split_with_locks");
    MarkIf(has_run && step.after.txns.hold != nullptr, "snapshot.split_with_hold");
  } else if (is_locked) {
    run_.record.Mark(result.version == kv::kHeldForSnapshot ? "snapshot.write_waited"
                                                            : "txn.write_waited");
    MarkIf(std::holds_alternative<kv::DeleteRange>(operation), "txn.range_delete_waited");
    MarkIf(std::holds_alternative<kv::RevokeLease>(operation), "txn.revocation_waited");
  }
  MarkIf(is_locked && result.version == kv::kLeaseIsEnding, "txn.lease_was_ending");
}

void TxnOracle::MarkDecision(const ReplayedStep& step, const kv::DecideTxn& decide) {
  const bool stands = step.result.conditions_held;
  MarkIf(stands, decide.prepares.empty() ? "txn.answered_without_writes" : "txn.committed");
  MarkIf(stands && decide.prepares.size() > 2, "txn.committed_in_three_shards");
  MarkIf(!stands, decide.answer.empty() ? "txn.aborted" : "txn.answer_refused_by_session");
  const auto& [shard, term] = beginnings_.at(decide.id);
  const bool is_child = shard != step.after.descriptor.shard;
  MarkIf(is_child, "txn.decided_in_child");
  MarkIf(!is_child && term != step.after.term, "txn.decided_by_next_leader");
}

ValuesByKey TxnOracle::Values() const {
  ValuesByKey values;
  for (const auto& [id, shard] : shards_) {
    for (const auto& [row_key, row] : shard.state().rows()) {
      if (!IsUserRow(row_key)) continue;
      const std::string_view key = kv::UserKey(row_key);
      if (!shard.applied().descriptor.arc.Contains(sharding::SlotOf(key))) continue;
      const kv::DataRow data = kv::DecodeDataRow(row).value();
      values.emplace(key, data.plain_value());
      if (data.is_hash) AddFields(shard, std::string(key), kv::HashIdOf(data).value(), values);
    }
  }
  return values;
}

void TxnOracle::Audit() {
  for (const auto& [id, shard] : shards_) {
    const std::string misfit = AuditRows(shard.state(), id);
    if (!misfit.empty()) run_.record.Fail("rows: shard " + ToString(id) + " has " + misfit);
  }
}

void TxnOracle::Require(const std::string& broken) {
  if (!broken.empty()) run_.record.Fail(broken);
}

void TxnOracle::MarkIf(bool has_happened, std::string_view name) {
  if (has_happened) run_.record.Mark(name);
}

}  // namespace flotilla::simulation
