#include "kv/metadata/operation_record.h"

#include "base/check.h"
#include "base/coding.h"
#include "base/field_codec.h"
#include "base/status_macros.h"

namespace flotilla::kv {

namespace {

constexpr RecordFormat kOperationFormat{'O', 1, "operation record"};

enum class StepKind : uint8_t { kMove = 1, kAdd = 2, kRemove = 3, kSplit = 4 };

struct StepWriter {
  FieldWriter codec;

  void operator()(const sharding::MoveReplica& move) { codec(StepKind::kMove, move.from, move.to); }
  void operator()(const sharding::AddReplica& add) { codec(StepKind::kAdd, add.to); }
  void operator()(const sharding::RemoveReplica& remove) { codec(StepKind::kRemove, remove.from); }
  void operator()(const sharding::SplitShard& split) { codec(StepKind::kSplit, split.at); }
  void operator()(const sharding::TransferLeader&) {
    FLOTILLA_CHECK_MSG(false, "hand-overs are not recorded");
  }
};

void PutStep(std::string& out, const sharding::Step& step) {
  PutVarint(out, ShardOf(step).value());
  std::visit(StepWriter{FieldWriter(out)}, step);
}

// Designated initialisers evaluate in order.
sharding::Step TakeStep(Decoder& in) {
  const ShardId shard(in.Varint());
  switch (static_cast<StepKind>(in.Fixed8())) {
    case StepKind::kMove:
      return sharding::MoveReplica{
          .shard = shard, .from = NodeId(in.Varint()), .to = NodeId(in.Varint())};
    case StepKind::kAdd:
      return sharding::AddReplica{.shard = shard, .to = NodeId(in.Varint())};
    case StepKind::kRemove:
      return sharding::RemoveReplica{.shard = shard, .from = NodeId(in.Varint())};
    case StepKind::kSplit:
      return sharding::SplitShard{.shard = shard, .at = {in.Fixed16()}};
  }
  in.Fail();
  return {};
}

void OperationFields(auto& record, auto& codec) {
  codec(record.id, record.state);
  codec.Require(!record.id.is_none() && record.state >= OperationState::kRunning &&
                record.state <= OperationState::kCancelled);
  codec.Custom(record.step, PutStep, TakeStep);
  codec(record.child, record.cause, record.shard_version, record.configuration, record.voters,
        record.begun, record.ended, record.reason);
}

}  // namespace

std::string_view ToString(OperationState state) {
  switch (state) {
    case OperationState::kRunning:
      return "running";
    case OperationState::kCancelling:
      return "cancelling";
    case OperationState::kSucceeded:
      return "succeeded";
    case OperationState::kFailed:
      return "failed";
    case OperationState::kCancelled:
      return "cancelled";
  }
  FLOTILLA_CHECK_MSG(false, "no such state");
}

std::string EncodeOperationRecord(const OperationRecord& record) {
  return kOperationFormat.Write(1, [&](FieldWriter& codec) { OperationFields(record, codec); });
}

absl::StatusOr<OperationRecord> DecodeOperationRecord(std::string_view bytes) {
  OperationRecord record;
  FLOTILLA_RETURN_IF_ERROR(
      kOperationFormat.Read(bytes, [&](FieldReader& codec) { OperationFields(record, codec); }));
  return record;
}

}  // namespace flotilla::kv
