// Limits what a leader has proposed and not yet applied to a fifth of an election timeout of work.
//
// An entry cannot be taken back, so a long queue in the log would keep the shard busy for callers
// that have given up, and delay the renewals and votes behind it. The other writes wait outside
// the log, where they can expire or be overtaken (decision 60).
#ifndef FLOTILLA_NODE_REPLICA_SERVING_PROPOSAL_WINDOW_H_
#define FLOTILLA_NODE_REPLICA_SERVING_PROPOSAL_WINDOW_H_

#include <cstdint>
#include <deque>

#include "base/clock.h"
#include "base/ids.h"
#include "base/recent_maximum.h"
#include "storage/log.h"

namespace flotilla::node {

// An entry's latency is the time from its proposal until it is applied.
class ProposalWindow {
 public:
  struct Conditions {
    MonoTime now{};
    MonoTime deadline = MonoTime::max();  // of a write that has just arrived
    storage::LogStatus log{};             // which all shards of the node share
    // What an entry needs without any queue.
    Duration sync_time{0};
    Duration round_trip{0};
  };

  explicit ProposalWindow(Duration election_timeout) : election_timeout_(election_timeout) {}

  // The bytes that may be proposed now. There is always room while nothing is in flight.
  uint64_t Room(const Conditions& conditions) const;
  // Whether entries are being applied, so that a full window means load and not a lost majority.
  bool IsMoving(MonoTime now) const { return now - applied_at_ <= election_timeout_; }
  // A write whose deadline is before this time is unlikely to be answered in time.
  MonoTime LateBefore(MonoTime now) const { return now + 2 * highest_latency_.At(now); }

  void OnProposed(LogIndex index, uint64_t bytes, const Conditions& conditions);
  void OnApplied(LogIndex upto, MonoTime now);
  // The entries in flight are no longer this replica's concern.
  void Clear();

 private:
  // What is unfinished at a proposal, including its entry, and when the work on it has begun.
  struct Backlog {
    uint64_t bytes;
    MonoTime since;
  };
  struct Entry {
    LogIndex index;
    uint64_t bytes;
    MonoTime proposed_at;
    Duration target_latency;
    Backlog of_shard;
    Backlog of_log;
  };

  Duration TargetLatency(const Conditions& conditions) const;
  void Measure(const Entry& entry, MonoTime now);

  const Duration election_timeout_;
  std::deque<Entry> in_flight_;
  uint64_t bytes_in_flight_ = 0;
  // The bytes per second that this shard, and the node's log, are known to manage.
  double shard_rate_ = 0;
  double log_rate_ = 0;
  MonoTime applied_at_;
  RecentMaximum highest_latency_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_SERVING_PROPOSAL_WINDOW_H_
