// A node's side of the directory: it tells the directory's leader of itself and of the shards that
// it leads, at once when these change and otherwise now and then, and keeps a copy of the shard
// map, by which it routes what it has no replica of.
//
// The directory hears of a new leader after the shard's members do, and may itself be without one
// then. So what a member says of its leader counts until the map has a later one.
//
// The copy may lag: requests are routed by it, and machines refused that come under the id of a
// node which it lists with another disk; nothing else is decided by it.
#ifndef FLOTILLA_NODE_PLACEMENT_DIRECTORY_REPORTER_H_
#define FLOTILLA_NODE_PLACEMENT_DIRECTORY_REPORTER_H_

#include <functional>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "absl/functional/function_ref.h"
#include "base/clock.h"
#include "base/logger.h"
#include "node/peer/directory_messages.h"

namespace flotilla::node {

class DirectoryReporter {
 public:
  using Send = std::function<void(NodeId to, const DirectoryReport& report)>;

  // `send` may call OnUpdate at once.
  DirectoryReporter(NodeId self, Clock& clock, Logger& logger, Send send)
      : self_(self), clock_(clock), logger_(logger), send_(std::move(send)) {}

  // On every tick. `leader` is what a replica of the directory on this node says, none where it
  // cannot tell; `others` are asked, a few at a time, as long as nobody knows the leader.
  void Tick(NodeId leader, std::span<const NodeId> others,
            absl::FunctionRef<DirectoryReport()> make_report);
  void OnUpdate(const DirectoryUpdate& update);
  // The connection to a node broke.
  void OnPeerLost(NodeId node);
  // A member of a shard says who leads it.
  void OnLeaderNamed(ShardId shard, NodeId leader);

  // Who leads a shard of the map; none when unknown.
  NodeId LeaderOf(const sharding::MappedShard& shard) const;
  const sharding::ShardMap& map() const { return map_; }
  const std::map<NodeId, sharding::NodeRecord>& nodes() const { return nodes_; }
  // None when unknown.
  NodeId leader() const { return leader_; }

 private:
  std::vector<NodeId> ChooseTargets(NodeId leader, std::span<const NodeId> others);

  const NodeId self_;
  Clock& clock_;
  Logger& logger_;
  const Send send_;

  sharding::ShardMap map_;
  std::map<NodeId, sharding::NodeRecord> nodes_;
  NodeId leader_;
  size_t next_other_ = 0;
  // As members of the shards have named them.
  struct NamedLeader {
    NodeId node;
    Term after;  // the term of the leader that the map had then
  };
  std::map<ShardId, NamedLeader> named_leaders_;

  std::optional<DirectoryReport> last_;
  MonoTime looked_at_;  // whether something has changed
  MonoTime sent_at_;
  // The first report after which neither news was heard nor of another leader.
  std::optional<MonoTime> unanswered_since_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PLACEMENT_DIRECTORY_REPORTER_H_
