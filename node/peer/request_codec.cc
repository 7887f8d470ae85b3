#include "node/peer/request_codec.h"

#include <algorithm>
#include <utility>

#include "base/field_codec.h"

namespace flotilla::node {

namespace {

void EncodeContext(const RequestContext& context, MonoTime now, std::string& out) {
  PutString(out, View(context.request_id));
  PutString(out, View(context.traceparent));
  PutString(out, context.principal);
  PutVarint(out, static_cast<uint64_t>(std::max(context.deadline - now, Duration(0)).count()));
  PutFixed8(out, context.sampled ? 1 : 0);
}

SharedBytes DecodeShared(Decoder& in) {
  const std::string_view bytes = in.String();
  return bytes.empty() ? nullptr : MakeBytes(std::string(bytes));
}

RequestContext DecodeContext(Decoder& in, MonoTime now) {
  RequestContext context;
  context.request_id = DecodeShared(in);
  context.traceparent = DecodeShared(in);
  context.principal = in.String();
  // A day bounds the addition: nobody waits longer, and a damaged number must not overflow.
  const auto left = std::min<uint64_t>(in.Varint(), Duration(std::chrono::hours(24)).count());
  context.deadline = now + Duration(left);
  context.sampled = in.Fixed8() != 0;
  return context;
}

// Omits a shard that this node looked up itself: the receiver may have a newer route.
void EncodeTarget(const Target& target, std::string& out) {
  PutVarint(out, target.found ? 0 : target.shard.value());
  PutVarint(out, target.version);
}

// A request from a peer was forwarded already, so this node either serves or refuses it.
Target DecodeTarget(Decoder& in) {
  Target target;
  target.shard = ShardId(in.Varint());
  target.version = in.Varint();
  target.forwarded = true;
  return target;
}

void FailureFields(auto& error, auto codec) {
  codec(error.reason, error.outcome, error.message, error.retry_after);
  uint8_t has_route = error.route.has_value() ? 1 : 0;
  codec(has_route);
  if (has_route == 0) return;
  codec.Implied(error.route, true);
  codec(error.route->shard, error.route->version, error.route->leader, error.route->leader_address);
}

void EncodeError(const Error& error, std::string& out) {
  PutFixed8(out, static_cast<uint8_t>(error.code));
  if (!error.ok()) FailureFields(error, FieldWriter(out));
}

Error DecodeError(Decoder& in) {
  Error error;
  error.code = static_cast<absl::StatusCode>(in.Fixed8());
  if (!error.ok()) FailureFields(error, FieldReader(in));
  return error;
}

// A nested value with a codec of its own.
template <typename T, typename Decode>
T DecodeNested(Decoder& in, Decode decode) {
  absl::StatusOr<T> value = decode(in.String());
  if (value.ok()) return *std::move(value);
  in.Fail();
  return T{};
}

}  // namespace

void EncodeWriteRequest(const WriteRequest& request, MonoTime now, std::string& out) {
  EncodeContext(request.context, now, out);
  EncodeTarget(request.target, out);
  PutString(out, View(request.command));
}

WriteRequest DecodeWriteRequest(Decoder& in, MonoTime now) {
  WriteRequest request;
  request.context = DecodeContext(in, now);
  request.target = DecodeTarget(in);
  request.command = MakeBytes(std::string(in.String()));
  return request;
}

void EncodeReadRequest(const ReadRequest& request, MonoTime now, std::string& out) {
  EncodeContext(request.context, now, out);
  EncodeTarget(request.target, out);
  PutFixed8(out, static_cast<uint8_t>(request.level));
  PutString(out, kv::EncodeReadRequest(request.read));
}

ReadRequest DecodeReadRequest(Decoder& in, MonoTime now) {
  ReadRequest request;
  request.context = DecodeContext(in, now);
  request.target = DecodeTarget(in);
  const uint8_t level = in.Fixed8();
  if (level != static_cast<uint8_t>(ReadLevel::kLinearizable) &&
      level != static_cast<uint8_t>(ReadLevel::kStale)) {
    in.Fail();
  }
  request.level = static_cast<ReadLevel>(level);
  request.read = DecodeNested<kv::ReadRequest>(in, kv::DecodeReadRequest);
  return request;
}

void EncodeWriteReply(const WriteReply& reply, std::string& out) {
  EncodeError(reply.error, out);
  if (reply.error.ok()) PutString(out, kv::EncodeResult(reply.result));
}

WriteReply DecodeWriteReply(Decoder& in) {
  WriteReply reply;
  reply.error = DecodeError(in);
  if (reply.error.ok()) reply.result = DecodeNested<kv::CommandResult>(in, kv::DecodeResult);
  return reply;
}

void EncodeReadReply(const ReadReply& reply, std::string& out) {
  EncodeError(reply.error, out);
  PutSignedVarint(out, reply.lag.count());
  if (reply.error.ok()) PutString(out, kv::EncodeReadResult(reply.result));
}

ReadReply DecodeReadReply(Decoder& in) {
  ReadReply reply;
  reply.error = DecodeError(in);
  reply.lag = Duration(in.SignedVarint());
  if (reply.error.ok()) reply.result = DecodeNested<kv::ReadResult>(in, kv::DecodeReadResult);
  return reply;
}

}  // namespace flotilla::node
