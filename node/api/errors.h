// The errors that a node returns. Each reason has one function, which chooses its code, outcome and
// message.
#ifndef FLOTILLA_NODE_API_ERRORS_H_
#define FLOTILLA_NODE_API_ERRORS_H_

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "node/api/request.h"

namespace flotilla::node {

Error InvalidRequest(const absl::Status& why);
Error PermissionDenied(const absl::Status& why);
// Converts an Authorizer's refusal. It is worth a retry if the rules were uncertain.
Error NotAuthorized(const absl::Status& why);
Error Unauthenticated(std::string why);
Error RateLimited(std::string what, Duration retry_after);
Error QuotaExceeded(std::string what);
Error LeaseNotFound(std::string why = "the lease has run out or was revoked");
Error SessionUnknown(std::string why);
Error Compacted(const std::string& why);
Error TxnConflict();
// Two more causes of a conflict: the holder of the lock waits for a failure to be repaired, or the
// request has waited until its deadline.
Error LockIsStuck();
Error LockedUntilDeadline();
// A transaction was aborted because a shard other than its home did not vote.
Error NoVote(const Error& why);
bool IsNoVote(const Error& error);
Error SnapshotLost();
Error NotLeader(const Route& route);
Error NoLeader();
Error WrongShard(const Route& known);
Error Overloaded(std::string what);
Error DiskFull();
// `why` says what delayed the request, if that is known.
Error DeadlineExceeded(Outcome outcome, std::string_view why = {});
Error CallerHasGone();
Error LeadershipLost(Outcome outcome);
Error ForwardLost(NodeId to, Outcome outcome);
Error ShuttingDown();
// A transient failure becomes kUnavailable and corruption kDataLoss. Another node can serve in both
// cases.
Error ReplicaFailed(const absl::Status& why);
Error NotReady(const std::string& why);
Error Restoring();
// The cluster's version is below the one that the request needs.
Error NeedsUpgrade(uint32_t needed, uint32_t cluster_version);

// kFailedPrecondition: the request needs the leader of the shard or metadata shard, which this node
// is not. Unlike a leader's final refusal, it is worth a retry, elsewhere or later.
absl::Status NotForThisNode(std::string_view why);
bool IsNotForThisNode(const absl::Status& status);
// Whether the shard has no room for another answer in the write's session.
bool IsSessionFull(const Error& error);

// Turns the state machine's result into a reply. Refusals that a client must act on become errors.
WriteReply ToReply(kv::CommandResult result);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_API_ERRORS_H_
