// Tells a node which lists, sorted sets and streams have been written. It keeps one kv::AwaitWrites
// at the leader of each shard for which a client waits, however many clients and keys there are.
#ifndef FLOTILLA_SERVER_CORE_REDIS_WRITE_FEEDS_H_
#define FLOTILLA_SERVER_CORE_REDIS_WRITE_FEEDS_H_

#include <cstdint>
#include <map>

#include "base/lifetime.h"
#include "kv/commands/await_writes.h"
#include "server/core/gateway/shard_caller.h"

namespace flotilla::server::redis {

// Lives on the node's executor.
class WriteFeeds {
 public:
  class Listener {
   public:
    virtual ~Listener() = default;
    // A feed pauses once this is false.
    virtual bool WaitsIn(sharding::SlotRange slots) const = 0;
    // The keys from `first` to `last` may have been written. Returns whether a client waits for
    // any.
    virtual bool OnWritten(kv::KeyDigest first, kv::KeyDigest last) = 0;
  };

  WriteFeeds(ShardCaller& shards, Listener& listener) : shards_(shards), listener_(listener) {}

  // Reports every write to the slot that has not been reported yet, including earlier ones.
  void Follow(sharding::Slot slot);

 private:
  // A feed covers the slots up to the next one.
  struct Feed {
    LogIndex after;
    bool is_running = false;
  };

  void CutBefore(uint32_t slot);
  sharding::SlotRange SlotsOf(sharding::Slot first) const;
  void PullAfter(Duration pause, sharding::Slot first);
  void Pull(sharding::Slot first);
  void OnResult(sharding::Slot first, const kv::ReadResult& result);

  ShardCaller& shards_;
  Gateway& gateway_ = shards_.gateway();
  Listener& listener_;
  std::map<sharding::Slot, Feed> feeds_;  // by their first slot
  Lifetime lifetime_;
};

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_CORE_REDIS_WRITE_FEEDS_H_
