#include "node/replica/serving/proposal_window.h"

#include <algorithm>
#include <chrono>
#include <optional>

#include "base/limit.h"
#include "node/api/space_limits.h"

namespace flotilla::node {

namespace {

// Each shard gets this much beyond what its rate allows. Shards that compete for a disk thereby
// converge on equal shares, as connections do in FAST TCP.
FLOTILLA_LIMIT(uint64_t, kWindowBytesLeast, 4 << 10, 64);

double InSeconds(Duration time) { return std::chrono::duration<double>(time).count(); }

}  // namespace

Duration ProposalWindow::TargetLatency(const Conditions& conditions) const {
  // A queue that outlasts the callers' timeouts would fail all of them, however short it is.
  const MonoTime now = conditions.now;
  const Duration wanted =
      (std::min(conditions.deadline, now + election_timeout_ * 4 / 5) - now) / 4;
  // A shorter one would leave distant or slow disks idle. An entry may wait for an earlier sync.
  const Duration needed = 2 * conditions.round_trip +
                          3 * std::clamp<Duration>(conditions.sync_time, 0s, election_timeout_);
  return std::max(wanted, needed);
}

uint64_t ProposalWindow::Room(const Conditions& conditions) const {
  const double seconds = InSeconds(TargetLatency(conditions));
  const auto room = [seconds](double rate, uint64_t used) {
    return Beyond(kWindowBytesLeast + static_cast<uint64_t>(rate * seconds), used);
  };
  // Shards that have had the disk to themselves in turn would each claim all of it.
  const uint64_t earned =
      std::min(room(shard_rate_, bytes_in_flight_), room(log_rate_, conditions.log.queued_bytes));
  return std::max(room(0, bytes_in_flight_), earned);
}

void ProposalWindow::OnProposed(LogIndex index, uint64_t bytes, const Conditions& conditions) {
  const MonoTime now = conditions.now;
  const MonoTime busy_since =
      in_flight_.empty() ? now : std::max(applied_at_, in_flight_.front().proposed_at);
  bytes_in_flight_ += bytes;
  in_flight_.push_back(
      {.index = index,
       .bytes = bytes,
       .proposed_at = now,
       .target_latency = TargetLatency(conditions),
       .of_shard = {bytes_in_flight_, busy_since},
       .of_log = {std::max(conditions.log.queued_bytes + bytes, bytes_in_flight_),
                  std::min(conditions.log.writing_since.value_or(now), busy_since)}});
}

// Entries finish in batches, so only the last one shows how much that time has sufficed for.
void ProposalWindow::OnApplied(LogIndex upto, MonoTime now) {
  std::optional<Entry> last;
  for (; !in_flight_.empty() && in_flight_.front().index <= upto; in_flight_.pop_front()) {
    last = in_flight_.front();
    bytes_in_flight_ -= last->bytes;
    highest_latency_.Add(now - last->proposed_at, now);
  }
  if (last.has_value()) Measure(*last, now);
}

void ProposalWindow::Measure(const Entry& entry, MonoTime now) {
  applied_at_ = now;
  const Duration latency = now - entry.proposed_at;
  // A low latency may only mean a light load, so it cannot lower a rate.
  const auto update = [&](double& rate, const Backlog& backlog) {
    const double measured = static_cast<double>(backlog.bytes) /
                            InSeconds(std::max<Duration>(now - backlog.since, 1us));
    rate = latency > entry.target_latency ? measured : std::max(rate, measured);
  };
  update(shard_rate_, entry.of_shard);
  update(log_rate_, entry.of_log);
}

void ProposalWindow::Clear() {
  in_flight_.clear();
  bytes_in_flight_ = 0;
}

}  // namespace flotilla::node
