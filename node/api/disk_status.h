// How well a node's disk responds (node/state/disk_health.h).
#ifndef FLOTILLA_NODE_API_DISK_STATUS_H_
#define FLOTILLA_NODE_API_DISK_STATUS_H_

#include <cstdint>
#include <string>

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
  // The node refuses writes because few inodes are free.
  bool lacks_inodes = false;
  // Why the disk has refused every write for seconds. Empty if it takes writes, or is only full.
  std::string write_error{};
};

// What a node tells the nodes with which it shares a shard.
struct DiskReport {
  Duration sync_time{0};  // 0: unknown
  bool stalled = false;
  // It refuses writes that need space. Reported from kv::kVersionWithSpaceReports on.
  bool lacks_space = false;

  static constexpr uint8_t kPlain = 38;
  static constexpr uint8_t kOfFullDisk = 57;
  static constexpr uint8_t kTags[] = {kPlain, kOfFullDisk};
  uint8_t tag() const { return lacks_space ? kOfFullDisk : kPlain; }
  static void Fields(auto& self, auto& codec) {
    codec(self.sync_time, self.stalled);
    codec.Implied(self.lacks_space, codec.Has(kOfFullDisk));
  }
  friend bool operator==(const DiskReport&, const DiskReport&) = default;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_API_DISK_STATUS_H_
