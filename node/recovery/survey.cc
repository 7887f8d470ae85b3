#include "node/recovery/survey.h"

#include <utility>

#include "base/coding.h"
#include "base/crc32c.h"
#include "base/status_macros.h"
#include "kv/commands/field_codec.h"
#include "raft/message_codec.h"
#include "sharding/shard_map_codec.h"

namespace flotilla::node {

namespace {

constexpr uint8_t kKind = 'Y';
constexpr uint8_t kVersion = 1;
constexpr size_t kChecksumBytes = 4;

template <typename List, typename Put>
void PutList(std::string& out, const List& list, Put put) {
  PutVarint(out, list.size());
  for (const auto& item : list) put(item);
}

template <typename Take>
void TakeList(Decoder& in, Take take) {
  for (uint64_t left = in.Varint(); left > 0 && in.ok(); --left) take();
}

void PutState(std::string& out, const ReachableState& state) {
  PutVarint(out, state.descriptor.shard.value());
  kv::PutArc(out, state.descriptor.arc);
  PutVarint(out, state.descriptor.version);
  PutVarint(out, state.last.value());
  PutVarint(out, state.committed.value());
  PutSignedVarint(out, state.committed_time.time_since_epoch().count());
  PutVarint(out, state.commands_beyond);
}

ReachableState TakeState(Decoder& in) {
  ReachableState state;
  state.descriptor.shard = ShardId(in.Varint());
  state.descriptor.arc = kv::TakeArc(in);
  state.descriptor.version = in.Varint();
  state.last = LogIndex(in.Varint());
  state.committed = LogIndex(in.Varint());
  state.committed_time = WallTime(Duration(in.SignedVarint()));
  state.commands_beyond = in.Varint();
  return state;
}

void PutReplica(std::string& out, const ReplicaSurvey& replica) {
  PutVarint(out, replica.replica.value());
  PutString(out, replica.damage);
  PutVarint(out, replica.term.value());
  PutVarint(out, replica.last_term.value());
  PutVarint(out, replica.last.value());
  const bool has_members = !replica.configuration.voters.empty();
  PutString(out, has_members ? raft::EncodeConfiguration(replica.configuration) : "");
  PutFixed8(out, replica.configuration_is_committed ? 1 : 0);
  PutFixed8(out, replica.may_campaign ? 1 : 0);
  PutList(out, replica.states, [&](const ReachableState& state) { PutState(out, state); });
  PutList(out, replica.owed_children, [&](ShardId child) { PutVarint(out, child.value()); });
}

ReplicaSurvey TakeReplica(Decoder& in) {
  ReplicaSurvey replica;
  replica.replica = ReplicaId(in.Varint());
  replica.damage = std::string(in.String());
  replica.term = Term(in.Varint());
  replica.last_term = Term(in.Varint());
  replica.last = LogIndex(in.Varint());
  if (const std::string_view bytes = in.String(); !bytes.empty()) {
    absl::StatusOr<raft::Configuration> configuration = raft::DecodeConfiguration(bytes);
    if (configuration.ok()) {
      replica.configuration = *std::move(configuration);
    } else {
      in.Fail();
    }
  }
  replica.configuration_is_committed = in.Bool();
  replica.may_campaign = in.Bool();
  TakeList(in, [&] { replica.states.push_back(TakeState(in)); });
  TakeList(in, [&] { replica.owed_children.emplace_back(in.Varint()); });
  const bool needs_members = replica.may_campaign || !replica.states.empty();
  if (needs_members && replica.configuration.voters.empty()) in.Fail();
  return replica;
}

void PutNode(std::string& out, const NodeSurvey& survey) {
  PutVarint(out, survey.node.value());
  PutFixed64(out, survey.incarnation.value());
  PutFixed64(out, survey.cluster.value());
  PutVarint(out, survey.founding_shards);
  PutList(out, survey.replicas, [&](const auto& replica) {
    PutVarint(out, replica.first.value());
    PutReplica(out, replica.second);
  });
  PutList(out, survey.lowest_allowed, [&](const auto& tombstone) {
    PutVarint(out, tombstone.first.value());
    PutVarint(out, tombstone.second.value());
  });
  PutList(out, survey.mentioned, [&](const auto& claim) { sharding::PutShardClaim(out, claim); });
}

NodeSurvey TakeNode(Decoder& in) {
  NodeSurvey survey;
  survey.node = NodeId(in.Varint());
  survey.incarnation = Incarnation(in.Fixed64());
  survey.cluster = ClusterId(in.Fixed64());
  const uint64_t shards = in.Varint();
  if (shards == 0 || shards > sharding::kSlotCount) in.Fail();
  survey.founding_shards = static_cast<uint32_t>(shards);
  TakeList(in, [&] {
    const ShardId shard(in.Varint());
    survey.replicas[shard] = TakeReplica(in);
  });
  TakeList(in, [&] {
    const ShardId shard(in.Varint());
    survey.lowest_allowed[shard] = ReplicaId(in.Varint());
  });
  TakeList(in, [&] { survey.mentioned.push_back(sharding::TakeShardClaim(in)); });
  return survey;
}

}  // namespace

std::string EncodeSurveys(std::span<const NodeSurvey> surveys) {
  std::string out;
  PutFormatHeader(out, kKind, kVersion);
  PutList(out, surveys, [&](const NodeSurvey& survey) { PutNode(out, survey); });
  PutFixed32(out, Crc32c(out));
  return out;
}

absl::StatusOr<std::vector<NodeSurvey>> DecodeSurveys(std::string_view bytes) {
  const size_t size = bytes.size() < kChecksumBytes ? 0 : bytes.size() - kChecksumBytes;
  if (size == 0 || LoadFixed32(bytes.data() + size) != Crc32c(bytes.substr(0, size))) {
    return absl::DataLossError("it is not a survey, or is damaged: checksum mismatch");
  }
  Decoder in(bytes.substr(0, size));
  FLOTILLA_RETURN_IF_ERROR(ReadFormatHeader(in, kKind, kVersion, "survey"));
  std::vector<NodeSurvey> surveys;
  TakeList(in, [&] { surveys.push_back(TakeNode(in)); });
  FLOTILLA_RETURN_IF_ERROR(in.Finish("survey"));
  return surveys;
}

}  // namespace flotilla::node
