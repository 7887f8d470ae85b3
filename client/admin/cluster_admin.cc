#include "client/admin/cluster_admin.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/limit.h"

namespace flotilla::client {

namespace {

FLOTILLA_LIMIT(Duration, kBetweenLooks, 200ms, 20ms);
// Limits redirects: if two nodes redirect to each other, the request is retried later.
FLOTILLA_LIMIT(int, kMaxRedirects, 3, 1);

std::string ShardName(uint64_t shard) { return "shard " + std::to_string(shard); }

std::optional<ShardStatus> Find(const ClusterStatus& cluster, uint64_t shard) {
  for (ShardStatus& known : cluster.shards()) {
    if (known.shard_id == shard) return std::move(known);
  }
  return std::nullopt;
}

bool AllAnswer(const ClusterStatus& cluster) {
  return std::all_of(cluster.nodes.begin(), cluster.nodes.end(),
                     [](const NodeStatus& node) { return node.status.ok(); });
}

std::string EndpointOf(const ClusterStatus& cluster, uint64_t node) {
  for (const NodeStatus& known : cluster.nodes) {
    if (known.status.ok() && known.node_id == node) return known.endpoint;
  }
  return "";
}

// Whether the cause lies with the caller, so that waiting does not help.
bool IsDenial(const Status& status) {
  return status.code() == StatusCode::kUnauthenticated ||
         status.reason() == reason::kHandshakeFailed || status.reason() == reason::kForked;
}

std::optional<Status> DenialIn(const ClusterStatus& cluster) {
  for (const NodeStatus& node : cluster.nodes) {
    if (IsDenial(node.status)) return node.status;
  }
  const auto is_peer_port = [](const NodeStatus& node) {
    return node.status.message().find("its peer port") != std::string::npos;
  };
  if (!cluster.nodes.empty() &&
      std::all_of(cluster.nodes.begin(), cluster.nodes.end(), is_peer_port)) {
    return Status(StatusCode::kUnavailable, cluster.nodes.front().status.message(),
                  reason::kHandshakeFailed);
  }
  return std::nullopt;
}

// The error for a shard that has no leader or is unknown to all nodes that answered.
Status NoLeader(const ClusterStatus& cluster, const std::optional<ShardStatus>& shard,
                uint64_t id) {
  if (auto denial = DenialIn(cluster)) return *denial;
  if (shard.has_value()) {
    return Status(StatusCode::kUnavailable, ShardName(id) + " has no leader now",
                  reason::kNoLeader);
  }
  if (AllAnswer(cluster)) {
    return Status(StatusCode::kNotFound, "there is no " + ShardName(id));
  }
  return Status(StatusCode::kUnavailable,
                ShardName(id) + " was not found, but some nodes do not answer",
                reason::kUnreachable);
}

bool HasVote(uint64_t node, const ShardStatus& shard) {
  return std::any_of(shard.replicas.begin(), shard.replicas.end(),
                     [node](const ShardReplica& replica) {
                       return replica.node_id == node && replica.role != "learner";
                     });
}

ShardArc SlotRangeOf(const ShardStatus& shard) {
  return {shard.shard_id, shard.shard_version, shard.first_slot, shard.last_slot};
}

struct Halves {
  SplitResult slot_ranges;
  bool child_is_led = false;
};

// Returns the two halves of the split, or nullopt until a node reports the new shard.
std::optional<Halves> FindHalves(const ClusterStatus& cluster, const SplitRequest& cut) {
  const std::optional<ShardStatus> shard = Find(cluster, cut.shard);
  if (!shard.has_value() || shard->last_slot >= cut.at) return std::nullopt;
  for (const ShardStatus& other : cluster.shards()) {
    const bool is_child = other.first_slot == cut.at && other.shard_version != 0;
    if (is_child)
      return Halves{{SlotRangeOf(*shard), SlotRangeOf(other)}, other.leader_node_id != 0};
  }
  return std::nullopt;
}

}  // namespace

bool IsTransient(const Status& status) {
  switch (status.code()) {
    case StatusCode::kUnavailable:
    case StatusCode::kAborted:
    case StatusCode::kDeadlineExceeded:
    case StatusCode::kResourceExhausted:
      return true;
    case StatusCode::kFailedPrecondition:
      return status.reason() == "NOT_LEADER" || status.reason() == reason::kNoLeader;
    default:
      return false;
  }
}

ClusterAdmin::ClusterAdmin(AdminOptions options, std::unique_ptr<AdminChannel> channel)
    : options_(std::move(options)), channel_(std::move(channel)) {}

Status ClusterAdmin::WaitBeforePoll(const StallTimer& timer, uint64_t shard,
                                    const std::string& what) {
  if (IsDenial(timer.last_error)) return timer.last_error;
  if (channel_->Now() >= timer.until) {
    if (timer.last_error.ok()) return Status(StatusCode::kDeadlineExceeded, "gave up: " + what);
    Status::Fields fields;
    fields.code = timer.last_error.code();
    fields.message = "gave up; the last attempt failed: " + timer.last_error.message();
    fields.reason = timer.last_error.reason();
    fields.details = timer.last_error.details();
    return Status(std::move(fields));
  }
  if (options_.on_progress) options_.on_progress({shard, what});
  channel_->Pause(kBetweenLooks);
  return Status();
}

AdminReply ClusterAdmin::CallLeader(const ClusterStatus& cluster, uint64_t leader,
                                    const LeaderRpc& call) {
  NodeAddress to{EndpointOf(cluster, leader), leader};
  AdminReply reply;
  reply.status =
      DenialIn(cluster).value_or(Status(StatusCode::kUnavailable, "the leader does not answer"));
  for (int redirects = 0; redirects <= kMaxRedirects && !to.endpoint.empty(); ++redirects) {
    reply = call(to);
    if (reply.status.ok() || reply.leader == to) return reply;
    to = reply.leader;
  }
  return reply;
}

Status ClusterAdmin::TransferLeadership(uint64_t id, uint64_t node) {
  StallTimer timer = NewStallTimer();
  while (true) {
    const ClusterStatus cluster = channel_->Describe();
    const std::optional<ShardStatus> shard = Find(cluster, id);
    std::string what = ShardName(id) + " has no leader now";
    if (!shard.has_value() || shard->leader_node_id == 0) {
      timer.last_error = NoLeader(cluster, shard, id);
      if (IsNotFound(timer.last_error)) return timer.last_error;
    } else if (shard->leader_node_id == node) {
      return Status();
    } else if (!HasVote(node, *shard)) {
      return Status(StatusCode::kFailedPrecondition,
                    "node " + std::to_string(node) + " has no vote in " + ShardName(id));
    } else {
      what = "changing the leader of " + ShardName(id);
      // A transfer that has begun can still fail.
      timer.last_error = CallLeader(cluster, shard->leader_node_id, [&](const NodeAddress& to) {
                           return channel_->TransferLeadership(to, id, node);
                         }).status;
      if (timer.last_error.code() == StatusCode::kInvalidArgument) return timer.last_error;
    }
    if (Status late = WaitBeforePoll(timer, id, what); !late.ok()) return late;
  }
}

StatusOr<ScrubResult> ClusterAdmin::ScrubShard(uint64_t id) {
  StallTimer timer = NewStallTimer();
  ScrubReply last;
  // An outvoted leader takes its result with it, and the next may find the shard repaired.
  bool has_differed = false;
  while (true) {
    const ClusterStatus cluster = channel_->Describe();
    const std::optional<ShardStatus> shard =
        id == 0 ? cluster.directory_shard() : Find(cluster, id);
    AdminReply reply;
    if (!shard.has_value() || shard->leader_node_id == 0) {
      reply.status = NoLeader(cluster, shard, id);
    } else {
      reply = CallLeader(cluster, shard->leader_node_id, [&](const NodeAddress& to) {
        return channel_->ScrubShard(to, id, last.after_index);
      });
    }
    if (reply.status.ok()) {
      if (reply.scrub.so_far.pages != last.so_far.pages) Renew(timer);
      last = reply.scrub;
      has_differed = has_differed || last.so_far.divergent;
    } else if (!IsTransient(reply.status)) {
      return reply.status;
    }
    const auto [pages, divergent, all_equal] = last.so_far;
    if (last.finished) return ScrubResult{pages, has_differed, all_equal && !has_differed};
    timer.last_error = reply.status;
    const std::string what = "comparing page " + std::to_string(pages + 1) + " of " + ShardName(id);
    if (Status late = WaitBeforePoll(timer, id, what); !late.ok()) return late;
  }
}

StatusOr<SplitRequest> ClusterAdmin::PlanSplit(uint64_t id, const SplitOptions& options) {
  StallTimer timer = NewStallTimer();
  while (true) {
    const ClusterStatus cluster = channel_->Describe();
    const std::optional<ShardStatus> shard = Find(cluster, id);
    if (shard.has_value() && shard->leader_node_id != 0) {
      if (options.at.has_value()) return SplitRequest{id, *options.at};
      if (shard->first_slot < shard->last_slot) {
        return SplitRequest{id, (shard->first_slot + shard->last_slot + 1) / 2};
      }
      return Status(StatusCode::kInvalidArgument,
                    ShardName(id) + " has only one slot and cannot be split",
                    reason::kInvalidRequest);
    }
    timer.last_error = NoLeader(cluster, shard, id);
    if (IsNotFound(timer.last_error)) return timer.last_error;
    if (Status late = WaitBeforePoll(timer, id, ShardName(id) + " has no leader now"); !late.ok())
      return late;
  }
}

StatusOr<SplitResult> ClusterAdmin::SplitShard(uint64_t id, SplitOptions options) {
  const StatusOr<SplitRequest> cut = PlanSplit(id, options);
  if (!cut.ok()) return cut.status();
  const AdminReply begun =
      AskMetadata([&](const NodeAddress& to) { return channel_->BeginSplit(to, *cut); });
  if (begun.status.ok()) {
    if (Status ended = AwaitOperation(begun.operation_id, id); !ended.ok()) return ended;
  } else if (!FindHalves(channel_->Describe(), *cut).has_value()) {
    return begun.status;
  }
  // If the request failed but both halves exist, an earlier attempt split the shard and its reply
  // was lost.
  return AwaitHalves(*cut);
}

// A new shard usually elects a leader within moments. The split has happened even if that takes
// longer.
StatusOr<SplitResult> ClusterAdmin::AwaitHalves(const SplitRequest& cut) {
  const StallTimer timer = NewStallTimer();
  while (true) {
    const std::optional<Halves> halves = FindHalves(channel_->Describe(), cut);
    if (halves.has_value() && halves->child_is_led) return halves->slot_ranges;
    Status late = WaitBeforePoll(timer, cut.shard, "the new shard has no leader yet");
    if (late.ok()) continue;
    if (halves.has_value()) return halves->slot_ranges;
    return late;
  }
}

}  // namespace flotilla::client
