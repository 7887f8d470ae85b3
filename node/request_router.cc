#include "node/request_router.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/check.h"
#include "kv/command.h"
#include "kv/directory/directory.h"
#include "node/api/errors.h"
#include "node/requests/permission_check.h"

namespace flotilla::node {

namespace {

Error TooManyPending() { return Overloaded("too many requests are pending on this node"); }

// Returns the share of the request budget up to which the command is admitted. Waiting locks leave
// half to the others, and renewals have a reserve.
double BudgetShareOf(std::string_view command, const RequestBudget& budget) {
  constexpr double kHalf = 0.5;
  constexpr double kWithReserve = 1.25;
  if (!budget.HasUsed(kHalf)) return 1;
  if (kv::IsLock(command)) return kHalf;
  return kv::PassesOverload(command) ? kWithReserve : 1;
}

// The node's own commands already name the user for whom they work.
void NameUser(WriteRequest& request, uint32_t cluster_version) {
  std::string_view user = request.context.principal;
  if (user == kNodePrincipal) user = {};
  std::optional<std::string> named = kv::WithUser(View(request.command), user, cluster_version);
  if (named.has_value()) request.command = MakeBytes(*std::move(named));
}

void HandTo(Replica& replica, PendingWrite write) { replica.requests().Write(std::move(write)); }
void HandTo(Replica& replica, PendingRead read) { replica.requests().Read(std::move(read)); }

}  // namespace

void RequestRouter::Write(WriteRequest request, WriteDone done) {
  NameUser(request, context_.node.cluster_version);
  // The hot path names its shard, may write every key, and so leaves the command as it is.
  const bool unnamed = request.target.shard.is_none();
  const bool restricted = IsRestricted(request.context);
  absl::StatusOr<kv::Command> command = kv::Command();
  if (unnamed || restricted) command = kv::DecodeCommand(View(request.command));
  std::optional<Error> refusal =
      command.ok() ? Admit(request.target) : InvalidRequest(command.status());
  if (!refusal.has_value() && restricted) refusal = Authorize(request.context, *command);
  if (!refusal.has_value()) refusal = context_.RefuseIfTooNew(View(request.command));
  std::optional<RequestBudget::Permit> permit;
  if (!refusal.has_value()) {
    const std::string_view bytes = View(request.command);
    permit = AcquirePermit(request.context, bytes.size(), BudgetShareOf(bytes, budget_));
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
  if (!unnamed) return Try(std::move(write));
  TryUnnamed(std::move(write), *std::move(command));
}

void RequestRouter::Read(ReadRequest request, ReadDone done) {
  std::optional<Error> refusal = Admit(request.target);
  if (!refusal.has_value() && IsRestricted(request.context)) {
    refusal = Authorize(request.context, request.read);
  }
  if (!refusal.has_value()) refusal = context_.RefuseIfTooNew(request.read);
  std::optional<RequestBudget::Permit> permit;
  if (!refusal.has_value()) {
    permit = AcquirePermit(request.context, kv::BytesOf(request.read));
    if (!permit.has_value()) refusal = TooManyPending();
  }
  if (refusal.has_value()) {
    done({.error = *std::move(refusal), .result = {}, .lag = {}});
    return;
  }
  const RetryState retry = RetryStateOf(request.target);
  Try(PendingRead{std::move(request), std::move(done), *std::move(permit), retry});
}

std::optional<Error> RequestRouter::Admit(const Target& target) const {
  if (context_.node.phase == NodePhase::kStopping) return ShuttingDown();
  if (context_.node.phase != NodePhase::kServing) return NotReady(join_.Describe());
  if (target.shard == kv::kDirectoryShard) {
    return InvalidRequest(absl::InvalidArgumentError("clients cannot access the metadata shard"));
  }
  return std::nullopt;
}

bool RequestRouter::IsRestricted(const RequestContext& context) const {
  return context.principal != kNodePrincipal &&
         !context_.env.authorizer.AllowsAllKeys(context.principal);
}

template <typename Request>
std::optional<Error> RequestRouter::Authorize(const RequestContext& context,
                                              const Request& request) const {
  const absl::Status allowed =
      PermissionCheck(context_.env.authorizer, context.principal).Of(request);
  return allowed.ok() ? std::nullopt : std::optional(NotAuthorized(allowed));
}

// A node's own requests are few, and must get through while clients overload it.
std::optional<RequestBudget::Permit> RequestRouter::AcquirePermit(const RequestContext& context,
                                                                  size_t bytes, double share) {
  return context.principal == kNodePrincipal ? RequestBudget::Permit()
                                             : budget_.Take(bytes, share, context.principal);
}

// A caller that names a shard does its own routing and gets every refusal. So does a node that
// forwards.
RetryState RequestRouter::RetryStateOf(const Target& target) {
  const bool is_left_to_us = target.shard.is_none() && !target.forwarded;
  return {.queue = is_left_to_us ? &context_.retries : nullptr};
}

void RequestRouter::Try(PendingWrite write) {
  if (!write.request.target.shard.is_none()) return TryAt("", write);
  // It was decoded before.
  absl::StatusOr<kv::Command> command = kv::DecodeCommand(View(write.request.command));
  FLOTILLA_CHECK(command.ok());
  TryUnnamed(std::move(write), *std::move(command));
}

void RequestRouter::Try(PendingRead read) {
  Target& target = read.request.target;
  if (!target.shard.is_none()) return TryAt("", read);
  if (const std::optional<sharding::Slot> slot = kv::AddressedSlotOf(read.request.read)) {
    locator_.NameShardOf(*slot, target);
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

void RequestRouter::TryUnnamed(PendingWrite write, kv::Command command) {
  if (std::optional<Error> refusal = locator_.FindShardOf(command, write.request.target)) {
    return write.Answer({.error = *std::move(refusal), .result = {}});
  }
  if (std::holds_alternative<kv::DeleteRange>(command.operation)) {
    write.request.command = MakeBytes(kv::EncodeCommand(command));
  }
  TryAt(kv::RoutingKeyOf(command), write);
}

template <typename Pending>
void RequestRouter::TryAt(std::string_view key, Pending& pending) {
  const Target& target = pending.request.target;
  Replica* const replica = locator_.ReplicaFor(target, key);
  if (replica != nullptr && !IsBetterServedElsewhere(*replica, pending)) {
    return HandTo(*replica, std::move(pending));
  }
  if (pending.request.context.deadline <= context_.env.clock.Now()) {
    return pending.Answer({.error = DeadlineExceeded(Outcome::kNotApplied), .result = {}});
  }
  const NodeId other = locator_.NextToAsk(target, key, pending.retry);
  if (!other.is_none()) return SendTo(other, std::move(pending));
  const bool failed = replica != nullptr && replica->HasFailed();
  if (replica != nullptr && !failed) return HandTo(*replica, std::move(pending));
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
  return !write.request.target.IsNamed() && replica.requests().IsBehind() &&
         context_.host.CanAsk(write.retry.hint);
}

bool RequestRouter::IsBetterServedElsewhere(const Replica& replica, PendingRead& read) const {
  if (read.retry.queue == nullptr) return false;
  if (replica.HasFailed()) return true;
  // The leader is the first to apply the change for which a read waits.
  const bool waits = !replica.IsLeader() && kv::WaitOf(read.request.read) > Duration::zero();
  const bool lags = read.request.level != ReadLevel::kStale && replica.requests().IsBehind();
  if (!waits && !lags && replica.requests().HasStateFor(read.request.read)) return false;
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
  const sharding::Arc* const first = locator_.ArcWith(sharding::SlotOf(batch.keys.front()));
  const bool one = std::all_of(batch.keys.begin(), batch.keys.end(), [&](const std::string& key) {
    return first == nullptr || first->Contains(sharding::SlotOf(key));
  });
  // A misplaced batch was refused by a node that knows of a newer split.
  if (one) return retry.misplaced ? HalvesBySlot(batch.keys) : std::vector<KeyPlaces>();
  std::map<std::optional<sharding::Slot>, KeyPlaces> places;  // by the first slot of their shard
  for (size_t i = 0; i < batch.keys.size(); ++i) {
    const sharding::Arc* const arc = locator_.ArcWith(sharding::SlotOf(batch.keys[i]));
    places[arc == nullptr ? std::nullopt : std::optional(arc->first)].push_back(i);
  }
  std::vector<KeyPlaces> parts;
  for (auto& [arc, keys] : places) parts.push_back(std::move(keys));
  return parts;
}

}  // namespace flotilla::node
