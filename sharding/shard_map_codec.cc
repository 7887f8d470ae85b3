#include "sharding/shard_map_codec.h"

#include "base/field_codec.h"
#include "base/status_macros.h"

namespace flotilla::sharding {

namespace {

constexpr RecordFormat kDeltaFormat{'D', 1, "shard map"};

void DeltaFields(auto& delta, auto& codec) {
  codec(delta.since, delta.version);
  codec.List(delta.items, [&codec](auto& item) {
    auto& shard = item.shard;
    codec(shard.claim, shard.counters_stamp.version, shard.counters_stamp.term, shard.changed);
    codec.List(item.holdings, [&codec](auto& held) {
      codec(held.slot_range.first, held.slot_range.last, held.version);
    });
  });
}

}  // namespace

std::string EncodeShardMapDelta(const ShardMapDelta& delta) {
  return kDeltaFormat.Write(1, [&](FieldWriter& codec) { DeltaFields(delta, codec); });
}

absl::StatusOr<ShardMapDelta> DecodeShardMapDelta(std::string_view bytes) {
  ShardMapDelta delta;
  FLOTILLA_RETURN_IF_ERROR(
      kDeltaFormat.Read(bytes, [&](FieldReader& codec) { DeltaFields(delta, codec); }));
  for (auto& [shard, holdings] : delta.items) {
    shard.counters_stamp.report = shard.claim.counters.report;
    for (Holding& held : holdings) held.shard = shard.claim.descriptor.shard;
  }
  return delta;
}

absl::StatusOr<ShardMap> DecodeShardMap(std::string_view bytes) {
  FLOTILLA_ASSIGN_OR_RETURN(const ShardMapDelta delta, DecodeShardMapDelta(bytes));
  if (delta.since != 0) return absl::DataLossError("shard map: a delta stands for the whole");
  ShardMap map;
  FLOTILLA_RETURN_IF_ERROR(map.Apply(delta));
  return map;
}

}  // namespace flotilla::sharding
