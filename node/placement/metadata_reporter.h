// A node's side of the metadata shard: it tells the metadata leader of itself and of the shards
// that it leads, at once when these change and otherwise now and then, and keeps a copy of the
// shard map, by which it routes what it has no replica of.
//
// The metadata shard learns of a new leader later than the shard's members do, and may be
// leaderless itself at that time. So a leader named by a member is used until the map has
// another term, or has had the time to learn of it.
//
// The copy may lag, so it has only three uses: routing requests, following the cluster's settings,
// and refusing a machine that presents a known node id with a different disk.
#ifndef FLOTILLA_NODE_PLACEMENT_METADATA_REPORTER_H_
#define FLOTILLA_NODE_PLACEMENT_METADATA_REPORTER_H_

#include <functional>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "absl/functional/function_ref.h"
#include "base/clock.h"
#include "base/logger.h"
#include "node/peer/metadata_messages.h"

namespace flotilla::node {

class MetadataReporter {
 public:
  using Send = std::function<void(NodeId to, const MetadataReport& report)>;

  // `send` may call OnUpdate at once.
  MetadataReporter(NodeId self, Clock& clock, Logger& logger, Send send)
      : self_(self), clock_(clock), logger_(logger), send_(std::move(send)) {}

  // Call on every tick. `leader` comes from this node's replica of the metadata shard, or is none.
  // While the leader is unknown, the reporter asks `others`, a few at a time.
  void Tick(NodeId leader, std::span<const NodeId> others,
            absl::FunctionRef<MetadataReport()> make_report);
  void OnUpdate(const MetadataUpdate& update);
  // The connection to a node broke.
  void OnPeerLost(NodeId node);
  // A member of a shard says who leads it.
  void OnLeaderNamed(ShardId shard, NodeId leader);

  // Who leads a shard of the map; none when unknown.
  NodeId LeaderOf(const sharding::MappedShard& shard) const;
  const sharding::ShardMap& map() const { return map_; }
  const std::map<NodeId, sharding::NodeRecord>& nodes() const { return nodes_; }
  const sharding::ClusterSettings& settings() const { return settings_; }
  uint64_t nodes_digest() const { return nodes_digest_; }
  // None when unknown.
  NodeId leader() const { return leader_; }

 private:
  std::vector<NodeId> ChooseTargets(NodeId leader, std::span<const NodeId> others);
  absl::Status UpdateMap(const MetadataUpdate::News& news);

  const NodeId self_;
  Clock& clock_;
  Logger& logger_;
  const Send send_;

  sharding::ShardMap map_;
  std::optional<uint64_t> map_digest_;  // of `map_`, once it was needed
  // Set while the metadata leader's digests differ from it.
  std::optional<MonoTime> map_differs_since_;
  std::map<NodeId, sharding::NodeRecord> nodes_;
  sharding::ClusterSettings settings_;
  uint64_t nodes_digest_ = NodesDigest({});
  NodeId leader_;
  size_t next_other_ = 0;
  // A leader that a member of the shard has named.
  struct NamedLeader {
    NodeId node;
    Term after;  // the term of the leader that the map had then
    MonoTime at;
  };
  std::map<ShardId, NamedLeader> named_leaders_;

  std::optional<MetadataReport> last_;
  MonoTime looked_at_;  // the last check for changes
  MonoTime sent_at_;
  // When the oldest unanswered report was sent. News or a different leader counts as an answer.
  std::optional<MonoTime> unanswered_since_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PLACEMENT_METADATA_REPORTER_H_
