// Measures what each user with a limit on stored bytes has: all keys that the user may write.
//
// A put never reads the row that it replaces (decision 7), so only a walk can tell. The meter walks
// for a fiftieth of the time, and measures a user less often the longer the walk takes.
#ifndef FLOTILLA_SERVER_CORE_GATEWAY_STORAGE_METER_H_
#define FLOTILLA_SERVER_CORE_GATEWAY_STORAGE_METER_H_

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "node/node.h"
#include "server/core/access/guard.h"
#include "server/core/gateway/key_walk.h"

namespace flotilla::server {

// Lives on the node's executor.
class StorageMeter final : private KeyWalk {
 public:
  StorageMeter(Guard& guard, node::Node& node, Executor& executor)
      : guard_(guard), node_(node), executor_(executor) {}

  void Start() { BeginRound(); }

 private:
  // By first and last slot, without empty shards.
  using BytesByShard = std::map<std::pair<sharding::Slot, sharding::Slot>, uint64_t>;

  // The times are in seconds.
  struct Pace {
    MonoTime measured;
    double last_walk = 0;
    // The shorter of the last two walks, so that one stall does not suspend the quota for long.
    double cost = 0;
    BytesByShard bytes;
  };

  void BeginRound();
  void EndUser();
  void BeginNextUser();
  void BeginNextRange();
  void Publish();
  // Returns null unless a read of the slot's shard has failed in this round.
  const sharding::SlotRange* FindUnreadable(sharding::Slot slot) const;

  void Read(kv::ScanPage page) override;
  void OnPage(kv::ReadResult page) override;
  void OnDone(const node::Error& error) override;

  Guard& guard_;
  node::Node& node_;
  Executor& executor_;
  std::map<std::string, Pace> paces_;  // by user
  std::vector<std::string> due_;       // the users of this round; the last one is being measured
  // That user's ranges that are still to be walked, each with its database.
  std::vector<std::pair<uint32_t, KeySet::Range>> ranges_;
  uint32_t database_ = 0;  // of the current walk
  BytesByShard bytes_;
  std::vector<sharding::SlotRange> unreadable_;
  Duration work_{0};
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GATEWAY_STORAGE_METER_H_
