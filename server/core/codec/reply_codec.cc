#include "server/core/codec/reply_codec.h"

#include <optional>
#include <variant>

#include "flotilla/v1/kv.pb.h"
#include "server/core/codec/error_codec.h"
#include "server/core/codec/operation_codec.h"

namespace flotilla::server {
namespace {

void EncodeRead(const AnswerContext& answer, node::ReadReply& reply, v1::PipelineResult* out) {
  if (!reply.error.ok()) {
    EncodeError(reply.error, Effect::kRead, out->mutable_error());
  } else if (!EncodeResponse(answer, reply, out)) {
    EncodeFailure(kv::CommandResult(), out->mutable_error());
  }
}

void EncodeWrite(const AnswerContext& answer, node::WriteReply& reply, v1::PipelineResult* out) {
  if (!reply.error.ok()) {
    EncodeError(reply.error, Effect::kWrite, out->mutable_error());
  } else if (!EncodeResponse(answer, reply.result, out)) {
    EncodeFailure(reply.result, out->mutable_error());
  }
}

size_t ByteSizeOf(const kv::CommandResult& result) {
  size_t bytes = result.next_key.size() + (result.value.has_value() ? result.value->size() : 0);
  for (const kv::CommandResult& nested : result.nested) bytes += 16 + ByteSizeOf(nested);
  for (const kv::Row& row : result.rows) bytes += 24 + row.key.size() + row.value.size();
  return bytes;
}

size_t ByteSizeOf(const kv::ReadResult& result) {
  size_t bytes = 0;
  for (const std::optional<kv::Row>& row : result.rows) {
    bytes += 24 + (row.has_value() ? row->key.size() + row->value.size() : 0);
  }
  return bytes;
}

}  // namespace

void EncodeAnswer(ClientAnswer answer, v1::PipelineResult* out) {
  out->set_id(answer.context.id);
  if (auto* write = std::get_if<node::WriteReply>(&answer.reply)) {
    EncodeWrite(answer.context, *write, out);
  } else if (auto* read = std::get_if<node::ReadReply>(&answer.reply)) {
    EncodeRead(answer.context, *read, out);
  } else {
    EncodeError(std::get<node::Error>(answer.reply),
                IsRead(answer.context.kind) ? Effect::kRead : Effect::kWrite, out->mutable_error());
  }
  if (answer.context.maybe_tried && out->has_error()) {
    CoverEarlierTries(answer.context.kind, out->mutable_error());
  }
}

size_t EstimateBytes(const ClientAnswer& answer) {
  constexpr size_t kFrame = 32;
  if (const auto* write = std::get_if<node::WriteReply>(&answer.reply)) {
    return kFrame + write->error.message.size() + ByteSizeOf(write->result);
  }
  if (const auto* read = std::get_if<node::ReadReply>(&answer.reply)) {
    return kFrame + read->error.message.size() + ByteSizeOf(read->result);
  }
  return kFrame + std::get<node::Error>(answer.reply).message.size();
}

}  // namespace flotilla::server
