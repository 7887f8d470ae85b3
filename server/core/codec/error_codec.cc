#include "server/core/codec/error_codec.h"

#include <string>

#include "absl/strings/escaping.h"
#include "base/utf8.h"
#include "flotilla/v1/error.pb.h"
#include "node/api/errors.h"

namespace flotilla::server {
namespace {

v1::Reason ReasonOf(const node::Error& error) {
  if (error.reason == node::Reason::kInvalidRequest &&
      error.code == absl::StatusCode::kUnimplemented) {
    return v1::REASON_UNSUPPORTED;
  }
  return static_cast<v1::Reason>(node::FactsOf(error.reason).public_number);
}

v1::Outcome OutcomeOf(node::Outcome outcome) {
  switch (outcome) {
    case node::Outcome::kNotApplied:
      return v1::OUTCOME_NOT_APPLIED;
    case node::Outcome::kApplied:
      return v1::OUTCOME_APPLIED;
    case node::Outcome::kUnknown:
      return v1::OUTCOME_UNKNOWN;
  }
  return v1::OUTCOME_UNKNOWN;
}

void EncodeRoute(const node::Route& route, v1::Route* out) {
  out->set_shard_id(route.shard.value());
  out->set_shard_version(route.version);
  out->set_leader_node_id(route.leader.value());
  out->set_leader_address(route.leader_address);
}

// Whether the outcome of one try of a write in a session holds for all its tries.
bool HoldsForEveryTry(OperationKind kind, v1::Reason reason) {
  // An earlier try of a range may have gone to another shard, or to the only shard at that time.
  const bool is_range = kind == kKindOf<kv::DeleteRange>;
  switch (reason) {
    // The session records these results, so a late try gets the same answer.
    case v1::REASON_NOT_A_NUMBER:
    case v1::REASON_NUMBER_OVERFLOW:
    case v1::REASON_VALUE_TOO_LARGE:
      return true;
    // The request itself is invalid, so every node refuses it.
    case v1::REASON_INVALID_REQUEST:
    // The parent had given the key away before it opened the session.
    case v1::REASON_SESSION_OF_PARENT:
      return !is_range;
    default:
      return false;
  }
}

struct Failure {
  absl::StatusCode code;
  v1::Reason reason;
  v1::Outcome outcome;
  const char* message;
};

// The messages below state these limits.
static_assert(kv::kMaxRowsCounted == 10'000);
static_assert(kv::kMaxLeasesPerShard == 100'000 && kv::kMaxLeasedKeyBytesPerShard == 64 << 20);
static_assert(kv::kMaxKeysPerLease == 256);

Failure FailureOf(kv::ResultCode code) {
  using Code = absl::StatusCode;
  switch (code) {
    case kv::ResultCode::kNotANumber:
      return {Code::kFailedPrecondition, v1::REASON_NOT_A_NUMBER, v1::OUTCOME_NOT_APPLIED,
              "the value is not a decimal signed 64-bit integer"};
    case kv::ResultCode::kOverflow:
      return {Code::kOutOfRange, v1::REASON_NUMBER_OVERFLOW, v1::OUTCOME_NOT_APPLIED,
              "the result does not fit a signed 64-bit integer"};
    case kv::ResultCode::kTooLarge:
      return {Code::kFailedPrecondition, v1::REASON_VALUE_TOO_LARGE, v1::OUTCOME_NOT_APPLIED,
              "the value would exceed max-value-size, or the transaction reads or rewrites too "
              "many bytes, or counts more than 10,000 rows in one shard; docs/limitations.md "
              "lists the limits"};
    case kv::ResultCode::kWrongType:
      return {Code::kInvalidArgument, v1::REASON_INVALID_REQUEST, v1::OUTCOME_NOT_APPLIED,
              "the key holds a Redis hash or another collection"};
    case kv::ResultCode::kSessionUnknown:
    case kv::ResultCode::kSessionOfOtherShard:
      return {Code::kFailedPrecondition, v1::REASON_SESSION_UNKNOWN, v1::OUTCOME_NOT_APPLIED,
              "the session expired, was closed, or never existed; open another"};
    case kv::ResultCode::kSequenceForgotten:
      return {Code::kFailedPrecondition, v1::REASON_SEQUENCE_FORGOTTEN, v1::OUTCOME_NOT_APPLIED,
              "the sequence number was acknowledged, so its answer is gone"};
    case kv::ResultCode::kSequenceReused:
      return {Code::kInvalidArgument, v1::REASON_INVALID_REQUEST, v1::OUTCOME_NOT_APPLIED,
              "the session has used this sequence number for a different write; give each write "
              "its own number, and do not share a session between processes, such as after fork"};
    case kv::ResultCode::kWindowFull:
      return {Code::kResourceExhausted, v1::REASON_SESSION_WINDOW_FULL, v1::OUTCOME_NOT_APPLIED,
              "too many unacknowledged answers in the session; raise acknowledged_below"};
    case kv::ResultCode::kWrongShard:
      return {Code::kFailedPrecondition, v1::REASON_WRONG_SHARD, v1::OUTCOME_NOT_APPLIED,
              "the key belongs to another shard; refresh the shard map"};
    case kv::ResultCode::kInvalid:
      return {Code::kInvalidArgument, v1::REASON_INVALID_REQUEST, v1::OUTCOME_NOT_APPLIED,
              "the shard refused the command as invalid; its limits are the max-key-size, "
              "max-value-size and max-command-size of the cluster (flotilla cluster settings)"};
    case kv::ResultCode::kEntryFull:
      return {Code::kResourceExhausted, v1::REASON_OVERLOADED, v1::OUTCOME_NOT_APPLIED,
              "too many large values are read or written at once; try again"};
    case kv::ResultCode::kSessionOfParent:
      return {Code::kFailedPrecondition, v1::REASON_SESSION_OF_PARENT, v1::OUTCOME_NOT_APPLIED,
              "the session was opened with a parent of this shard, after the split"};
    case kv::ResultCode::kShardChanging:
      return {Code::kResourceExhausted, v1::REASON_OVERLOADED, v1::OUTCOME_NOT_APPLIED,
              "the shard's members are changing; try again"};
    case kv::ResultCode::kLeaseNotFound:
      return {Code::kNotFound, v1::REASON_LEASE_NOT_FOUND, v1::OUTCOME_NOT_APPLIED,
              "the lease has run out or was revoked"};
    case kv::ResultCode::kTooManyLeases:
      return {Code::kResourceExhausted, v1::REASON_QUOTA_EXCEEDED, v1::OUTCOME_NOT_APPLIED,
              "this user has used up its share of the shard's 100,000 leases, or of the 64 MiB for "
              "the names of their keys; flotilla lease list shows who holds them"};
    case kv::ResultCode::kTooManyLeasedKeys:
      return {Code::kResourceExhausted, v1::REASON_QUOTA_EXCEEDED, v1::OUTCOME_NOT_APPLIED,
              "the lease has reached its limit of 256 keys"};
    case kv::ResultCode::kTooManyLocks:
      return {Code::kResourceExhausted, v1::REASON_OVERLOADED, v1::OUTCOME_NOT_APPLIED,
              "the shard has too many open transactions; try again"};
    case kv::ResultCode::kOk:
    case kv::ResultCode::kNotFound:
    case kv::ResultCode::kCompareFailed:
    case kv::ResultCode::kLocked:
    case kv::ResultCode::kPrepared:
      break;
  }
  return {Code::kInternal, v1::REASON_INTERNAL, v1::OUTCOME_UNKNOWN,
          "the shard gave an answer that does not fit the request"};
}

}  // namespace

void EncodeError(const node::Error& error, Effect effect, v1::Error* out) {
  out->set_code(static_cast<int>(error.code));
  out->set_reason(ReasonOf(error));
  if (effect == Effect::kWrite) out->set_outcome(OutcomeOf(error.outcome));
  // A message may quote a part of the request, and clients cannot parse a string that is not UTF-8.
  out->set_message(IsUtf8(error.message) ? error.message : absl::CHexEscape(error.message));
  out->set_session_full(node::IsSessionFull(error));
  const auto wait = std::chrono::ceil<std::chrono::milliseconds>(error.retry_after);
  out->set_retry_after_ms(static_cast<uint32_t>(wait.count()));
  if (error.route.has_value()) EncodeRoute(*error.route, out->mutable_route());
}

void EncodeFailure(const kv::CommandResult& result, v1::Error* out) {
  const Failure failure = FailureOf(result.code);
  out->set_code(static_cast<int>(failure.code));
  out->set_reason(failure.reason);
  out->set_outcome(failure.outcome);
  out->set_message(failure.message);
  if (result.failed_operation.has_value()) out->set_failed_operation(*result.failed_operation);
}

void CoverEarlierTries(OperationKind kind, v1::Error* error) {
  if (error->outcome() == v1::OUTCOME_NOT_APPLIED && !HoldsForEveryTry(kind, error->reason())) {
    error->set_outcome(v1::OUTCOME_UNKNOWN);
  }
  // A caller may run its transaction anew after a conflict, so that reason promises NOT_APPLIED.
  if (error->reason() == v1::REASON_TXN_CONFLICT) {
    error->set_code(static_cast<int>(absl::StatusCode::kResourceExhausted));
    error->set_reason(v1::REASON_OVERLOADED);
    error->set_message(
        "this try has met the locks of other transactions, and an earlier try may still be "
        "applied; send the request again with the same sequence number");
  }
}

}  // namespace flotilla::server
