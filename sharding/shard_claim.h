// A claim is a shard's report of its own state to the metadata shard. It may arrive late, twice or
// not at all, so each part carries a number that orders it: the slot range has its version, the
// configuration its log index, and the leader its term.
#ifndef FLOTILLA_SHARDING_SHARD_CLAIM_H_
#define FLOTILLA_SHARDING_SHARD_CLAIM_H_

#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "base/ids.h"
#include "sharding/shard_descriptor.h"

namespace flotilla::sharding {

// The values are part of the format.
enum class ReplicaRole : uint8_t { kVoter = 1, kLearner = 2 };

struct ReplicaPlace {
  NodeId node;
  ReplicaId replica;
  ReplicaRole role = ReplicaRole::kVoter;

  static void Fields(auto& self, auto& codec) { codec(self.node, self.replica, self.role); }
  friend bool operator==(const ReplicaPlace&, const ReplicaPlace&) = default;
};

// The members of the shard's Raft group. A joint configuration lists the old and the new voters.
struct ConfigurationClaim {
  LogIndex index;  // of the entry that set it; none: unknown
  bool joint = false;
  std::vector<ReplicaPlace> replicas;  // ascending by node, one per node

  // Returns null if the node has no replica.
  const ReplicaPlace* On(NodeId node) const;

  static void Fields(auto& self, auto& codec) { codec(self.index, self.joint, self.replicas); }
  friend bool operator==(const ConfigurationClaim&, const ConfigurationClaim&) = default;
};

struct LeaderClaim {
  Term term;
  NodeId node;  // none: not known, as right after a split

  static void Fields(auto& self, auto& codec) { codec(self.term, self.node); }
  friend bool operator==(const LeaderClaim&, const LeaderClaim&) = default;
};

// Estimates for the placement planner. Routing ignores them.
struct ShardCounters {
  // Counts only rows inside the slot range, although a shard still stores its child's rows after a
  // split.
  uint64_t bytes = 0;
  // Requests per second that the leader has served, in the last window that it has measured.
  uint64_t load = 0;
  // The number of that window, from 1. It restarts with a new term or slot range. 0: no load was
  // measured yet.
  uint64_t report = 0;

  static void Fields(auto& self, auto& codec) { codec(self.bytes, self.load, self.report); }
  friend bool operator==(const ShardCounters&, const ShardCounters&) = default;
};

struct ShardClaim {
  ShardDescriptor descriptor;
  ConfigurationClaim configuration;
  LeaderClaim leader;
  // Measured on the slot range of this claim, by the leader of this claim.
  ShardCounters counters;

  static void Fields(auto& self, auto& codec) {
    // Any slot range is read, so that ValidateClaim can say what is wrong with it.
    auto& slots = self.descriptor.slot_range;
    codec(self.descriptor.shard, slots.first, slots.last, self.descriptor.version);
    codec(self.configuration, self.leader, self.counters);
  }
  friend bool operator==(const ShardClaim&, const ShardClaim&) = default;
};

// Returns kInvalidArgument if the id or version is missing, the slot range is empty or out of
// range, or the replicas are unsorted or lack an id.
absl::Status ValidateClaim(const ShardClaim& claim);

}  // namespace flotilla::sharding

#endif  // FLOTILLA_SHARDING_SHARD_CLAIM_H_
