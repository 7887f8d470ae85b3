#include "sharding/node_record.h"

#include "base/field_codec.h"
#include "base/status_macros.h"

namespace flotilla::sharding {

namespace {

constexpr uint8_t kWithRedisAddress = 2;
constexpr uint8_t kWithRedisClusterAddress = 3;
constexpr uint8_t kWithHost = 4;
constexpr RecordFormat kNodeFormat{'N', kWithHost, "node record"};

void NodeFields(auto& record, auto& codec) {
  codec(record.node, record.incarnation, record.peer_address, record.client_address, record.zone,
        record.weight, record.duty);
  codec.Require(!record.node.is_none());
  codec.Require(record.duty >= NodeDuty::kServe && record.duty <= NodeDuty::kLeave);
  if (codec.Since(kWithRedisAddress)) codec(record.redis_address);
  if (codec.Since(kWithRedisClusterAddress)) codec(record.redis_cluster_address);
  if (codec.Since(kWithHost)) codec(record.host);
}

}  // namespace

std::string EncodeNodeRecord(const NodeRecord& record) {
  uint8_t version = record.redis_address.empty() ? 1 : kWithRedisAddress;
  if (!record.redis_cluster_address.empty()) version = kWithRedisClusterAddress;
  if (!record.host.empty()) version = kWithHost;
  return kNodeFormat.Write(version, [&](FieldWriter& codec) { NodeFields(record, codec); });
}

absl::StatusOr<NodeRecord> DecodeNodeRecord(std::string_view bytes) {
  NodeRecord record;
  FLOTILLA_RETURN_IF_ERROR(
      kNodeFormat.Read(bytes, [&](FieldReader& codec) { NodeFields(record, codec); }));
  return record;
}

}  // namespace flotilla::sharding
