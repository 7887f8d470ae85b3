#include "node/request_router.h"

#include <algorithm>
#include <map>
#include <span>
#include <utility>

#include "base/check.h"
#include "kv/command.h"
#include "kv/metadata/metadata.h"
#include "node/api/errors.h"
#include "node/requests/permission_check.h"

namespace flotilla::node {

namespace {

Error TooManyPending() { return Overloaded("too many requests are pending on this node"); }

RequestBudget::Kind BudgetKindOf(kv::Handling handling) {
  using Kind = RequestBudget::Kind;
  if (handling.queue == kv::LeaderQueue::kLeaseLocks) return Kind::kLock;
  return handling.passes_overload ? Kind::kUrgent : Kind::kOrdinary;
}

// The node's own commands already name the user for whom they work.
void NameUser(WriteRequest& request, uint32_t cluster_version) {
  std::string_view user = request.context.principal;
  if (user == kNodePrincipal) user = {};
  std::optional<std::string> named = kv::WithUser(View(request.command), user, cluster_version);
  if (named.has_value()) request.command = MakeBytes(*std::move(named));
}

}  // namespace

void RequestRouter::Write(WriteRequest request, WriteDone done) {
  if (context_.env.tracer != nullptr && request.target.forwarded)
    context_.env.tracer->Continue("forwarded_write", request.context, done);
  NameUser(request, context_.node.cluster_version);
  // The hot path names its shard, may write every key, and so leaves the command as it is.
  const bool unnamed = request.target.shard.is_none();
  Authorizer& authorizer = context_.env.authorizer;
  const uint32_t keyspace = kv::KeyspaceOf(View(request.command));
  const bool restricted = IsRestricted(authorizer, request.context.principal, keyspace);
  kv::LazyCommand command(View(request.command));
  const bool is_malformed = (unnamed || restricted) && !command.Decoded().ok();
  std::optional<Error> refusal =
      is_malformed ? InvalidRequest(command.Decoded().status()) : Admit(request.target);
  if (!refusal.has_value() && restricted) {
    const absl::Status allowed =
        PermissionCheck(authorizer, request.context.principal, keyspace).Of(*command.Decoded());
    if (!allowed.ok()) refusal = NotAuthorized(allowed);
  }
  if (!refusal.has_value()) refusal = context_.RefuseIfTooNew(View(request.command));
  std::optional<RequestBudget::Permit> permit;
  if (!refusal.has_value()) {
    permit = AcquirePermit(request.context, View(request.command).size(),
                           BudgetKindOf(command.handling()));
    if (!permit.has_value()) refusal = TooManyPending();
  }
  if (refusal.has_value()) {
    done({.error = *std::move(refusal), .result = {}});
    return;
  }
  if (context_.env.stages != nullptr && request.context.sampled) {
    context_.env.stages->OnStage(View(request.context.traceparent), Stage::kReceived,
                                 context_.env.clock.Now());
  }
  const RetryState retry = RetryStateOf(request.target);
  PendingWrite write{std::move(request), std::move(done), *std::move(permit), retry};
  TryCommand(write, command);
}

void RequestRouter::Read(ReadRequest request, ReadDone done) {
  if (context_.env.tracer != nullptr && request.target.forwarded)
    context_.env.tracer->Continue("forwarded_read", request.context, done);
  std::optional<Error> refusal = Admit(request.target);
  if (!refusal.has_value()) refusal = RefuseUnauthorized(context_.env.authorizer, request);
  if (!refusal.has_value()) refusal = context_.RefuseIfTooNew(request.read);
  std::optional<RequestBudget::Permit> permit;
  if (!refusal.has_value()) {
    const auto* const page = std::get_if<kv::ScanPage>(&request.read.operation);
    const size_t slot_bytes = page == nullptr ? 0 : std::span(page->merge_slots).size_bytes();
    permit = AcquirePermit(request.context, kv::BytesOf(request.read) + slot_bytes);
    if (!permit.has_value()) refusal = TooManyPending();
  }
  if (refusal.has_value()) {
    done({.error = *std::move(refusal), .result = {}, .lag = {}});
    return;
  }
  const RetryState retry = RetryStateOf(request.target);
  PendingRead read{std::move(request), std::move(done), *std::move(permit), retry};
  scans_.Takes(read.request) ? scans_.Add(std::move(read)) : Try(std::move(read));
}

std::optional<Error> RequestRouter::Admit(const Target& target) const {
  if (context_.node.phase == NodePhase::kStopping) return ShuttingDown();
  if (context_.node.phase != NodePhase::kServing) return NotReady(join_.Describe());
  if (target.shard == kv::kMetadataShard) {
    return InvalidRequest(absl::InvalidArgumentError("clients cannot access the metadata shard"));
  }
  return std::nullopt;
}

// A node's own requests are few, and must get through while clients overload it.
std::optional<RequestBudget::Permit> RequestRouter::AcquirePermit(const RequestContext& context,
                                                                  size_t bytes,
                                                                  RequestBudget::Kind kind) {
  return context.principal == kNodePrincipal ? RequestBudget::Permit()
                                             : budget_.Take(bytes, kind, context.principal);
}

// A caller that names a shard does its own routing and gets every refusal. So does a node that
// forwards.
RetryState RequestRouter::RetryStateOf(const Target& target) {
  const bool is_left_to_us = target.shard.is_none() && !target.forwarded;
  return {.queue = is_left_to_us ? &context_.retries : nullptr};
}

void RequestRouter::Try(PendingWrite write) {
  kv::LazyCommand command(View(write.request.command));
  TryCommand(write, command);
}

void RequestRouter::Try(PendingRead read) {
  Target& target = read.request.target;
  if (!target.shard.is_none()) return TryAt("", read);
  if (const std::optional<sharding::Slot> slot = kv::AddressedSlotOf(read.request.read)) {
    locator_.NameShardOf(*slot, target);
    const auto can_ask = [this](NodeId node) { return context_.host.CanAsk(node); };
    if (read.retry.tries > 0 && !std::ranges::all_of(locator_.OthersWith(target, ""), can_ask))
      read.retry.last_inconclusive_try = read.retry.tries;
    return TryAt("", read);
  }
  if (auto* page = std::get_if<kv::ScanPage>(&read.request.read.operation)) {
    if (std::optional<Error> refusal = locator_.NameShardOfPage(target, *page)) {
      return read.Answer({.error = *std::move(refusal), .result = {}, .lag = {}});
    }
    return TryAt("", read);
  }
  const auto* const batch = std::get_if<kv::BatchGet>(&read.request.read.operation);
  if (batch != nullptr && batch->keys.empty()) {
    locator_.NameAnyShard(target);
  } else if (batch != nullptr && read.retry.queue != nullptr) {
    const std::vector<KeyPlaces> parts = PartsOf(*batch, read.retry);
    if (parts.size() > 1) {
      const uint64_t max_bytes = context_.options.limits.max_command_bytes;
      for (PendingRead& part : DivideGet(std::move(read), parts, max_bytes)) Try(std::move(part));
      return;
    }
  }
  TryAt(kv::RoutingKeyOf(read.request.read), read);
}

void RequestRouter::TryCommand(PendingWrite& write, kv::LazyCommand& command) {
  std::string_view key;
  if (write.request.target.shard.is_none()) {
    FLOTILLA_CHECK_MSG(command.Decoded().ok(), "a malformed command was admitted");
    kv::Command& decoded = *command.Decoded();
    if (std::optional<Error> refusal = locator_.FindShardOf(decoded, write.request.target)) {
      return write.Answer({.error = *std::move(refusal), .result = {}});
    }
    if (std::holds_alternative<kv::DeleteRange>(decoded.operation)) {
      write.request.command = MakeBytes(kv::EncodeCommand(decoded));
    }
    key = kv::RoutingKeyOf(decoded);
  }
  TryAt(key, write, [&](Replica& local) { local.requests().Write(std::move(write), command); });
}

void RequestRouter::TryAt(std::string_view key, PendingRead& read) {
  TryAt(key, read, [&read](Replica& local) { local.requests().Read(std::move(read)); });
}

template <typename Pending, typename HandTo>
void RequestRouter::TryAt(std::string_view key, Pending& pending, HandTo hand_to) {
  const Target& target = pending.request.target;
  Replica* const replica = locator_.ReplicaFor(target, key);
  pending.shard = replica == nullptr ? ShardId() : replica->shard();
  if (replica != nullptr && !IsBetterServedElsewhere(*replica, pending)) return hand_to(*replica);
  if (pending.request.context.deadline <= context_.env.clock.Now()) {
    return pending.Answer({.error = DeadlineExceeded(Outcome::kNotApplied), .result = {}});
  }
  const NodeId other = locator_.NextToAsk(target, key, pending.retry);
  if (!other.is_none()) return SendTo(other, std::move(pending));
  const bool failed = replica != nullptr && replica->HasFailed();
  if (replica != nullptr && !failed) return hand_to(*replica);
  Error refusal = failed ? ReplicaFailed(replica->failure()) : locator_.NoReplica(target, key);
  // The refusal is final when this node has the only replica.
  const bool alone = locator_.OthersWith(target, key).empty();
  if (refusal.reason == Reason::kReplicaFailed && alone) pending.retry.queue = nullptr;
  pending.Answer({.error = std::move(refusal), .result = {}});
}

// A replica that has failed, or lacks much, leaves what it can to others, for those callers who
// rely on this node to find them. It may have missed a split, so the node that a refusal has named
// comes before its own leader.
bool RequestRouter::IsBetterServedElsewhere(const Replica& replica, PendingWrite& write) const {
  if (write.retry.queue == nullptr) return false;
  if (replica.HasFailed()) return true;
  return !write.request.target.IsNamed() && replica.requests().reads().IsBehind() &&
         context_.host.CanAsk(write.retry.hint);
}

bool RequestRouter::IsBetterServedElsewhere(const Replica& replica, PendingRead& read) const {
  if (read.retry.queue == nullptr) return false;
  if (replica.HasFailed()) return true;
  // The leader is the first to apply the change for which a read waits.
  const bool waits = !replica.IsLeader() && kv::WaitOf(read.request.read) > Duration::zero();
  const bool lags =
      read.request.level != ReadLevel::kStale && replica.requests().reads().IsBehind();
  if (!waits && !lags && replica.requests().reads().HasStateFor(read.request.read)) return false;
  const NodeId leader = replica.CurrentRoute().leader;
  // The search for a view must also reach the other members.
  const bool prefers_leader = waits || lags || read.retry.tries == 0;
  if (prefers_leader && !context_.host.CanAsk(read.retry.hint) && context_.host.CanAsk(leader)) {
    read.retry.hint = leader;
  }
  return true;
}

void RequestRouter::SendTo(NodeId node, PendingWrite write) {
  context_.metrics.writes_forwarded.Add();
  context_.forwarder.Write(node, std::move(write));
  context_.host.ScheduleTurn();
}

void RequestRouter::SendTo(NodeId node, PendingRead read) {
  context_.forwarder.Read(node, std::move(read));
  context_.host.ScheduleTurn();
}

std::vector<KeyPlaces> RequestRouter::PartsOf(const kv::BatchGet& batch,
                                              const RetryState& retry) const {
  // One shard is the common case, and costs no memory.
  const sharding::SlotRange* const first =
      locator_.SlotRangeWith(sharding::SlotOf(batch.keys.front()));
  const bool one = std::all_of(batch.keys.begin(), batch.keys.end(), [&](const std::string& key) {
    return first == nullptr || first->Contains(sharding::SlotOf(key));
  });
  // A misplaced batch was refused by a node that knows of a newer split.
  if (one) return retry.misplaced ? HalvesBySlot(batch.keys) : std::vector<KeyPlaces>();
  std::map<std::optional<sharding::Slot>, KeyPlaces> places;  // by the first slot of their shard
  for (size_t i = 0; i < batch.keys.size(); ++i) {
    const sharding::SlotRange* const slot_range =
        locator_.SlotRangeWith(sharding::SlotOf(batch.keys[i]));
    places[slot_range == nullptr ? std::nullopt : std::optional(slot_range->first)].push_back(i);
  }
  std::vector<KeyPlaces> parts;
  for (auto& [slot_range, keys] : places) parts.push_back(std::move(keys));
  return parts;
}

}  // namespace flotilla::node
