#include "node/api/errors.h"

#include <utility>

#include "base/limit.h"
#include "base/status_macros.h"

namespace flotilla::node {

namespace {

// A forwarded error has no result code, so this text identifies it in every release.
constexpr const char* kSessionFull = "too many unacknowledged writes in the session";
constexpr const char* kNoVote = "another shard of the transaction is unreachable or too slow: ";
// Short enough that a client waits no longer than it must, long enough to let a queue drain.
FLOTILLA_LIMIT(Duration, kRetrySoon, 20ms, 5ms);
FLOTILLA_LIMIT(Duration, kRetryLater, 500ms, 20ms);

constexpr const char* kNotForThisNode = "flotilla/not-for-this-node";

Error Make(absl::StatusCode code, Reason reason, std::string message) {
  Error error;
  error.code = code;
  error.reason = reason;
  error.message = std::move(message);
  return error;
}

}  // namespace

Error InvalidRequest(const absl::Status& why) {
  return Make(absl::StatusCode::kInvalidArgument, Reason::kInvalidRequest,
              std::string(StdView(why.message())));
}

Error PermissionDenied(const absl::Status& why) {
  return Make(absl::StatusCode::kPermissionDenied, Reason::kPermissionDenied,
              std::string(StdView(why.message())));
}

Error NotAuthorized(const absl::Status& why) {
  if (!absl::IsUnavailable(why)) return PermissionDenied(why);
  Error error = Make(why.code(), Reason::kNotReady, std::string(StdView(why.message())));
  error.retry_after = kRetrySoon;
  return error;
}

Error Unauthenticated(std::string why) {
  return Make(absl::StatusCode::kUnauthenticated, Reason::kUnauthenticated, std::move(why));
}

Error RateLimited(std::string what, Duration retry_after) {
  Error error = Make(absl::StatusCode::kResourceExhausted, Reason::kRateLimited, std::move(what));
  error.retry_after = retry_after;
  return error;
}

Error QuotaExceeded(std::string what) {
  Error error = Make(absl::StatusCode::kResourceExhausted, Reason::kQuotaExceeded, std::move(what));
  error.retry_after = kRetryLater;
  return error;
}

Error LeaseNotFound(std::string why) {
  return Make(absl::StatusCode::kNotFound, Reason::kLeaseNotFound, std::move(why));
}

Error SessionUnknown(std::string why) {
  return Make(absl::StatusCode::kFailedPrecondition, Reason::kSessionUnknown, std::move(why));
}

Error Compacted(const std::string& why) {
  return Make(absl::StatusCode::kOutOfRange, Reason::kCompacted,
              why + "; watch again without a cursor, and ask for the initial state");
}

Error TxnConflict() {
  return Make(absl::StatusCode::kAborted, Reason::kTxnConflict,
              "other transactions or a snapshot read had locked the keys; try again");
}

Error LockIsStuck() {
  Error error = Make(absl::StatusCode::kAborted, Reason::kTxnConflict,
                     "a key is locked by a transaction that cannot finish, because one of its "
                     "shards is unreachable or slow");
  error.retry_after = kRetrySoon;
  return error;
}

// Clients take the reason kDeadlineExceeded for a sign that the node has lost its majority.
Error LockedUntilDeadline() {
  Error error =
      DeadlineExceeded(Outcome::kNotApplied, "a key was locked by transactions across shards");
  error.reason = Reason::kTxnConflict;
  return error;
}

Error NoVote(const Error& why) {
  Error error = NoLeader();
  error.message = kNoVote + why.message;
  return error;
}

bool IsNoVote(const Error& error) {
  return error.reason == Reason::kNoLeader && error.message.starts_with(kNoVote);
}

Error SnapshotLost() {
  return Make(absl::StatusCode::kOutOfRange, Reason::kSnapshotLost,
              "the snapshot is gone, because it was unused for a minute, or its replicas have "
              "crashed or moved; start the read again");
}

Error NotLeader(const Route& route) {
  Error error = Make(absl::StatusCode::kUnavailable, Reason::kNotLeader,
                     "this node does not lead shard " + ToString(route.shard));
  error.route = route;
  return error;
}

Error NoLeader() {
  Error error = Make(absl::StatusCode::kUnavailable, Reason::kNoLeader,
                     "the shard has no leader that this node can reach");
  error.retry_after = kRetrySoon;
  return error;
}

Error WrongShard(const Route& known) {
  Error error = Make(absl::StatusCode::kFailedPrecondition, Reason::kWrongShard,
                     "the key does not belong to the shard that was asked");
  error.route = known;
  return error;
}

Error Overloaded(std::string what) {
  Error error = Make(absl::StatusCode::kResourceExhausted, Reason::kOverloaded, std::move(what));
  error.retry_after = kRetrySoon;
  return error;
}

Error DiskFull() {
  Error error = Make(absl::StatusCode::kResourceExhausted, Reason::kDiskFull,
                     "the disk of the shard's leader is full; free space there, writes resume by "
                     "themselves");
  error.retry_after = kRetryLater;
  return error;
}

Error DeadlineExceeded(Outcome outcome, std::string_view why) {
  Error error =
      Make(absl::StatusCode::kDeadlineExceeded, Reason::kDeadlineExceeded,
           outcome == Outcome::kUnknown ? "the deadline passed while the write was being replicated"
                                        : "the deadline passed before the request could be served");
  if (!why.empty()) error.message.append(": ").append(why);
  error.outcome = outcome;
  return error;
}

Error CallerHasGone() { return DeadlineExceeded(Outcome::kNotApplied, "the caller has gone"); }

Error LeadershipLost(Outcome outcome) {
  Error error = Make(absl::StatusCode::kAborted, Reason::kLeadershipLost,
                     "leadership changed while the write was being replicated");
  error.outcome = outcome;
  return error;
}

Error ForwardLost(NodeId to, Outcome outcome) {
  Error error = Make(absl::StatusCode::kUnavailable, Reason::kNoLeader,
                     "the connection to node " + ToString(to) + " broke, which was asked");
  error.outcome = outcome;
  error.retry_after = kRetrySoon;
  return error;
}

Error ShuttingDown() {
  return Make(absl::StatusCode::kUnavailable, Reason::kShuttingDown, "this node is shutting down");
}

Error ReplicaFailed(const absl::Status& why) {
  const std::string message(StdView(why.message()));
  if (absl::IsDataLoss(why)) {
    return Make(absl::StatusCode::kDataLoss, Reason::kReplicaFailed,
                "a replica of the shard is damaged and was stopped: " + message);
  }
  Error error = Make(absl::StatusCode::kUnavailable, Reason::kReplicaFailed,
                     "a replica of the shard cannot serve now: " + message);
  error.retry_after = kRetryLater;
  return error;
}

Error NotReady(const std::string& why) {
  Error error = Make(absl::StatusCode::kUnavailable, Reason::kNotReady,
                     "this node is not part of a cluster yet: " + why);
  error.retry_after = kRetryLater;
  return error;
}

Error Restoring() {
  Error error =
      Make(absl::StatusCode::kUnavailable, Reason::kNotReady,
           "the shard is being restored; it serves once flotilla backup restore has ended");
  error.retry_after = kRetryLater;
  return error;
}

Error NeedsUpgrade(uint32_t needed, uint32_t cluster_version) {
  return Make(absl::StatusCode::kUnimplemented, Reason::kInvalidRequest,
              "this request needs cluster version " + std::to_string(needed) +
                  ", and the cluster is at version " + std::to_string(cluster_version) +
                  "; once all nodes run the new release, run flotilla cluster upgrade");
}

absl::Status NotForThisNode(std::string_view why) {
  absl::Status status = absl::FailedPreconditionError(AbslView(why));
  status.SetPayload(kNotForThisNode, absl::Cord());
  return status;
}

bool IsNotForThisNode(const absl::Status& status) {
  return status.GetPayload(kNotForThisNode).has_value();
}

bool IsSessionFull(const Error& error) {
  return error.reason == Reason::kOverloaded && error.message == kSessionFull;
}

WriteReply ToReply(kv::CommandResult result) {
  WriteReply reply;
  switch (result.code) {
    case kv::ResultCode::kWrongShard:
      reply.error = WrongShard(Route());
      reply.error.route.reset();
      break;
    case kv::ResultCode::kSessionUnknown:
      reply.error = SessionUnknown("the session expired, was closed or was never opened");
      break;
    case kv::ResultCode::kSessionOfOtherShard:
      reply.error = SessionUnknown(
          "the session belongs to another shard; open one for all keys by setting `all_shards` in "
          "OpenSession");
      break;
    case kv::ResultCode::kSessionOfParent:
      reply.error = Make(absl::StatusCode::kFailedPrecondition, Reason::kSessionOfParent,
                         "the session was opened with a parent of this shard, after the split");
      break;
    case kv::ResultCode::kWindowFull:
      reply.error = Overloaded(kSessionFull);
      break;
    case kv::ResultCode::kEntryFull:
      reply.error = Overloaded("too many large values are read or written at once");
      break;
    case kv::ResultCode::kShardChanging:
      reply.error = Overloaded("the shard's members are changing");
      break;
    case kv::ResultCode::kTooManyLocks:
      reply.error = Overloaded("the shard has too many open transactions");
      break;
    default:
      reply.result = std::move(result);
  }
  return reply;
}

}  // namespace flotilla::node
