// Sends a request that concerns many slots to all the shards that own them.
//
// The shard map may be stale, so each answer names the slot range that its shard owned, and the
// slots outside that slot range are asked for again. The fan-out goes on in rounds until the
// answers cover every slot, and so it follows shards that split or move meanwhile.
//
// A subclass keeps track of the covered slots (sharding::SlotCover does that in the simple case)
// and sends the requests. PagedScan and range deletions ask all shards at once, and KeyWalk asks
// one after the other.
#ifndef FLOTILLA_SERVER_CORE_GATEWAY_SLOT_FAN_OUT_H_
#define FLOTILLA_SERVER_CORE_GATEWAY_SLOT_FAN_OUT_H_

#include <cstddef>
#include <vector>

#include "node/api/request.h"
#include "sharding/slot.h"

namespace flotilla::server {

// Lives on the node's executor. The subclass keeps itself alive until all its requests are
// answered.
class SlotFanOut {
 public:
  virtual ~SlotFanOut() = default;

 protected:
  // Begins the first round. An object may run again once all requests of the last run are answered.
  void Run();
  // The subclass calls this once for each slot range that it was asked to send, also after a
  // failure.
  void OnAnswered(const node::Error& error = {});
  // Notes a shard's slot range, so that later rounds send that shard a request of its own.
  void LearnShard(const sharding::SlotRange& slot_range);

  bool is_running() const { return is_running_; }
  // Extrapolates from the known shards.
  size_t EstimatedShardCount() const;

 private:
  // Returns the slots for the next round. The run ends when there are none.
  virtual std::vector<sharding::SlotRange> MissingSlots() = 0;
  // Sends one request for each slot range, to the shard that owns its first slot.
  virtual void Send(std::vector<sharding::SlotRange> slot_ranges) = 0;
  // Runs once per run: when all slots are covered, or at the first error.
  virtual void OnDone(const node::Error& error) = 0;

  void NextRound();
  void Finish(const node::Error& error);

  std::vector<sharding::SlotRange> shards_;  // as far as they are known; ascending and disjoint
  size_t unanswered_ = 0;
  bool is_running_ = false;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GATEWAY_SLOT_FAN_OUT_H_
