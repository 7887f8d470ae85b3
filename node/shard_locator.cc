#include "node/shard_locator.h"

#include <algorithm>
#include <map>
#include <optional>
#include <variant>

#include "kv/metadata/metadata.h"
#include "node/api/errors.h"

namespace flotilla::node {

namespace {

// The caller would take one shard's keys for all.
Error SeveralShards() {
  return InvalidRequest(absl::InvalidArgumentError(
      "a range has keys in every shard, and this request reaches only one; name one with "
      "shard_id. The Scan stream reaches all shards, and so does a DeleteRange that has a "
      "start_key "
      "or an end_key and no session, from cluster version 3 on"));
}

Error SessionWithoutShard() {
  return InvalidRequest(
      absl::InvalidArgumentError("a session belongs to one shard; set `key` in OpenSession to a "
                                 "key that it will write, or set `all_shards`"));
}

std::vector<NodeId> VotersOf(const sharding::MappedShard* shard) {
  std::vector<NodeId> voters;
  if (shard == nullptr) return voters;
  for (const sharding::ReplicaPlace& place : shard->claim.configuration.replicas) {
    if (place.role == sharding::ReplicaRole::kVoter) voters.push_back(place.node);
  }
  return voters;
}

}  // namespace

bool ShardLocator::Bypasses(const Replica& replica) const {
  const DiskHealth& disks = context_.node.disk_health;
  if (!disks.is_stalled() || replica.IsLeader()) return false;
  // If no other voter can do better, the replica still serves stale reads.
  return std::ranges::any_of(
      VotersOf(reporter_.map().FindShard(replica.shard())),
      [&](NodeId voter) { return peers_.CanAsk(voter) && !disks.IsStalledOn(voter); });
}

Replica* ShardLocator::IfUsable(Replica* replica) const {
  return replica != nullptr && Bypasses(*replica) ? nullptr : replica;
}

Route ShardLocator::RouteOf(sharding::Slot slot) const {
  if (const Replica* replica = IfUsable(replicas_.Owning(slot))) return replica->CurrentRoute();
  const sharding::MappedShard* const known = reporter_.map().Find(slot);
  return known == nullptr ? Route() : RouteTo(*known);
}

// A local replica's word counts unless the metadata shard knows a newer version of its shard.
std::vector<std::pair<sharding::ShardDescriptor, Route>> ShardLocator::ShardMap() const {
  std::map<ShardId, std::pair<sharding::ShardDescriptor, Route>> shards;
  for (const auto& [shard, known] : reporter_.map().shards()) {
    shards[shard] = {known.claim.descriptor, RouteTo(known)};
  }
  for (const auto& [shard, replica] : replicas_.running()) {
    const sharding::ShardDescriptor& own = replica->descriptor();
    if (own.shard.is_none() || shard == kv::kMetadataShard || Bypasses(*replica)) continue;
    const auto known = shards.find(shard);
    if (known != shards.end() && known->second.first.version > own.version) continue;
    const Route route = replica->CurrentRoute();
    // A replica that is cut off from its group knows less of its leader than the metadata shard
    // does.
    if (known != shards.end() && route.leader.is_none()) {
      known->second.first = own;
    } else {
      shards[shard] = {own, route};
    }
  }
  std::vector<std::pair<sharding::ShardDescriptor, Route>> map;
  for (auto& [shard, entry] : shards) {
    entry.second.voters = VotersOf(reporter_.map().FindShard(shard));
    map.push_back(std::move(entry));
  }
  return map;
}

const sharding::MappedShard* ShardLocator::Mapped(const Target& target,
                                                  std::string_view key) const {
  if (!target.shard.is_none()) return reporter_.map().FindShard(target.shard);
  return key.empty() ? nullptr : reporter_.map().Find(sharding::SlotOf(key));
}

Route ShardLocator::RouteTo(const sharding::MappedShard& shard) const {
  const sharding::ShardClaim& claim = shard.claim;
  // A local leader answers for itself, so a claim that names this node is stale. It would send
  // callers back here until this node hears news.
  const NodeId named = reporter_.LeaderOf(shard);
  const NodeId leader = named == context_.options.node ? NodeId() : named;
  return {.shard = claim.descriptor.shard,
          .version = claim.descriptor.version,
          .leader = leader,
          .leader_address = peers_.ClientAddressOf(leader)};
}

// A command without a key goes to its session's shard, or to the only one.
std::optional<Error> ShardLocator::FindShardOf(kv::Command& command, Target& target) const {
  uint64_t version = 0;
  if (auto* range = std::get_if<kv::DeleteRange>(&command.operation)) {
    if (!range->slot.has_value()) return NameOnlyShard(target, range->shard_version);
    NameShardOf(*range->slot, target);
    return std::nullopt;
  }
  if (const std::optional<sharding::Slot> slot = kv::AddressedSlotOf(command)) {
    NameShardOf(*slot, target);
    return std::nullopt;
  }
  if (kv::FirstKeyOf(command) != nullptr) return std::nullopt;
  if (!command.identity.session.has_value()) {
    const auto* const open = std::get_if<kv::OpenSession>(&command.operation);
    if (open != nullptr && open->all_shards) {
      NameShardOf(sharding::Slot{0}, target);
      return std::nullopt;
    }
    const std::optional<Error> refusal = NameOnlyShard(target, version);
    return refusal.has_value() && open != nullptr ? SessionWithoutShard() : refusal;
  }
  target.shard = command.identity.session->shard;
  target.found = true;
  return std::nullopt;
}

std::optional<Error> ShardLocator::NameShardOfPage(Target& target, kv::ScanPage& page) const {
  if (!page.slots.has_value()) return NameOnlyShard(target, page.shard_version);
  // A caller that names slots checks which slot range the page covers.
  NameShardOf(page.slots->first, target);
  return std::nullopt;
}

std::optional<Error> ShardLocator::NameOnlyShard(Target& target, uint64_t& version) const {
  std::optional<sharding::ShardDescriptor> only;
  for (const auto& [shard, replica] : replicas_.running()) {
    if (shard == kv::kMetadataShard || replica->descriptor().shard.is_none()) continue;
    if (Bypasses(*replica)) continue;
    if (only.has_value()) return SeveralShards();
    only = replica->descriptor();
  }
  const std::map<ShardId, sharding::MappedShard>& mapped = reporter_.map().shards();
  if (!only.has_value()) {
    // Another node may know the shard.
    if (!replicas_.failed().empty() || mapped.empty()) return std::nullopt;
    only = mapped.begin()->second.claim.descriptor;
  }
  if (!only->slot_range.HasAllSlots()) return SeveralShards();
  target.shard = only->shard;
  target.found = true;
  // The state machine checks this version, because the shard may be split before the request runs.
  version = only->version;
  return std::nullopt;
}

void ShardLocator::NameShardOf(sharding::Slot slot, Target& target) const {
  if (const Replica* replica = IfUsable(replicas_.Owning(slot))) {
    target.shard = replica->descriptor().shard;
  } else if (const sharding::MappedShard* known = reporter_.map().Find(slot)) {
    target.shard = known->claim.descriptor.shard;
  }
  target.found = true;
}

const sharding::SlotRange* ShardLocator::SlotRangeWith(sharding::Slot slot) const {
  if (const Replica* replica = IfUsable(replicas_.Owning(slot)))
    return &replica->descriptor().slot_range;
  const sharding::MappedShard* const known = reporter_.map().Find(slot);
  return known == nullptr ? nullptr : &known->claim.descriptor.slot_range;
}

std::vector<Replica*> ShardLocator::ReadableReplicas(
    absl::FunctionRef<bool(const sharding::SlotRange&)> is_wanted) const {
  std::vector<Replica*> found;
  const auto slots_of = [](const Replica* replica) { return replica->descriptor().slot_range; };
  for (const auto& [shard, replica] : replicas_.running()) {
    if (shard != kv::kMetadataShard && is_wanted(slots_of(replica.get())) && replica->HasLeader() &&
        !replica->requests().reads().IsBehind() && !Bypasses(*replica))
      found.push_back(replica.get());
  }
  std::ranges::stable_sort(found, {},
                           [&](const Replica* replica) { return slots_of(replica).first; });
  // A replica that has yet to apply a split overlaps the child.
  std::vector<Replica*> disjoint;
  for (Replica* const replica : found) {
    if (disjoint.empty() || slots_of(disjoint.back()).last < slots_of(replica).first)
      disjoint.push_back(replica);
  }
  return disjoint;
}

Replica* ShardLocator::ReplicaFor(const Target& target, std::string_view key) const {
  if (!target.shard.is_none()) return IfUsable(replicas_.Find(target.shard));
  if (!key.empty()) return IfUsable(replicas_.Owning(sharding::SlotOf(key)));
  // A request without a key, such as OpenSession, goes to the shard that owns all slots.
  const sharding::SlotRange whole;
  for (const auto& [shard, replica] : replicas_.running()) {
    if (shard != kv::kMetadataShard && replica->descriptor().slot_range == whole) {
      return IfUsable(replica.get());
    }
  }
  return nullptr;
}

NodeId ShardLocator::NextToAsk(const Target& target, std::string_view key,
                               const RetryState& retry) const {
  NodeId leader = RemoteLeader(target, key);
  if (retry.queue == nullptr) return leader;
  if (!peers_.CanAsk(leader)) leader = NodeId();
  // Every fourth try ignores the hint: two stale nodes would point at each other.
  if (peers_.CanAsk(retry.hint) && retry.tries % 4 != 3) return retry.hint;
  // The known leader may be stale, so every second try asks another node: a known member of the
  // shard, or else any peer.
  if (!leader.is_none() && retry.tries % 2 == 0) return leader;
  std::vector<NodeId> others = OthersWith(target, key);
  std::erase_if(others, [this](NodeId node) { return !peers_.CanAsk(node); });
  if (others.empty()) {
    for (const auto& [node, since] : peers_.connected()) {
      if (peers_.CanAsk(node)) others.push_back(node);
    }
  }
  const size_t turn = leader.is_none() ? retry.tries : retry.tries / 2;
  return others.empty() ? NodeId() : others[turn % others.size()];
}

// A request is forwarded only once. After a refusal its sender looks at a newer map.
NodeId ShardLocator::RemoteLeader(const Target& target, std::string_view key) const {
  const sharding::MappedShard* const known = target.forwarded ? nullptr : Mapped(target, key);
  if (known == nullptr) return {};
  const NodeId leader = reporter_.LeaderOf(*known);
  return peers_.connected().contains(leader) ? leader : ConnectedMemberOf(*known);
}

// The members know their next leader long before the metadata shard does, and hold a request until
// they do. They are asked in turn, since one of them may know less.
NodeId ShardLocator::ConnectedMemberOf(const sharding::MappedShard& shard) const {
  std::vector<NodeId> members;
  for (const sharding::ReplicaPlace& place : shard.claim.configuration.replicas) {
    const bool votes = place.role == sharding::ReplicaRole::kVoter;
    if (votes && peers_.connected().contains(place.node)) members.push_back(place.node);
  }
  return members.empty() ? NodeId() : members[context_.node.ticks % members.size()];
}

std::vector<NodeId> ShardLocator::OthersWith(const Target& target, std::string_view key) const {
  std::vector<NodeId> others;
  const sharding::MappedShard* const known = Mapped(target, key);
  if (known == nullptr) return others;
  for (const sharding::ReplicaPlace& place : known->claim.configuration.replicas) {
    if (place.node != context_.options.node) others.push_back(place.node);
  }
  return others;
}

void ShardLocator::NoteLeader(const Error& error) {
  if (error.reason != Reason::kNotLeader || !error.route.has_value()) return;
  reporter_.OnLeaderNamed(error.route->shard, error.route->leader);
}

Error ShardLocator::NoReplica(const Target& target, std::string_view key) const {
  // The request may be meant for a failed replica.
  const auto failed =
      target.shard.is_none() ? replicas_.failed().begin() : replicas_.failed().find(target.shard);
  if (failed != replicas_.failed().end()) return ReplicaFailed(failed->second.why);
  // One that runs without state does not know its slots.
  const sharding::MappedShard* const mapped = Mapped(target, key);
  for (const auto& [shard, replica] : replicas_.running()) {
    const bool may_own = mapped == nullptr || mapped->claim.descriptor.shard == shard;
    if (target.shard.is_none() && may_own && replica->HasFailed())
      return ReplicaFailed(replica->failure());
  }
  if (replicas_.IsStartingAny()) return NotReady("its replicas are being written");
  return Elsewhere(target, key);
}

Error ShardLocator::Elsewhere(const Target& target, std::string_view key) const {
  const sharding::MappedShard* const known = Mapped(target, key);
  const Route route = known == nullptr ? Route() : RouteTo(*known);
  if (!target.shard.is_none()) return WrongShard(route);
  // The caller relies on this node to find the shard, which may succeed a moment later.
  Error error = NoLeader();
  error.route = route;
  return error;
}

}  // namespace flotilla::node
