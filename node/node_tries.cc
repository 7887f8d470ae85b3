// One try of a request that this node has accepted: at a replica here, or at another node. What
// comes of it, and whether another one follows, is the business of request_keeper.h.
#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "base/check.h"
#include "kv/command.h"
#include "node/api/errors.h"
#include "node/node_impl.h"
#include "node/requests/request_keys.h"

namespace flotilla::node {

namespace {

void HandTo(Replica& replica, PendingWrite write) { replica.Write(std::move(write)); }
void HandTo(Replica& replica, PendingRead read) { replica.Read(std::move(read)); }

}  // namespace

std::vector<NodeId> NodeImpl::OthersWith(const Target& target, std::string_view key) const {
  std::vector<NodeId> others;
  const sharding::MappedShard* const known = Mapped(target, key);
  if (known == nullptr) return others;
  for (const sharding::ReplicaPlace& place : known->claim.configuration.replicas) {
    if (place.node != options_.node) others.push_back(place.node);
  }
  return others;
}

NodeId NodeImpl::NextToAsk(const Target& target, std::string_view key,
                           const Pursuit& pursuit) const {
  NodeId leader = RemoteLeader(target, key);
  if (pursuit.keeper == nullptr) return leader;
  if (!CanAsk(leader)) leader = NodeId();
  // Now and then without it: two that know nothing new would point at each other.
  if (CanAsk(pursuit.hint) && pursuit.tries % 4 != 3) return pursuit.hint;
  // Who is said to lead may be a thing of the past, and then the others know better: first those
  // that had the shard when this node last heard of it, and where it never has, anyone.
  if (!leader.is_none() && pursuit.tries % 2 == 0) return leader;
  std::vector<NodeId> others = OthersWith(target, key);
  std::erase_if(others, [this](NodeId node) { return !CanAsk(node); });
  if (others.empty()) {
    for (const auto& [node, since] : connected_) {
      if (CanAsk(node)) others.push_back(node);
    }
  }
  const size_t turn = leader.is_none() ? pursuit.tries : pursuit.tries / 2;
  return others.empty() ? NodeId() : others[turn % others.size()];
}

void NodeImpl::SendTo(NodeId node, PendingWrite write) {
  metrics_.writes_forwarded.Add();
  forwarder_.Write(node, std::move(write));
  ScheduleTurn();
}

void NodeImpl::SendTo(NodeId node, PendingRead read) {
  forwarder_.Read(node, std::move(read));
  ScheduleTurn();
}

// A replica that has failed, or lacks much, leaves what it can to others, for those callers who
// rely on this node to find them.
bool NodeImpl::IsBetterServedElsewhere(const Replica& replica, PendingWrite& write) const {
  return write.pursuit.keeper != nullptr && replica.failure().has_value();
}

bool NodeImpl::IsBetterServedElsewhere(const Replica& replica, PendingRead& read) const {
  if (read.pursuit.keeper == nullptr) return false;
  if (replica.failure().has_value()) return true;
  if (read.request.level == ReadLevel::kStale || !replica.IsBehind()) return false;
  const NodeId leader = replica.CurrentRoute().leader;
  if (CanAsk(leader)) read.pursuit.hint = leader;
  return true;
}

template <typename Pending>
void NodeImpl::TryAt(std::string_view key, Pending& pending) {
  const Target& target = pending.request.target;
  Replica* const replica = ReplicaFor(target, key);
  if (replica != nullptr && !IsBetterServedElsewhere(*replica, pending)) {
    return HandTo(*replica, std::move(pending));
  }
  if (pending.request.context.deadline <= env_.clock.Now()) {
    return pending.Answer({.error = DeadlineExceeded(Outcome::kNotApplied), .result = {}});
  }
  const NodeId other = NextToAsk(target, key, pending.pursuit);
  if (!other.is_none()) return SendTo(other, std::move(pending));
  const bool failed = replica != nullptr && replica->failure().has_value();
  if (replica != nullptr && !failed) return HandTo(*replica, std::move(pending));
  Error refusal = failed ? ReplicaFailed(*replica->failure()) : NoReplica(target, key);
  // That is the last word where nobody else has the data.
  const bool alone = OthersWith(target, key).empty();
  if (refusal.reason == Reason::kReplicaFailed && alone) pending.pursuit.keeper = nullptr;
  pending.Answer({.error = std::move(refusal), .result = {}});
}

// What has no key names its shard otherwise, or is for the only one.
std::optional<Error> NodeImpl::FindShardOf(kv::Command& command, Target& target) const {
  uint64_t version = 0;
  if (auto* range = std::get_if<kv::DeleteRange>(&command.operation)) {
    return NameOnlyShard(target, range->shard_version);
  }
  if (kv::FirstKeyOf(command) != nullptr) return std::nullopt;
  if (!command.identity.session.has_value()) return NameOnlyShard(target, version);
  target.shard = command.identity.session->shard;
  target.found = true;
  return std::nullopt;
}

void NodeImpl::TryUnnamed(PendingWrite write, kv::Command command) {
  if (std::optional<Error> refusal = FindShardOf(command, write.request.target)) {
    return write.Answer({.error = *std::move(refusal), .result = {}});
  }
  if (std::holds_alternative<kv::DeleteRange>(command.operation)) {
    write.request.command = MakeBytes(kv::EncodeCommand(command));
  }
  TryAt(KeyOf(command), write);
}

void NodeImpl::Try(PendingWrite write) {
  if (!write.request.target.shard.is_none()) return TryAt("", write);
  // It was decoded before.
  absl::StatusOr<kv::Command> command = kv::DecodeCommand(View(write.request.command));
  FLOTILLA_CHECK(command.ok());
  TryUnnamed(std::move(write), *std::move(command));
}

const sharding::Arc* NodeImpl::ArcWith(sharding::Slot slot) const {
  if (const Replica* replica = ReplicaOwning(slot)) return &replica->descriptor().arc;
  const sharding::MappedShard* const known = reporter_->map().Find(slot);
  return known == nullptr ? nullptr : &known->claim.descriptor.arc;
}

std::vector<KeyPlaces> NodeImpl::PartsOf(const kv::BatchGet& batch, const Pursuit& pursuit) const {
  // One shard is the common case, and costs no memory.
  const sharding::Arc* const first = ArcWith(sharding::SlotOf(batch.keys.front()));
  const bool one = std::all_of(batch.keys.begin(), batch.keys.end(), [&](const std::string& key) {
    return first == nullptr || first->Contains(sharding::SlotOf(key));
  });
  // This node knows less than whoever has refused it.
  if (one) return pursuit.misplaced ? HalvesBySlot(batch.keys) : std::vector<KeyPlaces>();
  std::map<std::optional<sharding::Slot>, KeyPlaces> places;  // by the first slot of their shard
  for (size_t i = 0; i < batch.keys.size(); ++i) {
    const sharding::Arc* const arc = ArcWith(sharding::SlotOf(batch.keys[i]));
    places[arc == nullptr ? std::nullopt : std::optional(arc->first)].push_back(i);
  }
  std::vector<KeyPlaces> parts;
  for (auto& [arc, keys] : places) parts.push_back(std::move(keys));
  return parts;
}

void NodeImpl::Try(PendingRead read) {
  Target& target = read.request.target;
  if (!target.shard.is_none()) return TryAt("", read);
  if (auto* page = std::get_if<kv::ScanPage>(&read.request.read.operation)) {
    if (std::optional<Error> refusal = NameShardOfPage(target, *page)) {
      return read.Answer({.error = *std::move(refusal), .result = {}, .lag = {}});
    }
    return TryAt("", read);
  }
  if (auto* batch = std::get_if<kv::BatchGet>(&read.request.read.operation);
      batch != nullptr && read.pursuit.keeper != nullptr && !batch->keys.empty()) {
    const std::vector<KeyPlaces> parts = PartsOf(*batch, read.pursuit);
    if (parts.size() > 1) {
      const uint64_t max_bytes = options_.limits.max_command_bytes;
      for (PendingRead& part : DivideGet(std::move(read), parts, max_bytes)) Try(std::move(part));
      return;
    }
  }
  TryAt(KeyOf(read.request.read), read);
}

}  // namespace flotilla::node
