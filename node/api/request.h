// The requests that a node takes and its replies. A gRPC call, a forwarded request and a simulated
// client all use these types.
#ifndef FLOTILLA_NODE_API_REQUEST_H_
#define FLOTILLA_NODE_API_REQUEST_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "base/bytes.h"
#include "base/clock.h"
#include "base/ids.h"
#include "kv/read.h"
#include "kv/result.h"
#include "node/api/reason.h"

namespace flotilla::node {

// Accompanies a request when it is forwarded, and identifies it in the log.
struct RequestContext {
  // Shared by all operations of one message; null when the caller sent none.
  SharedBytes request_id;
  SharedBytes traceparent;  // W3C
  std::string principal;    // the caller; empty if anonymous
  MonoTime deadline;        // of this node's clock
  // The StageObserver and the RequestTracer, if the node has them, follow this request.
  bool sampled = false;
  // Becomes true when nobody can receive the reply any more. Null if the port cannot tell.
  std::shared_ptr<const bool> is_abandoned{};
};

// The context of a request that the node makes in its own name (kNodePrincipal).
RequestContext NodeRequestUntil(MonoTime deadline);

// Returns when a reply must be sent to arrive by `deadline`. A tenth of the remaining time, up to
// `most`, is reserved for transit. If the reply is late, the caller sees only a timeout.
MonoTime AnswerBy(MonoTime deadline, MonoTime now, Duration most);

// The shard that a request is addressed to. If `shard` is none, the node looks it up by key.
struct Target {
  ShardId shard;
  uint64_t version = 0;  // of the shard's descriptor; 0: not known
  // Set on a request that another node forwarded: it is not forwarded again.
  bool forwarded = false;
  // Set if this node looked the shard up for the caller. Other nodes repeat the lookup.
  bool found = false;

  bool IsNamed() const { return !shard.is_none() && !found; }
  // Whether the forwarding node retries for the caller. That node may know a better route, so the
  // request does not wait here for a leader.
  bool IsRetriedByForwarder() const { return forwarded && !IsNamed(); }
};

enum class ReadLevel : uint8_t {
  kLinearizable = 1,
  kStale = 2,  // only on explicit request: this node's state, with its lag
};

// Whether a failed write took effect, which tells the client if a retry is safe.
enum class Outcome : uint8_t { kNotApplied = 1, kApplied = 2, kUnknown = 3 };
std::string_view ToString(Outcome outcome);

// The shard's leader, as far as this node knows.
struct Route {
  ShardId shard;
  uint64_t version = 0;
  NodeId leader;                 // none when unknown
  std::string leader_address;    // the leader's advertised client address
  std::vector<NodeId> voters{};  // only in Node::ShardMap, as the metadata shard lists them
};

struct Error {
  absl::StatusCode code = absl::StatusCode::kOk;
  Reason reason = Reason::kNone;
  Outcome outcome = Outcome::kNotApplied;
  std::string message;
  Duration retry_after{0};  // 0: no hint
  std::optional<Route> route;

  bool ok() const { return code == absl::StatusCode::kOk; }
};

// The times at which a request passed each step on this node, which explain a slow request.
// Requests of one batch share a reading of the clock. The times describe the last attempt; a step
// that was never reached keeps its default.
struct Milestones {
  MonoTime begun;       // proposed or forwarded, or its read index was requested
  MonoTime synced;      // a write is on the leader's own disk
  MonoTime agreed;      // a write is committed, or a read has its index
  NodeId forwarded_to;  // this node did the later steps
  // For a transaction across shards, the steps above lock its keys in the home shard.
  MonoTime locked;
  MonoTime voted;  // the other shards have answered
  ShardId shard;   // none if this node has no replica of it
};

struct WriteRequest {
  RequestContext context;
  Target target;
  // kv::EncodeCommand of a validated command.
  SharedBytes command;
};
struct WriteReply {
  Error error;
  kv::CommandResult result;  // when error.ok()
  Milestones milestones = {};
};
using WriteDone = absl::AnyInvocable<void(WriteReply)>;

struct ReadRequest {
  RequestContext context;
  Target target;
  ReadLevel level = ReadLevel::kLinearizable;
  kv::ReadRequest read;
};
struct ReadReply {
  Error error;
  kv::ReadResult result;  // when error.ok()
  // kStale: how long ago this replica last knew itself to be up to date
  // (node/requests/freshness.h).
  Duration lag{0};
  Milestones milestones = {};
};
using ReadDone = absl::AnyInvocable<void(ReadReply)>;

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_API_REQUEST_H_
