// The writes that a replica has yet to propose or forward.
//
// They leave in the order of their arrival, unless the leader has more than it can propose. In that
// order each write would then leave just before its deadline, and none would be answered in time.
// So TakeMostUrgent leaves the writes that are unlikely to succeed for last (decision 60).
#ifndef FLOTILLA_NODE_REQUESTS_WAITING_WRITES_H_
#define FLOTILLA_NODE_REQUESTS_WAITING_WRITES_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include "absl/functional/function_ref.h"
#include "base/clock.h"
#include "node/requests/pending_request.h"

namespace flotilla::node {

class WaitingWrites {
 public:
  void Add(PendingWrite write);
  // Gives a batch back, ahead of all that wait.
  void Return(std::vector<PendingWrite> batch);

  bool empty() const { return size_ == 0; }
  size_t size() const { return size_; }
  size_t bytes() const { return bytes_; }
  // The deadline of the plain write that has arrived last, or MonoTime::max().
  MonoTime NewestDeadline() const;

  // Takes the writes that fit in `max_bytes`, oldest first; at least one.
  std::vector<PendingWrite> TakeOldest(size_t max_bytes);
  // Takes the writes for leases that fit in `max_bytes`; at least one, if there is any.
  std::vector<PendingWrite> TakeForLeases(size_t max_bytes);
  // Takes other writes that fit in `max_bytes`; at least one, if there is any. Ordered and plain
  // writes share the room. A plain write whose deadline is before `late_before` goes behind the
  // others, and of those the newest goes first.
  std::vector<PendingWrite> TakeMostUrgent(size_t max_bytes, MonoTime late_before);
  // Takes all writes, oldest first.
  std::vector<PendingWrite> TakeAll();
  std::vector<PendingWrite> TakeIf(absl::FunctionRef<bool(const PendingWrite&)> is_wanted);

 private:
  struct Waiting {
    int64_t arrival;
    PendingWrite write;
  };
  using Queue = std::deque<Waiting>;
  struct Batch {
    std::vector<PendingWrite> writes;
    size_t bytes = 0;
  };
  enum class End : uint8_t { kOldest, kNewest };

  Queue& QueueOf(const PendingWrite& write);
  // An empty one if all are empty.
  Queue& QueueWithOldest();
  // The caller removes what is left of `write` from its queue.
  void Move(PendingWrite& write, std::vector<PendingWrite>& to);
  // Moves one write to the batch, and returns whether it did. The first write always fits.
  bool MoveOne(Queue& queue, End end, Batch& batch, size_t max_bytes);

  std::array<Queue*, 4> queues() { return {&leases_, &ordered_, &plain_, &late_}; }

  Queue leases_;
  Queue ordered_;
  Queue plain_;
  Queue late_;
  size_t size_ = 0;
  size_t bytes_ = 0;
  int64_t next_arrival_ = 0;
  int64_t last_returned_ = 0;  // counts down
  bool is_turn_of_ordered_ = true;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REQUESTS_WAITING_WRITES_H_
