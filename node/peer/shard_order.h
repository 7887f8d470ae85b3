// An order from the metadata leader to a shard's leader. Each is one small step, conditional on
// the state it was planned for, so it may safely be delayed, duplicated or lost. The shard's next
// report shows whether it was executed.
#ifndef FLOTILLA_NODE_PEER_SHARD_ORDER_H_
#define FLOTILLA_NODE_PEER_SHARD_ORDER_H_

#include <cstdint>
#include <variant>

#include "base/ids.h"
#include "kv/command.h"
#include "raft/types.h"

namespace flotilla::node {

// Changes the members if the configuration set at index `configuration` is still in force. One
// change may promote one node and remove another. An empty change commits the same configuration
// again, which invalidates all orders for the old index.
struct ChangeMembers {
  LogIndex configuration;
  NodeId add_learner;  // may be none, like the next two
  NodeId promote;
  NodeId remove;

  bool NamesNobody() const {
    return add_learner.is_none() && promote.is_none() && remove.is_none();
  }

  static void Fields(auto& self, auto& codec) {
    codec(self.configuration, self.add_learner, self.promote, self.remove);
  }
  friend bool operator==(const ChangeMembers&, const ChangeMembers&) = default;
};
// Leadership goes to a voter, if the term is still this one.
struct HandOver {
  Term term;
  NodeId to;

  static void Fields(auto& self, auto& codec) { codec(self.term, self.to); }
  friend bool operator==(const HandOver&, const HandOver&) = default;
};

struct ShardOrder {
  ShardId shard;
  // The last two name the version that they are meant for. The order is part of the format.
  std::variant<ChangeMembers, HandOver, kv::SplitShard, kv::CallOffSplit> what;

  static constexpr uint8_t kTags[] = {19};
  static void Fields(auto& self, auto& codec) {
    codec(self.shard);
    codec.ByPosition(self.what);
  }
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PEER_SHARD_ORDER_H_
