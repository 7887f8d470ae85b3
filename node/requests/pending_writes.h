// Writes that a replica has accepted and not answered: first waiting to be proposed, then proposed
// and waiting for their entry to be applied.
#ifndef FLOTILLA_NODE_REQUESTS_PENDING_WRITES_H_
#define FLOTILLA_NODE_REQUESTS_PENDING_WRITES_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "kv/state_machine.h"
#include "node/api/request.h"
#include "node/api/stage_observer.h"
#include "node/requests/pending_request.h"
#include "node/requests/waiting_writes.h"
#include "raft/raft_core.h"

namespace flotilla::node {

class PendingWrites {
 public:
  void Add(PendingWrite write);

  bool has_waiting() const { return !waiting_.empty(); }
  size_t in_flight() const { return in_flight_; }
  size_t size() const { return waiting_.size() + in_flight_; }

  // A batch that is taken from here must go to Proposed, or back.
  WaitingWrites& waiting() { return waiting_; }
  const WaitingWrites& waiting() const { return waiting_; }
  // Takes all that wait, to send them elsewhere.
  std::vector<PendingWrite> TakeWaiting() { return waiting_.TakeAll(); }
  // Takes only the waiting writes that a forwarding node will retry.
  std::vector<PendingWrite> TakeRetriedByForwarder();
  // The batch became the entry at `position`. Positions never decrease within a leadership.
  void Proposed(raft::Position position, std::vector<PendingWrite> batch);

  // An entry was applied: answers the writes that it carried. Writes proposed at or below its index
  // under another term were overwritten: they were not applied, and never will be. Returns the
  // writes that have met a lock, unanswered.
  std::vector<std::pair<PendingWrite, kv::LockHolder>> Applied(kv::EntryResult result);
  // A snapshot advanced the state to `index`. Writes proposed up to there have an unknown outcome.
  void AppliedWithoutResults(LogIndex index);

  // Sets one milestone of the writes proposed up to `index`, unless they have it.
  void Stamp(MonoTime Milestones::*milestone, LogIndex index, MonoTime now);
  // Tells the observer that the sampled writes proposed up to `index` have reached a stage.
  void Mark(StageObserver& observer, Stage stage, LogIndex index, MonoTime now) const;

  // Leadership is lost: what was proposed may still be committed by others.
  void FailProposed(const Error& error);
  void FailWaiting(const Error& error);
  // Fails the writes that are past their deadline. A write that was still waiting is certainly not
  // applied, and gets the error `unproposed`.
  void Expire(MonoTime now, const Error& unproposed);
  // Fails the waiting plain writes whose callers have gone.
  void DropAbandoned();
  // No deadline is before this; nullopt when nothing is pending.
  std::optional<MonoTime> EarliestDeadline() const { return earliest_deadline_; }

 private:
  struct Batch {
    raft::Position position;
    // Some may have been answered early (deadline).
    std::vector<PendingWrite> writes;
    Milestones milestones = {};
  };
  void FailBatch(Batch& batch, const Error& error);

  WaitingWrites waiting_;
  std::deque<Batch> proposed_;
  size_t in_flight_ = 0;
  std::optional<MonoTime> earliest_deadline_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REQUESTS_PENDING_WRITES_H_
