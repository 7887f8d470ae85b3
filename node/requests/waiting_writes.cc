#include "node/requests/waiting_writes.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace flotilla::node {

namespace {

size_t CommandBytes(const PendingWrite& write) { return View(write.request.command).size(); }

}  // namespace

WaitingWrites::Queue& WaitingWrites::QueueOf(const PendingWrite& write) {
  if (write.priority == WritePriority::kLease) return leases_;
  return write.priority == WritePriority::kPlain ? plain_ : ordered_;
}

void WaitingWrites::Add(PendingWrite write) {
  ++size_;
  bytes_ += CommandBytes(write);
  Queue& queue = QueueOf(write);
  queue.emplace_back(next_arrival_++, std::move(write));
}

void WaitingWrites::Return(std::vector<PendingWrite> batch) {
  for (auto write = batch.rbegin(); write != batch.rend(); ++write) {
    ++size_;
    bytes_ += CommandBytes(*write);
    Queue& queue = QueueOf(*write);
    queue.emplace_front(--last_returned_, std::move(*write));
  }
}

MonoTime WaitingWrites::NewestDeadline() const {
  const Queue& queue = plain_.empty() ? late_ : plain_;
  return queue.empty() ? MonoTime::max() : queue.back().write.request.context.deadline;
}

WaitingWrites::Queue& WaitingWrites::QueueWithOldest() {
  return *std::ranges::min(queues(), [](const Queue* one, const Queue* other) {
    return !one->empty() && (other->empty() || one->front().arrival < other->front().arrival);
  });
}

void WaitingWrites::Move(PendingWrite& write, std::vector<PendingWrite>& to) {
  FLOTILLA_CHECK_LE(CommandBytes(write), bytes_);
  --size_;
  bytes_ -= CommandBytes(write);
  if (size_ == 0) FLOTILLA_CHECK_EQ(bytes_, size_t{0});
  to.push_back(std::move(write));
}

bool WaitingWrites::MoveOne(Queue& queue, End end, Batch& batch, size_t max_bytes) {
  if (queue.empty()) return false;
  PendingWrite& write = (end == End::kOldest ? queue.front() : queue.back()).write;
  const size_t bytes = CommandBytes(write);
  if (!batch.writes.empty() && (batch.bytes + bytes > max_bytes || batch.writes.back().ends_entry))
    return false;
  batch.bytes += bytes;
  Move(write, batch.writes);
  end == End::kOldest ? queue.pop_front() : queue.pop_back();
  return true;
}

std::vector<PendingWrite> WaitingWrites::TakeOldest(size_t max_bytes) {
  Batch batch;
  batch.writes.reserve(size_ / (1 + bytes_ / max_bytes));
  while (MoveOne(QueueWithOldest(), End::kOldest, batch, max_bytes)) continue;
  return std::move(batch.writes);
}

std::vector<PendingWrite> WaitingWrites::TakeForLeases(size_t max_bytes) {
  Batch batch;
  while (MoveOne(leases_, End::kOldest, batch, max_bytes)) continue;
  return std::move(batch.writes);
}

std::vector<PendingWrite> WaitingWrites::TakeMostUrgent(size_t max_bytes, MonoTime late_before) {
  Batch batch;
  const auto move_plain = [&] {
    for (; !plain_.empty() && plain_.front().write.request.context.deadline < late_before;
         plain_.pop_front()) {
      late_.push_back(std::move(plain_.front()));
    }
    return plain_.empty() ? MoveOne(late_, End::kNewest, batch, max_bytes)
                          : MoveOne(plain_, End::kOldest, batch, max_bytes);
  };
  const auto move_ordered = [&] { return MoveOne(ordered_, End::kOldest, batch, max_bytes); };
  // The two priorities take turns, so that neither can starve the other.
  while (true) {
    const bool has_plain = !plain_.empty() || !late_.empty();
    const bool takes_ordered = !has_plain || (is_turn_of_ordered_ && !ordered_.empty());
    if (!(takes_ordered ? move_ordered() : move_plain())) return std::move(batch.writes);
    is_turn_of_ordered_ = !takes_ordered;
  }
}

std::vector<PendingWrite> WaitingWrites::TakeAll() {
  std::vector<PendingWrite> all;
  all.reserve(size_);
  while (!empty()) {
    Queue& queue = QueueWithOldest();
    Move(queue.front().write, all);
    queue.pop_front();
  }
  return all;
}

std::vector<PendingWrite> WaitingWrites::TakeIf(
    absl::FunctionRef<bool(const PendingWrite&)> is_wanted) {
  std::vector<PendingWrite> taken;
  for (Queue* queue : queues()) {
    std::erase_if(*queue, [&](Waiting& one) {
      if (!is_wanted(one.write)) return false;
      Move(one.write, taken);
      return true;
    });
  }
  return taken;
}

}  // namespace flotilla::node
