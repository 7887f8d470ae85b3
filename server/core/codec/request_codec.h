// Converts the public API's messages to the node's requests, and does all validation that needs no
// state. Values are moved out of the messages.
#ifndef FLOTILLA_SERVER_CORE_CODEC_REQUEST_CODEC_H_
#define FLOTILLA_SERVER_CORE_CODEC_REQUEST_CODEC_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "base/clock.h"
#include "base/limit.h"
#include "kv/commands/limits.h"
#include "server/core/codec/client_operation.h"
#include "server/core/codec/shared_limits.h"

namespace flotilla::v1 {
class PipelineOperation;
class PipelineRequest;
class RequestHeader;
}  // namespace flotilla::v1

namespace flotilla::server {

struct RequestOptions {
  SharedLimits limits;
  // Applies to a request that names no timeout.
  Duration default_timeout = std::chrono::seconds(10);
  // Caps the timeout that a request names.
  Duration max_timeout = std::chrono::minutes(1);

  // Deliberate faults (server/config/breakage.h): treat every read as a stale read, and ignore the
  // session of every write.
  bool stale_reads = false;
  bool no_sessions = false;
};

// The most time reserved for an answer to reach the caller. The caller's library gives up at the
// deadline, so a later answer could not report the call's outcome (node::AnswerBy).
FLOTILLA_LIMIT(Duration, kWayToCaller, 100ms, 10ms);

// Ties session tokens and lease ids to a caller.
class SessionSeal {
 public:
  virtual ~SessionSeal() = default;
  // Returns the shard's token as a view into the caller's. kFailedPrecondition: it is another's.
  // kUnavailable: the node cannot tell now.
  virtual absl::StatusOr<std::string_view> Unseal(const std::string& sealed) = 0;
};

// What is known of a call besides its message.
struct CallInfo {
  MonoTime now;
  // When an answer must leave at the latest, whatever the message says.
  MonoTime deadline = MonoTime::max();
  std::string principal;
  // These apply if the message's header leaves them empty.
  std::string request_id;
  std::string traceparent;
  SessionSeal* seal = nullptr;   // null: tokens are taken as they are
  uint32_t cluster_version = 1;  // only the operation redis_write depends on it
};

// Thread-safe.
class RequestCodec {
 public:
  // Limits a request id or traceparent, which the server keeps, and may log, for the request's
  // lifetime.
  static constexpr size_t kMaxTraceBytes = 128;

  explicit RequestCodec(RequestOptions options) : options_(std::move(options)) {}

  const kv::Limits& limits() const { return *options_.limits; }

  // One operation per operation of the message, in order. Empties the message.
  std::vector<ClientOperation> Decode(v1::PipelineRequest& request, const CallInfo& call) const;
  // A unary call, wrapped as an operation. Empties the message.
  ClientOperation Decode(v1::PipelineOperation& operation, const CallInfo& call) const;

 private:
  // What all operations of a message share.
  struct Shared;
  ClientOperation Decode(v1::PipelineOperation& operation, const Shared& shared) const;
  absl::StatusOr<NodeRequest> ToRequest(v1::PipelineOperation& operation, const Shared& shared,
                                        ClientOperation& out) const;

  const RequestOptions options_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_CODEC_REQUEST_CODEC_H_
