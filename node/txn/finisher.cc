#include "node/txn/finisher.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/limit.h"
#include "kv/typed_results.h"
#include "sharding/slot_cover.h"
namespace flotilla::node {

namespace {

// Each of these steps is safe to repeat, so a lost one is soon sent again.
FLOTILLA_LIMIT(Duration, kFinishLimit, 1s, 500ms);

}  // namespace

Finisher::Job& Finisher::AddJob(const kv::TxnId& id, std::vector<sharding::SlotRange> slots) {
  return jobs_[id] = {.serial = ++last_serial_, .unfinished = std::move(slots)};
}

Finisher::Job* Finisher::FindJob(const kv::TxnId& id, uint64_t serial) {
  const auto job = jobs_.find(id);
  return job != jobs_.end() && job->second.serial == serial ? &job->second : nullptr;
}

void Finisher::Decide(kv::DecideTxn decide, std::vector<sharding::SlotRange> slots,
                      MonoTime deadline, WriteDone done) {
  const kv::TxnId id = decide.id;
  const uint64_t serial = AddJob(id, std::move(slots)).serial;
  auto on_reply = [this, id, serial, done = std::move(done)](WriteReply reply) mutable {
    OnDecided(id, serial, reply);
    if (done != nullptr) done(std::move(reply));
  };
  context_.ProposeStep(std::move(decide), deadline, lifetime_.Guard(std::move(on_reply)));
}

void Finisher::OnDecided(const kv::TxnId& id, uint64_t serial, const WriteReply& reply) {
  Job* const job = FindJob(id, serial);
  if (job == nullptr) return;
  const auto decided = kv::DecideTxnResult::From(reply.result);
  const bool is_committed = decided.is_committed();
  if (is_committed) job->committed = context_.applied.txns.FindRecord(id);
  FLOTILLA_CHECK_MSG(!job->committed || job->committed->decision == decided.commit,
                     "a transaction was decided twice");
  // After an error, a tick finds the record in whatever state it has.
  if (!reply.error.ok() || !decided.finished_slots.has_value() ||
      (is_committed && !job->committed)) {
    jobs_.erase(id);
    return;
  }
  if (is_committed) job->unfinished = job->committed->slots;
  RemoveSlots(job->unfinished, *decided.finished_slots);
  BeginRound(id, *job);
}

void Finisher::BeginRound(const kv::TxnId& id, Job& job) {
  FLOTILLA_CHECK_EQ(job.awaited, size_t{0});
  FLOTILLA_CHECK(job.committed == nullptr || job.committed->is_committed());
  job.has_failed = false;
  if (job.unfinished.empty()) {
    if (job.committed != nullptr) return finished_.push_back(id);
    jobs_.erase(id);
    return;
  }
  const std::vector<sharding::SlotRange> shards = context_.router.DivideByShard(job.unfinished);
  job.awaited = shards.size();
  // The last reply may end the job before its call returns.
  const Job round{.serial = job.serial, .committed = job.committed};
  const MonoTime now = context_.Now();
  for (const sharding::SlotRange& shard : shards) {
    kv::FinishTxn finish{.id = id, .slot = shard.first};
    if (round.committed != nullptr) {
      finish.prepare = round.committed->PrepareOf(shard.first);
      FLOTILLA_CHECK_MSG(!finish.prepare.is_none(), "a shard would take the commit for an abort");
      finish.decision = round.committed->decision;
    }
    context_.SendStep(
        finish, now + times_.StepLimit(now),
        lifetime_.Guard([this, id, now, serial = round.serial](const WriteReply& reply) {
          times_.Note(now, context_.Now(), reply.error.ok());
          OnFinished(id, serial, reply);
        }));
  }
}

void Finisher::OnFinished(const kv::TxnId& id, uint64_t serial, const WriteReply& reply) {
  Job* const job = FindJob(id, serial);
  if (job == nullptr) return;
  const auto finish = kv::FinishTxnResult::From(reply.result);
  FLOTILLA_CHECK(job->awaited > 0 && (!finish.has_value() || finish->id == id));
  if (reply.error.ok() && finish.has_value()) {
    RemoveSlots(job->unfinished, finish->finished_slots);
    job->finishes.push_back(finish->position);
  } else {
    job->has_failed = true;
  }
  if (--job->awaited > 0) return;
  if (!job->has_failed) return BeginRound(id, *job);
  // A shard that misses an abort finds out by itself (node/txn/lock_ages.h).
  if (job->committed == nullptr) jobs_.erase(id);
}

void Finisher::Tick(absl::FunctionRef<bool(const kv::TxnId&)> has_coordinator) {
  for (const auto& record : context_.applied.txns.records) {
    const kv::TxnId& id = record->id;
    // Otherwise the other half of a split has the same record, and ends the transaction.
    const bool is_home = context_.applied.descriptor.slot_range.Contains(id.home);
    if (const auto job = jobs_.find(id); job != jobs_.end()) {
      if (!job->second.has_failed || job->second.awaited > 0) continue;
      if (!is_home) job->second.unfinished.clear();
      BeginRound(id, job->second);
    } else if (has_coordinator(id)) {
      continue;
    } else if (!is_home) {
      AddJob(id, {});
      finished_.push_back(id);
    } else if (record->is_committed()) {
      Job& resumed = AddJob(id, record->slots);
      resumed.committed = record;
      BeginRound(id, resumed);
    } else {
      Decide({.id = id}, record->slots, context_.Now() + kFinishLimit, nullptr);
    }
  }
  ForgetFinished();
}

void Finisher::ForgetFinished() {
  if (finished_.empty()) return;
  kv::ForgetTxns forget{.ids = std::exchange(finished_, {}), .finishes = {}};
  std::map<ShardId, uint64_t> last_finish;
  for (const kv::TxnId& id : forget.ids) {
    // A shard that still had intents would take the missing record for an abort.
    FLOTILLA_CHECK(jobs_.at(id).unfinished.empty());
    for (const auto& [shard, index] : jobs_.at(id).finishes) {
      last_finish[shard] = std::max(last_finish[shard], index);
    }
  }
  for (const auto& [shard, index] : last_finish) forget.finishes.push_back({shard, index});
  auto on_reply = [this, ids = forget.ids, newest = last_serial_](const WriteReply&) {
    for (const kv::TxnId& id : ids) {
      const auto job = jobs_.find(id);
      if (job != jobs_.end() && job->second.serial <= newest) jobs_.erase(job);
    }
  };
  context_.ProposeStep(std::move(forget), context_.Now() + kFinishLimit,
                       lifetime_.Guard(std::move(on_reply)));
}

void Finisher::Clear() {
  jobs_.clear();
  finished_.clear();
}

}  // namespace flotilla::node
