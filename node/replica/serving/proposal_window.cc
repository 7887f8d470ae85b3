#include "node/replica/serving/proposal_window.h"

#include <algorithm>
#include <chrono>

#include "base/limit.h"

namespace flotilla::node {

namespace {

// Each shard gets this much beyond what its rate allows. Shards that compete for a disk thereby
// converge on equal shares, as connections do in FAST TCP.
FLOTILLA_LIMIT(uint64_t, kWindowBytesLeast, 4 << 10, 64);

uint64_t RoomWithin(double earned, uint64_t used) {
  const uint64_t window = kWindowBytesLeast + static_cast<uint64_t>(earned);
  return window - std::min(window, used);
}

}  // namespace

uint64_t ProposalWindow::Room(MonoTime now, MonoTime deadline, uint64_t log_bytes) const {
  // A queue that outlasts the callers' timeouts would fail all of them, however short it is.
  const Duration wanted = (std::min(deadline, now + election_timeout_ * 2 / 5) - now) / 2;
  // A disk that is busy for an election timeout counts as hung.
  const Duration needed = std::min(2 * fastest_round_, election_timeout_ * 3 / 5);
  const Duration queue_time = std::max(wanted, needed);
  const uint64_t least = RoomWithin(0, bytes_in_flight_);
  // The disk may have become slow since an older measurement.
  if (now - measured_at_ > queue_time) return least;
  const double rounds = std::chrono::duration<double>(queue_time) / round_;
  // Shards that have had the disk to themselves in turn would each claim all of it.
  const uint64_t in_log = RoomWithin(rounds * static_cast<double>(measured_.log_bytes), log_bytes);
  const uint64_t in_shard =
      RoomWithin(rounds * static_cast<double>(measured_.shard_bytes), bytes_in_flight_);
  return std::max(least, std::min(in_shard, in_log));
}

void ProposalWindow::OnProposed(LogIndex index, uint64_t bytes, uint64_t log_bytes, MonoTime now) {
  bytes_in_flight_ += bytes;
  in_flight_.push_back(
      {index, now, bytes, bytes_in_flight_, std::max(log_bytes + bytes, bytes_in_flight_)});
}

void ProposalWindow::OnApplied(LogIndex upto, MonoTime now) {
  for (; !in_flight_.empty() && in_flight_.front().index <= upto; in_flight_.pop_front()) {
    measured_ = in_flight_.front();
    measured_at_ = now;
    round_ = std::max<Duration>(now - measured_.proposed_at, 1us);
    bytes_in_flight_ -= measured_.bytes;
    slowest_round_.Add(round_, now);
    // Only a round without a queue can show that all rounds have become slower.
    const bool had_queue = measured_.log_bytes > 16 * kWindowBytesLeast;
    fastest_round_ = had_queue ? std::min(fastest_round_, round_) : round_;
  }
}

void ProposalWindow::Clear() {
  in_flight_.clear();
  bytes_in_flight_ = 0;
}

}  // namespace flotilla::node
