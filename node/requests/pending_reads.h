// Reads that a replica has accepted and not answered. A linearizable read passes four places:
// waiting to be registered with the leader (all that wait share one round), registered and waiting
// for the read index, waiting until that index is applied, and executing. Wherever it is, it is
// counted, and answered when its deadline or the replica's end comes first.
#ifndef FLOTILLA_NODE_REQUESTS_PENDING_READS_H_
#define FLOTILLA_NODE_REQUESTS_PENDING_READS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/ids.h"
#include "node/api/request.h"
#include "node/requests/pending_request.h"
#include "raft/raft_core.h"

namespace flotilla::node {

// Reads to be executed together.
struct ReadBatch {
  uint64_t id = 0;
  std::vector<kv::ReadRequest> reads;
};

class PendingReads {
 public:
  void Add(PendingRead read);
  // Adds a read that may be executed on any state.
  void AddReady(PendingRead read);

  bool has_waiting() const { return !waiting_.empty(); }
  bool has_registered() const { return !registered_.empty(); }
  size_t size() const { return size_; }

  // Everything that waits is registered under one id, at `now`.
  void Registered(raft::ReadId id, MonoTime now);
  // The read index is known; returns when the round was registered. An index of none puts the reads
  // back to waiting: they will be registered again (with another leader, perhaps).
  std::optional<MonoTime> Confirmed(const raft::ReadReady& ready, MonoTime now = {});
  // All reads whose index is applied are executing from now on; nullopt when there are none.
  std::optional<ReadBatch> TakeReady(LogIndex applied);
  // The requests that a batch executes. They were moved out of the pending reads, and are copied
  // back for reads that may be retried.
  using SharedRequests = std::shared_ptr<const std::vector<kv::ReadRequest>>;
  void Executing(uint64_t batch, SharedRequests requests);
  // Copies the request back to the read at `place` among those that Executed will return next.
  void Restore(uint64_t batch, size_t place);
  // Batches that are executing.
  size_t executing() const { return executing_.size(); }
  // The next `count` reads of a batch were executed, and are to be answered by the caller. Some may
  // have been answered early; there are none at all when all were failed meanwhile.
  std::vector<PendingRead> Executed(uint64_t batch, size_t count);

  // Takes the unregistered reads that a forwarding node will retry.
  std::vector<PendingRead> TakeRetriedByForwarder();
  // Takes the reads that wait for an index beyond `applied` and that this node may send elsewhere.
  std::vector<PendingRead> TakeRetriedByNode(LogIndex applied);
  // Fails the reads that are past their deadline. `why` gives the cause of the delay, if known.
  void Expire(MonoTime now, std::string_view why = {});
  std::optional<MonoTime> EarliestDeadline() const { return earliest_deadline_; }
  void FailAll(const Error& error);

 private:
  struct Round {
    MonoTime registered;
    std::vector<PendingRead> reads;
  };
  struct Batch {
    std::vector<PendingRead> reads;
    size_t executed = 0;  // of them, and moved out
    SharedRequests requests;
  };
  void Place(PendingRead read, std::vector<PendingRead>& place);
  void NoteDeadline(const PendingRead& read);
  // Moves what is past its deadline from one place to `out`.
  void Extract(std::vector<PendingRead>& from, MonoTime now, std::vector<PendingRead>& out);

  std::vector<PendingRead> waiting_;
  std::map<raft::ReadId, Round> registered_;
  std::map<LogIndex, std::vector<PendingRead>> confirmed_;
  std::map<uint64_t, Batch> executing_;
  uint64_t next_batch_ = 1;
  size_t size_ = 0;
  std::optional<MonoTime> earliest_deadline_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REQUESTS_PENDING_READS_H_
