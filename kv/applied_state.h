// How far a replica has applied its log, and the shard's metadata as of that entry.
#ifndef FLOTILLA_KV_APPLIED_STATE_H_
#define FLOTILLA_KV_APPLIED_STATE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "base/clock.h"
#include "base/ids.h"
#include "kv/commands/limits.h"
#include "kv/commands/restore_page.h"
#include "kv/expiry.h"
#include "kv/history.h"
#include "kv/txn_state.h"
#include "raft/types.h"
#include "sharding/shard_descriptor.h"
#include "storage/engine.h"

namespace flotilla::kv {

// An ancestor of this shard. They share the ancestor's log up to and including `split`.
struct ShardOrigin {
  ShardId parent;
  LogIndex split;

  static void Fields(auto& self, auto& codec) { codec(self.parent, self.split); }
  friend bool operator==(const ShardOrigin&, const ShardOrigin&) = default;
};

// A split of this shard: its entry, and the child that took the upper half.
struct ShardSplit {
  LogIndex index;
  sharding::ShardDescriptor child;

  static void Fields(auto& self, auto& codec) { codec(self.index, self.child); }
  friend bool operator==(const ShardSplit&, const ShardSplit&) = default;
};

struct AppliedState {
  LogIndex index;
  Term term;
  // The greatest stamp of an applied entry. It never goes back, so one wrong clock can leave it in
  // the future: it bounds the stamps, and does not tell the time.
  WallTime log_time{};
  // Sessions age by the time that leaders have measured, and below cluster version 3 by log_time.
  // One entry adds a tenth of SessionLimits::idle_expiry at most. Without that, the first write
  // after an outage would end every session at once.
  Duration session_time{0};
  uint64_t revision = 0;  // the newest version given out; only grows
  ExpiryState expiry;
  HistoryState history{};
  TxnState txns{};

  raft::Configuration configuration;  // as of index
  LogIndex configuration_index;
  sharding::ShardDescriptor descriptor;
  Limits limits;
  SessionLimits session_limits;
  // The parent comes first. Sessions that were registered there before the split are known here.
  std::vector<ShardOrigin> origins;
  // A replica that has applied exactly up to this split creates the child's replica from its state
  // before it applies more.
  std::optional<ShardSplit> last_split;
  // Rows that the shard no longer owns may be there from this row key on; nullopt: nowhere.
  std::optional<std::string> sweep_from;
  // After a split, bounds the shard's data once the sweep is done: what sweeps have kept, plus the
  // bytes of all entries since. The engine's own estimate includes the other half for a long time,
  // and would cause further splits.
  std::optional<uint64_t> owned_bytes_max;
  RestoreState restore;

  bool StandsAtSplit() const { return last_split.has_value() && last_split->index == index; }
  // What the child of that split begins with. Precondition: StandsAtSplit().
  AppliedState ChildState() const;
  // Of a child that has applied nothing yet: the rows are still its parent's.
  bool IsNewborn() const { return !origins.empty() && origins.front().split == index; }
  raft::SnapshotMeta Meta() const { return {index, term, configuration, configuration_index}; }
  friend bool operator==(const AppliedState&, const AppliedState&) = default;
};

// The state of `shard` as of a view or a checkpoint. A state that is the parent's, exactly at the
// split that made the shard, is read as the child's first (AppliedState::ChildState); the child's
// first batch makes it so. kDataLoss when the rows are missing, malformed or another shard's,
// kUnimplemented when a newer build wrote them.
absl::StatusOr<AppliedState> LoadApplied(const storage::StateReader& state, ShardId shard);

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_APPLIED_STATE_H_
