#include "node/requests/pending_reads.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

#include "base/check.h"
#include "node/api/errors.h"

namespace flotilla::node {

namespace {

void MoveAll(std::vector<PendingRead>& from, std::vector<PendingRead>& to) {
  if (to.empty()) return to.swap(from);
  to.insert(to.end(), std::make_move_iterator(from.begin()), std::make_move_iterator(from.end()));
  from.clear();
}

template <typename Predicate>
void MoveIf(std::vector<PendingRead>& from, std::vector<PendingRead>& to, Predicate moves) {
  const auto moved = std::stable_partition(from.begin(), from.end(), std::not_fn(moves));
  std::move(moved, from.end(), std::back_inserter(to));
  from.erase(moved, from.end());
}

void FailRead(std::vector<PendingRead>& reads, const Error& error) {
  for (PendingRead& read : reads) {
    if (!read.answered()) read.Answer({.error = error, .result = {}, .lag = {}});
  }
}

size_t CountUnanswered(const std::vector<PendingRead>& reads) {
  return static_cast<size_t>(std::ranges::count(reads, false, &PendingRead::answered));
}

std::vector<PendingRead>::iterator At(std::vector<PendingRead>& reads, size_t i) {
  return reads.begin() + static_cast<ptrdiff_t>(i);
}

}  // namespace

void PendingReads::Add(PendingRead read) { Place(std::move(read), waiting_); }

void PendingReads::AddReady(PendingRead read) { Place(std::move(read), confirmed_[LogIndex()]); }

void PendingReads::Place(PendingRead read, std::vector<PendingRead>& place) {
  NoteDeadline(read);
  place.push_back(std::move(read));
  ++size_;
}

void PendingReads::NoteDeadline(const PendingRead& read) {
  const MonoTime deadline = read.request.context.deadline;
  earliest_deadline_ = std::min(earliest_deadline_.value_or(deadline), deadline);
}

void PendingReads::Registered(raft::ReadId id, MonoTime now) {
  Round& round = registered_[id];
  round.registered = now;
  for (PendingRead& read : waiting_) read.milestones = {.begun = now};
  MoveAll(waiting_, round.reads);
}

std::optional<MonoTime> PendingReads::Confirmed(const raft::ReadReady& ready, MonoTime now) {
  const auto round = registered_.find(ready.id);
  // All of its reads may have expired meanwhile.
  if (round == registered_.end()) return std::nullopt;
  const MonoTime registered = round->second.registered;
  if (!ready.index.is_none()) {
    for (PendingRead& read : round->second.reads) read.milestones.agreed = now;
  }
  MoveAll(round->second.reads, ready.index.is_none() ? waiting_ : confirmed_[ready.index]);
  registered_.erase(round);
  return ready.index.is_none() ? std::nullopt : std::optional<MonoTime>(registered);
}

std::optional<ReadBatch> PendingReads::TakeReady(LogIndex applied) {
  std::vector<PendingRead> ready;
  while (!confirmed_.empty() && confirmed_.begin()->first <= applied) {
    MoveAll(confirmed_.begin()->second, ready);
    confirmed_.erase(confirmed_.begin());
  }
  // All of them may have expired meanwhile.
  if (ready.empty()) return std::nullopt;
  ReadBatch batch{.id = next_batch_++, .reads = {}};
  batch.reads.reserve(ready.size());
  for (PendingRead& read : ready) batch.reads.push_back(std::move(read.request.read));
  executing_.emplace(batch.id, Batch{.reads = std::move(ready)});
  return batch;
}

void PendingReads::Executing(uint64_t batch, SharedRequests requests) {
  const auto found = executing_.find(batch);
  if (found != executing_.end()) found->second.requests = std::move(requests);
}

void PendingReads::Restore(uint64_t batch, size_t place) {
  const auto found = executing_.find(batch);
  if (found == executing_.end()) return;
  auto& [reads, executed, requests] = found->second;
  reads.at(executed + place).request.read = requests->at(executed + place);
}

std::vector<PendingRead> PendingReads::Executed(uint64_t batch, size_t count) {
  const auto found = executing_.find(batch);
  if (found == executing_.end()) return {};
  Batch& found_batch = found->second;
  std::vector<PendingRead>& all = found_batch.reads;
  size_t& executed = found_batch.executed;
  FLOTILLA_CHECK(count <= all.size() - executed);
  std::vector<PendingRead> reads;
  if (count == all.size()) {
    reads = std::move(all);
    executing_.erase(found);
  } else {
    const auto first = std::make_move_iterator(At(all, executed));
    executed += count;
    reads.assign(first, std::make_move_iterator(At(all, executed)));
    if (executed == all.size()) executing_.erase(found);
  }
  const size_t unanswered = CountUnanswered(reads);
  FLOTILLA_CHECK_LE(unanswered, size_);
  size_ -= unanswered;
  return reads;
}

std::vector<PendingRead> PendingReads::TakeRetriedByForwarder() {
  std::vector<PendingRead> taken;
  MoveIf(waiting_, taken,
         [](const PendingRead& read) { return read.request.target.IsRetriedByForwarder(); });
  FLOTILLA_CHECK_LE(taken.size(), size_);
  size_ -= taken.size();
  return taken;
}

std::vector<PendingRead> PendingReads::TakeRetriedByNode(LogIndex applied) {
  std::vector<PendingRead> taken;
  for (auto it = confirmed_.upper_bound(applied); it != confirmed_.end(); ++it) {
    MoveIf(it->second, taken, [](const PendingRead& read) { return read.retry.queue != nullptr; });
  }
  FLOTILLA_CHECK_LE(taken.size(), size_);
  size_ -= taken.size();
  return taken;
}

void PendingReads::Extract(std::vector<PendingRead>& from, MonoTime now,
                           std::vector<PendingRead>& out) {
  MoveIf(from, out,
         [now](const PendingRead& read) { return read.request.context.deadline <= now; });
  for (const PendingRead& read : from) NoteDeadline(read);
}

void PendingReads::Expire(MonoTime now, std::string_view why) {
  if (!earliest_deadline_.has_value() || *earliest_deadline_ > now) return;
  earliest_deadline_.reset();
  // Answered in a second step: an answer may bring the next request, which is added here.
  std::vector<PendingRead> expired;
  Extract(waiting_, now, expired);
  for (auto& [id, round] : registered_) Extract(round.reads, now, expired);
  for (auto& [index, reads] : confirmed_) Extract(reads, now, expired);
  for (auto& [id, batch] : executing_) {
    // These keep their places: the results come in the order of the batch.
    for (size_t i = batch.executed; i < batch.reads.size(); ++i) {
      PendingRead& read = batch.reads[i];
      if (read.answered()) continue;
      if (read.request.context.deadline <= now) {
        expired.push_back({{}, std::exchange(read.done, nullptr), std::move(read.permit)});
        expired.back().milestones = read.milestones;
        expired.back().shard = read.shard;
      } else {
        NoteDeadline(read);
      }
    }
  }
  FLOTILLA_CHECK_LE(expired.size(), size_);
  size_ -= expired.size();
  FailRead(expired, DeadlineExceeded(Outcome::kNotApplied, why));
}

void PendingReads::FailAll(const Error& error) {
  std::vector<PendingRead> all;
  MoveAll(waiting_, all);
  for (auto& [id, round] : registered_) MoveAll(round.reads, all);
  for (auto& [index, reads] : confirmed_) MoveAll(reads, all);
  for (auto& [id, batch] : executing_) {
    for (size_t i = batch.executed; i < batch.reads.size(); ++i) {
      PendingRead& read = batch.reads[i];
      if (read.retry.queue != nullptr) read.request.read = batch.requests->at(i);
    }
    batch.reads.erase(batch.reads.begin(), At(batch.reads, batch.executed));
    MoveAll(batch.reads, all);
  }
  registered_.clear();
  confirmed_.clear();
  executing_.clear();
  FLOTILLA_DCHECK(size_ == CountUnanswered(all));
  size_ = 0;
  FailRead(all, error);
}

}  // namespace flotilla::node
