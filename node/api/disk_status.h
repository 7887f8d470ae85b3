// How well a node's disk responds (node/state/disk_health.h).
#ifndef FLOTILLA_NODE_API_DISK_STATUS_H_
#define FLOTILLA_NODE_API_DISK_STATUS_H_

#include <cstdint>

#include "base/clock.h"

namespace flotilla::node {

enum class DiskCondition : uint8_t {
  kOk = 0,
  kSlow = 1,  // much slower than the peers' disks
  kHung = 2,  // a write has not returned for seconds
};

struct DiskStatus {
  DiskCondition condition = DiskCondition::kOk;
  // The typical time of a sync, here and on the peers. 0: unknown.
  Duration sync_time{0};
  Duration peer_sync_time{0};
};

// What a node tells the nodes with which it shares a shard.
struct DiskReport {
  Duration sync_time{0};  // 0: unknown
  bool stalled = false;

  static constexpr uint8_t kTags[] = {38};
  static void Fields(auto& self, auto& codec) { codec(self.sync_time, self.stalled); }
  friend bool operator==(const DiskReport&, const DiskReport&) = default;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_API_DISK_STATUS_H_
