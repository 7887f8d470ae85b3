// Estimates the keys of a database for INFO (decision 41). A put does not know whether it adds a
// key, so only a walk can tell. The counter works only when asked, and for a twentieth of the time.
//
// An update finds the shards that have changed, and counts them in turn until its time is used up.
// Hashing spreads keys evenly, so it assumes that the others have grown as the counted ones have.
// All reads are stale ones, which need no majority. A shard that fails keeps its last count.
#ifndef FLOTILLA_SERVER_CORE_REDIS_KEY_COUNTER_H_
#define FLOTILLA_SERVER_CORE_REDIS_KEY_COUNTER_H_

#include <optional>
#include <vector>

#include "base/executor.h"
#include "node/node.h"
#include "server/core/gateway/key_walk.h"
#include "server/core/gateway/shard_ranges.h"

namespace flotilla::server::redis {

struct KeyCounts {
  void Add(const kv::ReadResult& page);
  void Add(const KeyCounts& other, double factor);

  double keys = 0;
  double expiring = 0;
  // The expiry times that were read, in Unix milliseconds. They are not extrapolated.
  double expiry_times = 0;
  double sum_of_expiry_times = 0;
};

// Lives on the node's executor, which stops before the counter is destroyed.
class KeyCounter final : private KeyWalk {
 public:
  KeyCounter(node::Node& node, Executor& executor, const Clock& clock, uint32_t database = 0)
      : node_(node), executor_(executor), clock_(clock), database_(database) {}

  // `done` runs at once if the counter must rest, and otherwise within two seconds.
  void Update(const std::vector<ShardRange>& ranges, Task done);
  // Returns nullopt if nothing is known about some of the slots.
  std::optional<KeyCounts> Estimate(sharding::SlotRange slots) const;

 private:
  struct Shard {
    sharding::SlotRange slot_range;
    std::optional<KeyCounts> counts;
    std::optional<LogIndex> exact_at;  // the applied index at which it was last counted
    LogIndex applied;
    MonoTime counted = MonoTime::min();
    bool is_due = false;  // the running update has found it changed, and has yet to count it
  };

  void Begin(const std::vector<ShardRange>& ranges);
  void OnFirstRows(Shard& shard, const node::ReadReply& reply);
  void CountNext();
  void Record(Shard& shard, const KeyCounts& counts) const;
  void Finish();
  void ReleaseWaiters();
  std::optional<KeyCounts> EstimateOf(const Shard& shard) const;
  void ReadStale(kv::ScanPage page, node::ReadDone done);
  void ChargeTime(const node::Error& error);

  void Read(kv::ScanPage page) override;
  void OnPage(kv::ReadResult page) override;
  void OnDone(const node::Error& error) override;

  node::Node& node_;
  Executor& executor_;
  const Clock& clock_;
  const uint32_t database_;
  std::vector<Shard> shards_{1};  // they ascend and cover every slot
  MonoTime rests_until_ = MonoTime::min();
  MonoTime recent_until_ = MonoTime::min();

  // Of the running update.
  bool is_updating_ = false;
  std::vector<Task> waiters_;  // empty once `timer_` has fired
  TimerId timer_ = 0;
  MonoTime charged_until_;
  size_t unanswered_ = 0;
  std::vector<Shard*> due_;  // the last one is being counted
  KeyCounts walked_;
  std::vector<KeyCounts> growth_;  // per slot of each counted shard, ascending by keys
};

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_CORE_REDIS_KEY_COUNTER_H_
