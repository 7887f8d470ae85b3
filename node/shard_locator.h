// Finds the shard of a request, and a node that can serve it. It believes the replicas on this node
// first, and then this node's copy of the metadata shard.
#ifndef FLOTILLA_NODE_SHARD_LOCATOR_H_
#define FLOTILLA_NODE_SHARD_LOCATOR_H_

#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "node/peer_table.h"
#include "node/placement/metadata_reporter.h"
#include "node/replica_table.h"

namespace flotilla::node {

class ShardLocator {
 public:
  ShardLocator(const ReplicaContext& context, const ReplicaTable& replicas, const PeerTable& peers,
               MetadataReporter& reporter)
      : context_(context), replicas_(replicas), peers_(peers), reporter_(reporter) {}

  // See node.h.
  Route RouteOf(sharding::Slot slot) const;
  std::vector<std::pair<sharding::ShardDescriptor, Route>> ShardMap() const;

  // These name the shard in `target` for a request without a key, if this node knows it. They
  // refuse a range that spans several shards.
  std::optional<Error> FindShardOf(kv::Command& command, Target& target) const;
  std::optional<Error> NameShardOfPage(Target& target, kv::ScanPage& page) const;
  void NameShardOf(sharding::Slot slot, Target& target) const;
  // For a batch of gets without keys, which any shard can answer.
  void NameAnyShard(Target& target) const { NameShardOf(sharding::Slot{0}, target); }
  // Returns null while the slot's owner is unknown.
  const sharding::SlotRange* SlotRangeWith(sharding::Slot slot) const;

  // Whether requests are routed as if this node lacked the replica. A follower on a stalled disk
  // applies nothing, so it cannot serve reads and misses splits.
  bool Bypasses(const Replica& replica) const;
  // Returns the request's replica on this node, or null.
  Replica* ReplicaFor(const Target& target, std::string_view key) const;
  // Returns local replicas with disjoint slots that can serve a linearizable read without delay.
  std::vector<Replica*> ReadableReplicas(
      absl::FunctionRef<bool(const sharding::SlotRange&)> is_wanted) const;
  // Returns another node that may serve the request, or none.
  NodeId NextToAsk(const Target& target, std::string_view key, const RetryState& retry) const;
  // Returns the other nodes that have a replica of the request's shard.
  std::vector<NodeId> OthersWith(const Target& target, std::string_view key) const;
  // Learns the shard's leader from the answer to a forwarded request.
  void NoteLeader(const Error& error);

  // Explains why this node lacks a replica for the request.
  Error NoReplica(const Target& target, std::string_view key) const;
  // Makes a refusal that carries the best route known.
  Error Elsewhere(const Target& target, std::string_view key) const;

 private:
  // Returns `replica`, or null if it is null or bypassed.
  Replica* IfUsable(Replica* replica) const;
  // Returns what the metadata shard has said of the request's shard, or null.
  const sharding::MappedShard* Mapped(const Target& target, std::string_view key) const;
  Route RouteTo(const sharding::MappedShard& shard) const;
  NodeId RemoteLeader(const Target& target, std::string_view key) const;
  NodeId ConnectedMemberOf(const sharding::MappedShard& shard) const;
  std::optional<Error> NameOnlyShard(Target& target, uint64_t& version) const;

  const ReplicaContext& context_;
  const ReplicaTable& replicas_;
  const PeerTable& peers_;
  MetadataReporter& reporter_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_SHARD_LOCATOR_H_
