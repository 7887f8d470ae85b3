#include "node/requests/pending_writes.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "kv/typed_results.h"
#include "node/api/errors.h"

namespace flotilla::node {

namespace {

void Fail(PendingWrite& write, const Error& error) {
  if (!write.answered()) write.Answer({.error = error, .result = {}});
}

bool IsAbandoned(const PendingWrite& write) {
  return write.priority == WritePriority::kPlain && write.is_abandoned();
}

}  // namespace

void PendingWrites::Add(PendingWrite write) {
  const MonoTime deadline = write.request.context.deadline;
  earliest_deadline_ = std::min(earliest_deadline_.value_or(deadline), deadline);
  waiting_.Add(std::move(write));
}

std::vector<PendingWrite> PendingWrites::TakeRetriedByForwarder() {
  return waiting_.TakeIf(
      [](const PendingWrite& write) { return write.request.target.IsRetriedByForwarder(); });
}

void PendingWrites::Proposed(raft::Position position, std::vector<PendingWrite> batch) {
  if (!proposed_.empty()) FLOTILLA_CHECK_LT(proposed_.back().position.index, position.index);
  in_flight_ += batch.size();
  proposed_.push_back({position, std::move(batch)});
}

void PendingWrites::FailBatch(Batch& batch, const Error& error) {
  FLOTILLA_CHECK_LE(batch.writes.size(), in_flight_);
  in_flight_ -= batch.writes.size();
  for (PendingWrite& write : batch.writes) {
    write.milestones = batch.milestones;
    Fail(write, error);
  }
}

std::vector<std::pair<PendingWrite, kv::LockHolder>> PendingWrites::Applied(
    kv::EntryResult result) {
  std::vector<std::pair<PendingWrite, kv::LockHolder>> locked;
  while (!proposed_.empty() && proposed_.front().position.index <= result.index) {
    Batch batch = std::move(proposed_.front());
    proposed_.pop_front();
    const bool ours = batch.position.index == result.index && batch.position.term == result.term;
    if (!ours) {
      FailBatch(batch, LeadershipLost(Outcome::kNotApplied));
      continue;
    }
    FLOTILLA_CHECK_EQ(batch.writes.size(), result.results.size());
    FLOTILLA_CHECK_LE(batch.writes.size(), in_flight_);
    in_flight_ -= batch.writes.size();
    for (size_t i = 0; i < batch.writes.size(); ++i) {
      PendingWrite& write = batch.writes[i];
      write.milestones = batch.milestones;
      if (write.answered()) continue;
      kv::CommandResult& one = result.results[i];
      if (one.code == kv::ResultCode::kLocked && !write.handles_locks) {
        locked.emplace_back(std::move(write), kv::LockHolderOf(one));
      } else {
        write.Answer(ToReply(std::move(one)));
      }
    }
  }
  return locked;
}

void PendingWrites::AppliedWithoutResults(LogIndex index) {
  while (!proposed_.empty() && proposed_.front().position.index <= index) {
    FailBatch(proposed_.front(), LeadershipLost(Outcome::kUnknown));
    proposed_.pop_front();
  }
}

void PendingWrites::Stamp(MonoTime Milestones::*milestone, LogIndex index, MonoTime now) {
  for (Batch& batch : proposed_) {
    if (batch.position.index > index) return;
    if (batch.milestones.*milestone == MonoTime()) batch.milestones.*milestone = now;
  }
}

void PendingWrites::Mark(StageObserver& observer, Stage stage, LogIndex index, MonoTime now) const {
  for (const Batch& batch : proposed_) {
    if (batch.position.index > index) return;
    for (const PendingWrite& write : batch.writes) {
      const RequestContext& context = write.request.context;
      if (context.sampled) observer.OnStage(View(context.traceparent), stage, now);
    }
  }
}

void PendingWrites::FailProposed(const Error& error) {
  for (Batch& batch : proposed_) FailBatch(batch, error);
  proposed_.clear();
  FLOTILLA_CHECK_EQ(in_flight_, size_t{0});
}

void PendingWrites::FailWaiting(const Error& error) {
  std::vector<PendingWrite> all = TakeWaiting();
  for (PendingWrite& write : all) Fail(write, error);
}

void PendingWrites::DropAbandoned() {
  for (PendingWrite& write : waiting_.TakeIf(IsAbandoned)) Fail(write, CallerHasGone());
}

void PendingWrites::Expire(MonoTime now, const Error& unproposed) {
  if (!earliest_deadline_.has_value() || *earliest_deadline_ > now) return;
  earliest_deadline_.reset();
  const auto note = [&](const PendingWrite& write) {
    const MonoTime deadline = write.request.context.deadline;
    earliest_deadline_ = std::min(earliest_deadline_.value_or(deadline), deadline);
  };
  // Answered in a second step: an answer may bring the next request, which is added here.
  std::vector<PendingWrite> expired = waiting_.TakeIf([&](const PendingWrite& write) {
    if (write.request.context.deadline <= now) return true;
    note(write);
    return false;
  });
  std::vector<PendingWrite> unknown;
  for (Batch& batch : proposed_) {
    for (PendingWrite& write : batch.writes) {
      if (write.answered()) continue;
      if (write.request.context.deadline <= now) {
        unknown.push_back({{}, std::exchange(write.done, nullptr), std::move(write.permit)});
        unknown.back().milestones = batch.milestones;
        unknown.back().shard = write.shard;
      } else {
        note(write);
      }
    }
  }
  for (PendingWrite& write : expired) Fail(write, unproposed);
  for (PendingWrite& write : unknown) Fail(write, DeadlineExceeded(Outcome::kUnknown));
}

}  // namespace flotilla::node
