#include "tests/simulation/store/oracle/txn_oracle.h"

#include <algorithm>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kv/rows/rows.h"
#include "kv/typed_results.h"

namespace flotilla::simulation::store {

namespace {

OutcomeChecker::Keys OwnIntents(const kv::TxnPart& part, const kv::AppliedState& shard) {
  OutcomeChecker::Keys keys;
  for (const kv::KeyLock& lock : part.keys) {
    if (lock.has_intent && shard.descriptor.slot_range.Contains(lock.slot))
      keys.push_back(lock.key);
  }
  return keys;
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
                  ", clock ", step.after.expiry.clock_ms, step.after.txns.hold ? ", hold" : "");
  for (const auto& part : step.after.txns.parts) {
    absl::StrAppend(&line, ", locks of ", part->id.home.value, "/", part->id.number);
  }
  return line;
}

// Whether a split has left both halves with intents of a transaction whose home is elsewhere.
bool DividesParticipant(const ReplayedStep& step) {
  return std::ranges::any_of(step.before.txns.parts, [&step](const auto& part) {
    const size_t kept = OwnIntents(*part, step.after).size();
    return !step.before.descriptor.slot_range.Contains(part->id.home) && kept > 0 &&
           kept < OwnIntents(*part, step.before).size();
  });
}

}  // namespace

void TxnOracle::OnStep(const ReplayedStep& step) {
  if (run_.record.tracing()) run_.record.Trace(DescribeStep(step));
  CheckOutcome(step);
  MarkSituations(step);
}

// It goes by the records and locks that a command has changed, whatever the command is.
void TxnOracle::CheckOutcome(const ReplayedStep& step) {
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
    const bool is_home = step.after.descriptor.slot_range.Contains(record->id.home);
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
    if (after.FindPart(part->id) == nullptr) CheckUnlocking(step, part->id);
    MarkIf(part->id.is_reservation() &&
               step.after.descriptor.slot_range != step.before.descriptor.slot_range,
           "redis.split_with_reservation");
  }
}

void TxnOracle::CheckUnlocking(const ReplayedStep& step, const kv::TxnId& id) {
  if (run_.record.failed()) return;
  const kv::TxnPart& part = *step.before.txns.FindPart(id);
  for (const std::string& key : OwnIntents(part, step.after)) {
    // An intent changes its row, unless the call has created the key and deleted it again.
    const std::string row_key = kv::DataRowKey(part.keyspace, key);
    const bool is_applied =
        step.rows.contains(row_key) ||
        (!step.state.rows().contains(row_key) && outcomes_.Commits(id, part.prepared.position));
    Require(outcomes_.OnUnlocked(id, part.prepared.position, {key}, is_applied));
    MarkIf(is_applied && part.prepared.position.shard != step.after.descriptor.shard,
           "txn.finished_in_child");
  }
  for (const kv::KeyLock& lock : part.keys) {
    MarkIf(kv::Expiry{lock.deadline_ms}.HasPassed(step.after.expiry.clock_ms),
           lock.has_intent ? "txn.expired_under_intent" : "txn.expired_under_shared_lock");
  }
}

void TxnOracle::MarkSituations(const ReplayedStep& step) {
  const kv::Operation& operation = step.command.operation;
  const kv::CommandResult& result = step.result;
  const bool is_locked = result.code == kv::ResultCode::kLocked;
  const bool has_run = result.code == kv::ResultCode::kOk && !result.replayed;
  if (const auto* decide = std::get_if<kv::DecideTxn>(&operation)) {
    if (has_run) MarkDecision(step, *decide);
  } else if (step.Is<kv::BeginTxn>()) {
    MarkIf(result.replayed, "txn.answer_replayed");
    MarkIf(has_run && result.conditions_held, "txn.committed_at_once");
  } else if (const auto* prepare = std::get_if<kv::PrepareTxn>(&operation)) {
    MarkIf(has_run, "txn.condition_false_in_participant");
    MarkIf(result.slot_range.has_value() && result.slot_range->last < prepare->slots.last,
           "txn.prepared_in_part");
  } else if (step.Is<kv::RecordIntents>()) {
    MarkIf(has_run, "txn.intents_recorded");
  } else if (step.Is<kv::HoldRanges>()) {
    MarkIf(has_run && !step.after.txns.parts.empty(), "snapshot.hold_met_locks");
  } else if (step.Is<kv::SplitShard>()) {
    MarkIf(has_run && !step.after.txns.parts.empty(), "txn.split_with_locks");
    MarkIf(DividesParticipant(step), "txn.split_between_intents");
    MarkIf(has_run && step.after.txns.hold != nullptr, "snapshot.split_with_hold");
  } else if (const auto* release = std::get_if<kv::ReleaseHold>(&operation)) {
    MarkIf(!release->views.empty(), kv::ReleaseHoldResult::From(result).has_lasted
                                        ? "snapshot.pinned"
                                        : "snapshot.hold_lapsed");
    MarkIf(release->views.size() > 1, "snapshot.turn_shared");
  } else if (is_locked) {
    run_.record.Mark(result.version == kv::kHeldForSnapshot ? "snapshot.write_waited"
                                                            : "txn.write_waited");
    MarkIf(step.Is<kv::DeleteRange>(), "txn.range_delete_waited");
    MarkIf(step.Is<kv::RevokeLease>(), "txn.revocation_waited");
  }
  MarkIf(is_locked && result.version == kv::kLeaseIsEnding, "txn.lease_was_ending");
}

void TxnOracle::MarkDecision(const ReplayedStep& step, const kv::DecideTxn& decide) {
  const bool stands = kv::DecideTxnResult::From(step.result).is_answer_accepted;
  MarkIf(stands, decide.prepares.empty() ? "txn.answered_without_writes" : "txn.committed");
  MarkIf(stands && decide.shared_answers.size() > 1, "txn.commit_shared");
  MarkIf(stands && decide.prepares.size() > 2, "txn.committed_in_three_shards");
  MarkIf(!stands, decide.answer.empty() ? "txn.aborted" : "txn.answer_refused_by_session");
  const auto& [shard, term] = beginnings_.at(decide.id);
  const bool is_child = shard != step.after.descriptor.shard;
  MarkIf(is_child, "txn.decided_in_child");
  MarkIf(!is_child && term != step.after.term, "txn.decided_by_next_leader");
}

void TxnOracle::Require(const std::string& broken) {
  if (!broken.empty()) run_.record.Fail(broken);
}

void TxnOracle::MarkIf(bool has_happened, std::string_view name) {
  if (has_happened) run_.record.Mark(name);
}

}  // namespace flotilla::simulation::store
