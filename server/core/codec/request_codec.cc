#include "server/core/codec/request_codec.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/decimal.h"
#include "base/status_macros.h"
#include "flotilla/v1/kv.pb.h"
#include "kv/command.h"
#include "kv/read.h"
#include "server/core/codec/cross_slot_txn.h"
#include "server/core/codec/operation_codec.h"
#include "server/core/codec/session_codec.h"

namespace flotilla::server {
namespace {

// The header that applies to one operation: its own fields override those of the enclosing message.
class EffectiveHeader {
 public:
  EffectiveHeader(const v1::RequestHeader& own, const v1::RequestHeader& shared, SessionSeal* seal)
      : own_(own), shared_(shared), seal_(seal) {}

  const std::string& keyspace() const { return Pick(own_.keyspace(), shared_.keyspace()); }
  uint64_t shard_id() const { return Pick(own_.shard_id(), shared_.shard_id()); }
  uint64_t shard_version() const { return Pick(own_.shard_version(), shared_.shard_version()); }
  const std::string& session_token() const {
    return Pick(own_.session_token(), shared_.session_token());
  }
  absl::StatusOr<std::string_view> unsealed_token() const {
    if (seal_ == nullptr) return std::string_view(session_token());
    return seal_->Unseal(session_token());
  }
  uint64_t sequence() const { return Pick(own_.sequence(), shared_.sequence()); }
  uint64_t acknowledged_below() const {
    return Pick(own_.acknowledged_below(), shared_.acknowledged_below());
  }
  uint32_t timeout_ms() const { return Pick(own_.timeout_ms(), shared_.timeout_ms()); }
  bool first_try() const { return own_.has_first_try() ? own_.first_try() : shared_.first_try(); }

 private:
  static const std::string& Pick(const std::string& own, const std::string& shared) {
    return own.empty() ? shared : own;
  }
  static uint64_t Pick(uint64_t own, uint64_t shared) { return own == 0 ? shared : own; }

  const v1::RequestHeader& own_;
  const v1::RequestHeader& shared_;
  SessionSeal* const seal_;
};

// The identifiers of a request in logs and traces.
struct Trace {
  SharedBytes request_id;
  SharedBytes traceparent;
};

absl::Status CheckTrace(std::string_view name, const std::string& text) {
  if (text.size() <= RequestCodec::kMaxTraceBytes) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      AbslView(name), " has at most ", RequestCodec::kMaxTraceBytes, " bytes, not ", text.size()));
}

// Uses the given identifiers, and falls back to those of `outer` for empty ones.
absl::StatusOr<Trace> TraceOf(const std::string& request_id, const std::string& traceparent,
                              absl::StatusOr<Trace> outer) {
  FLOTILLA_RETURN_IF_ERROR(CheckTrace("request_id", request_id));
  FLOTILLA_RETURN_IF_ERROR(CheckTrace("traceparent", traceparent));
  if (outer.ok() && !request_id.empty()) outer->request_id = MakeBytes(request_id);
  if (outer.ok() && !traceparent.empty()) outer->traceparent = MakeBytes(traceparent);
  return outer;
}

// W3C Trace Context, level 1: version-trace-parent-flags, in hexadecimal; bit 0 of the flags.
bool IsSampled(std::string_view traceparent) {
  constexpr size_t kLength = 55;
  constexpr std::string_view kOddDigits = "13579bdf";
  return traceparent.size() >= kLength &&
         kOddDigits.find(traceparent[kLength - 1]) != std::string_view::npos;
}

Duration LockWaitOf(const DecodedOperation& decoded) {
  const auto* const command = std::get_if<kv::Command>(&decoded.body);
  const auto* const lock =
      command == nullptr ? nullptr : std::get_if<kv::Lock>(&command->operation);
  return std::chrono::milliseconds(lock == nullptr ? 0 : lock->wait_ms);
}

node::RequestContext ContextOf(const EffectiveHeader& header, Trace trace, const CallInfo& call,
                               const RequestOptions& options, Duration wait) {
  const Duration asked = header.timeout_ms() == 0 ? options.default_timeout + wait
                                                  : std::chrono::milliseconds(header.timeout_ms());
  node::RequestContext context;
  const MonoTime patience = call.now + std::min(asked, options.max_timeout);
  context.deadline = std::min(call.deadline, node::AnswerBy(patience, call.now, kWayToCaller));
  context.principal = call.principal;
  context.sampled = IsSampled(View(trace.traceparent));
  context.request_id = std::move(trace.request_id);
  context.traceparent = std::move(trace.traceparent);
  return context;
}

node::Target TargetOf(const EffectiveHeader& header) {
  node::Target target;
  target.shard = ShardId(header.shard_id());
  target.version = header.shard_version();
  return target;
}

absl::StatusOr<kv::WriteIdentity> IdentityOf(const EffectiveHeader& header, uint64_t sequence,
                                             kv::Role role, ClusterId& cluster) {
  kv::WriteIdentity identity;
  const bool opens = role == kv::Role::kOpenSession;
  const bool about_session = role == kv::Role::kOnSession;
  if (header.session_token().empty() || opens) {
    if (about_session) return absl::InvalidArgumentError("a session token is needed");
    if (sequence != 0 && !opens) {
      return absl::InvalidArgumentError("a sequence number without a session token");
    }
    return identity;
  }
  // All operations of a message may share the token, and each has it hashed.
  constexpr size_t kMaxTokenBytes = 256;
  if (header.session_token().size() > kMaxTokenBytes) {
    return absl::InvalidArgumentError("the session token is longer than any that a node issues");
  }
  FLOTILLA_ASSIGN_OR_RETURN(const std::string_view token, header.unsealed_token());
  FLOTILLA_ASSIGN_OR_RETURN(identity.session, DecodeClientToken(token, cluster));
  if (sequence == 0 && !about_session) {
    return absl::InvalidArgumentError("a session token without a sequence number, from 1");
  }
  identity.sequence = sequence;
  identity.acknowledged_below = header.acknowledged_below();
  return identity;
}

node::Error Refusal(const absl::Status& status) {
  node::Error error;
  error.code = status.code();
  error.reason = node::Reason::kInvalidRequest;
  if (absl::IsFailedPrecondition(status)) error.reason = node::Reason::kSessionUnknown;
  if (absl::IsNotFound(status)) error.reason = node::Reason::kLeaseNotFound;
  if (absl::IsUnavailable(status)) {
    error.reason = node::Reason::kNotReady;
    error.retry_after = std::chrono::milliseconds(20);
  }
  error.message = std::string(StdView(status.message()));
  return error;
}

absl::StatusOr<NodeRequest> ToWrite(DecodedOperation& decoded, const EffectiveHeader& header,
                                    uint64_t sequence, node::RequestContext context,
                                    const RequestOptions& options, ClientOperation& out) {
  kv::Command& command = std::get<kv::Command>(decoded.body);
  const kv::Role role = kv::RoleOf(command.operation);
  if (!kv::IsOutsideSessions(command.operation)) {
    FLOTILLA_ASSIGN_OR_RETURN(command.identity,
                              IdentityOf(header, sequence != 0 ? sequence : header.sequence(), role,
                                         out.session_cluster));
  }
  if (options.no_sessions && role != kv::Role::kOnSession) command.identity = {};
  if (auto* range = std::get_if<kv::DeleteRange>(&command.operation)) {
    range->shard_version = header.shard_version();
  }
  FLOTILLA_RETURN_IF_ERROR(
      ValidateOrWiden(command, std::move(decoded.ranges), *options.limits, out.why_cross_slot));
  node::WriteRequest request;
  request.context = std::move(context);
  request.target = TargetOf(header);
  request.command = MakeBytes(kv::EncodeCommand(command));
  return NodeRequest(std::move(request));
}

absl::StatusOr<NodeRequest> ToRead(DecodedRead decoded, const EffectiveHeader& header,
                                   node::RequestContext context, const RequestOptions& options) {
  if (auto* page = std::get_if<kv::ScanPage>(&decoded.read.operation)) {
    page->shard_version = header.shard_version();
  }
  FLOTILLA_RETURN_IF_ERROR(kv::Validate(decoded.read, *options.limits));
  node::ReadRequest request;
  request.context = std::move(context);
  request.target = TargetOf(header);
  request.level = options.stale_reads ? node::ReadLevel::kStale : decoded.level;
  request.read = std::move(decoded.read);
  return NodeRequest(std::move(request));
}

absl::StatusOr<uint32_t> DatabaseNamed(const std::string& keyspace) {
  if (keyspace.empty() || keyspace == "default") return 0;
  const int64_t number = ParseDecimal(keyspace).value_or(-1);
  if (number >= 0 && number < kv::kDatabaseCount) return static_cast<uint32_t>(number);
  constexpr size_t kShown = 64;
  return absl::InvalidArgumentError(
      absl::StrCat("there is no keyspace \"", keyspace.substr(0, kShown),
                   "\", only the default (empty) and the databases 1 to 15"));
}

absl::StatusOr<NodeRequest> ToNode(DecodedOperation decoded, const EffectiveHeader& header,
                                   uint64_t sequence, node::RequestContext context,
                                   const RequestOptions& options, ClientOperation& out) {
  FLOTILLA_ASSIGN_OR_RETURN(const uint32_t database, DatabaseNamed(header.keyspace()));
  if (auto* const command = std::get_if<kv::Command>(&decoded.body)) {
    command->keyspace = database;
    return ToWrite(decoded, header, sequence, std::move(context), options, out);
  }
  std::get<DecodedRead>(decoded.body).read.keyspace = database;
  return ToRead(std::get<DecodedRead>(std::move(decoded.body)), header, std::move(context),
                options);
}

}  // namespace

struct RequestCodec::Shared {
  Shared(const v1::RequestHeader& message, const CallInfo& info)
      : header(message),
        call(info),
        trace(TraceOf(message.request_id(), message.traceparent(),
                      TraceOf(info.request_id, info.traceparent, Trace()))) {}

  const v1::RequestHeader& header;
  const CallInfo& call;
  const absl::StatusOr<Trace> trace;
};

absl::StatusOr<NodeRequest> RequestCodec::ToRequest(v1::PipelineOperation& operation,
                                                    const Shared& shared,
                                                    ClientOperation& out) const {
  DecodedOperation decoded = DecodeOperation(operation, limits(), shared.call.seal);
  out.lease_cluster = decoded.lease_cluster;
  out.snapshot = std::move(decoded.snapshot);
  AnswerContext* const answer = &out.answer;
  answer->kind = decoded.kind;
  answer->range_fingerprint = decoded.range_fingerprint;
  const v1::RequestHeader& own = *decoded.header;
  const EffectiveHeader header(own, shared.header, shared.call.seal);
  // OpenSession itself runs outside any session.
  const bool in_session =
      !header.session_token().empty() && answer->kind != kKindOf<kv::OpenSession>;
  answer->maybe_tried = in_session && !header.first_try();
  if (const auto* refusal = std::get_if<absl::Status>(&decoded.body)) return *refusal;
  if (auto* const command = std::get_if<kv::Command>(&decoded.body)) {
    if (auto* const call = std::get_if<kv::redis::Call>(&command->operation))
      call->RequireAllReplies(shared.call.cluster_version);
  }
  FLOTILLA_ASSIGN_OR_RETURN(Trace trace,
                            TraceOf(own.request_id(), own.traceparent(), shared.trace));
  node::RequestContext context =
      ContextOf(header, std::move(trace), shared.call, options_, LockWaitOf(decoded));
  return ToNode(std::move(decoded), header, operation.sequence(), std::move(context), options_,
                out);
}

ClientOperation RequestCodec::Decode(v1::PipelineOperation& operation, const Shared& shared) const {
  ClientOperation decoded;
  decoded.answer.id = operation.id();
  decoded.answer.received = shared.call.now;
  absl::StatusOr<NodeRequest> request = ToRequest(operation, shared, decoded);
  if (request.ok()) {
    decoded.request = *std::move(request);
  } else {
    decoded.request = Refusal(request.status());
  }
  return decoded;
}

ClientOperation RequestCodec::Decode(v1::PipelineOperation& operation, const CallInfo& call) const {
  return Decode(operation, Shared(v1::RequestHeader::default_instance(), call));
}

std::vector<ClientOperation> RequestCodec::Decode(v1::PipelineRequest& request,
                                                  const CallInfo& call) const {
  const Shared shared(request.header(), call);
  std::vector<ClientOperation> decoded;
  decoded.reserve(request.operations_size());
  for (v1::PipelineOperation& operation : *request.mutable_operations()) {
    decoded.push_back(Decode(operation, shared));
  }
  return decoded;
}

}  // namespace flotilla::server
