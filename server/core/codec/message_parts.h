// What the codecs of all operations share. The codecs are in operation_codec.cc, and those of
// leases in lease_codec.h.
#ifndef FLOTILLA_SERVER_CORE_CODEC_MESSAGE_PARTS_H_
#define FLOTILLA_SERVER_CORE_CODEC_MESSAGE_PARTS_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/statusor.h"
#include "base/ids.h"
#include "kv/commands/condition.h"
#include "kv/commands/limits.h"
#include "kv/commands/txn_operations.h"
#include "kv/result.h"
#include "kv/row.h"
#include "node/api/request.h"

namespace flotilla::v1 {
class BatchGetResponse;
class Condition;
class KeyValue;
}  // namespace flotilla::v1

namespace flotilla::server {

class SessionSeal;

struct Decoding {
  const kv::Limits& limits;
  SessionSeal* seal = nullptr;           // null: lease ids are taken as they are
  uint32_t range_fingerprint = 0;        // set by the operations that have page tokens
  ClusterId lease_cluster{};             // set by the operations that name a lease
  std::vector<kv::RangeCount> ranges{};  // set by a Txn
};

// The outcome of an operation of type T.
template <typename T>
struct Applied {
  kv::CommandResult& result;
  uint32_t range_fingerprint;
  bool all_shards;
};
template <typename T>
struct Served {
  node::ReadReply& reply;
  uint32_t range_fingerprint;
};

// A second code for which the operation has a response. All others become an Error.
template <typename T>
inline constexpr kv::ResultCode kAlsoSucceeds = kv::ResultCode::kOk;

absl::StatusOr<kv::Condition> DecodeCondition(v1::Condition& condition);
absl::StatusOr<kv::RangeCount> DecodeRangeCount(v1::Condition& condition);
void EncodeRow(kv::Row row, v1::KeyValue* out);
void EncodeItems(std::vector<std::optional<kv::Row>>& rows, v1::BatchGetResponse* out);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_CODEC_MESSAGE_PARTS_H_
