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

namespace flotilla::node {

class ProposalWindow {
 public:
  explicit ProposalWindow(Duration election_timeout) : election_timeout_(election_timeout) {}

  // The bytes that may be proposed now, for callers who wait until `deadline`. There is always room
  // while nothing is in flight. `log_bytes` of all shards wait for the node's disk.
  uint64_t Room(MonoTime now, MonoTime deadline, uint64_t log_bytes) const;
  // Whether entries are being applied, so that a full window means load and not a lost majority.
  bool IsMoving(MonoTime now) const { return now - measured_at_ <= election_timeout_; }
  // A write whose deadline is before this time is unlikely to be answered in time.
  MonoTime LateBefore(MonoTime now) const { return now + 2 * slowest_round_.At(now); }

  void OnProposed(LogIndex index, uint64_t bytes, uint64_t log_bytes, MonoTime now);
  void OnApplied(LogIndex upto, MonoTime now);
  // The entries in flight are no longer this replica's concern.
  void Clear();

 private:
  struct Entry {
    LogIndex index;
    MonoTime proposed_at;
    uint64_t bytes;
    // When it was proposed, and with its own bytes.
    uint64_t shard_bytes;
    uint64_t log_bytes;
  };

  const Duration election_timeout_;
  std::deque<Entry> in_flight_;
  uint64_t bytes_in_flight_ = 0;
  // From the entry that was applied last.
  Entry measured_{};
  Duration round_{1};
  MonoTime measured_at_;
  // What a round takes without a queue: the distance to the majority, and a sync.
  Duration fastest_round_{0};
  RecentMaximum slowest_round_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_SERVING_PROPOSAL_WINDOW_H_
