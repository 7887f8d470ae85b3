// The answers: from messages of flotilla.v1 to the client's values.
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "client/wire/wire_codec.h"
#include "flotilla/v1/cluster.pb.h"
#include "flotilla/v1/kv.pb.h"

namespace flotilla::client {

namespace {

using std::chrono::milliseconds;

milliseconds TimeOf(uint64_t ms) { return milliseconds(static_cast<int64_t>(ms)); }

milliseconds LagOf(const v1::ReadState& state) { return TimeOf(state.lag_ms()); }

LockResult DecodeInto(const v1::LockResponse& response) {
  LockResult result{response.acquired(), response.fencing_token()};
  if (!response.has_holder()) return result;
  const v1::KeyValue& holder = response.holder();
  result.holder = {holder.is_leased(), holder.expire_time_ms() != 0, holder.value(),
                   response.holder_user(), holder.created_version()};
  return result;
}

GetResult DecodeInto(v1::GetResponse& response) {
  GetResult result;
  if (response.has_row()) DecodeRow(*response.mutable_row(), result);
  result.lag = LagOf(response.state());
  return result;
}

BatchGetResult DecodeInto(v1::BatchGetResponse& response) {
  BatchGetResult result;
  result.entries.reserve(static_cast<size_t>(response.items_size()));
  for (auto& item : *response.mutable_items()) {
    std::optional<Entry>& entry = result.entries.emplace_back();
    if (item.has_row()) DecodeRow(*item.mutable_row(), entry.emplace());
  }
  result.lag = LagOf(response.state());
  return result;
}

// Returns nullopt if the slots do not form a slot range of the ring that this client knows.
std::optional<sharding::SlotRange> SlotRangeOf(uint32_t first_slot, uint32_t last_slot) {
  if (last_slot >= sharding::kSlotCount || first_slot > last_slot) return std::nullopt;
  return sharding::SlotRange{sharding::Slot{static_cast<uint16_t>(first_slot)},
                             sharding::Slot{static_cast<uint16_t>(last_slot)}};
}

ShardPage DecodeInto(v1::ScanResponse& response) {
  ShardPage page;
  page.entries.reserve(static_cast<size_t>(response.rows_size()));
  for (auto& row : *response.mutable_rows()) DecodeRow(row, page.entries.emplace_back());
  page.count = response.count();
  page.resume_key = std::move(*response.mutable_resume_key());
  if (response.state().has_slots()) {
    page.slot_range =
        SlotRangeOf(response.state().slots().first_slot(), response.state().slots().last_slot());
  }
  page.lag = LagOf(response.state());
  page.merged_slots.reserve(static_cast<size_t>(response.merged_slots_size()));
  for (const v1::SlotRange& slots : response.merged_slots()) {
    const std::optional<sharding::SlotRange> next =
        SlotRangeOf(slots.first_slot(), slots.last_slot());
    // The scan fails on a page that names no slots.
    if (!next || (!page.merged_slots.empty() && next->first <= page.merged_slots.back().last))
      return {};
    page.merged_slots.push_back(*next);
  }
  return page;
}

ScanPage DecodeSnapshotPage(v1::ScanResponse& response) {
  ShardPage page = DecodeInto(response);
  return {.entries = std::move(page.entries),
          .count = page.count,
          .next_page_token = std::move(*response.mutable_next_page_token()),
          .snapshot_token = std::move(*response.mutable_snapshot_token())};
}

CasResult DecodeInto(v1::CompareAndSwapResponse& response) {
  CasResult result{response.succeeded(), response.version(), std::nullopt};
  if (response.has_current_value()) result.current = std::move(*response.mutable_current_value());
  return result;
}

template <typename Results>
std::vector<MutationResult> DecodeResults(Results& messages) {
  std::vector<MutationResult> results;
  results.reserve(static_cast<size_t>(messages.size()));
  for (v1::WriteResult& message : messages) {
    results.push_back({message.version(), message.number(), message.not_found()});
    if (message.has_row()) DecodeRow(*message.mutable_row(), results.back().entry.emplace());
  }
  return results;
}

template <typename Response>
RedisResult DecodeRedis(bool conditions_held, Response& response) {
  RedisResult result{conditions_held, {}};
  for (std::string& reply : *response.mutable_replies()) result.replies.push_back(std::move(reply));
  return result;
}

LeaseInfo DecodeInto(v1::GetLeaseResponse& response) {
  LeaseInfo info{TimeOf(response.remaining_ms()), TimeOf(response.ttl_ms())};
  for (std::string& key : *response.mutable_keys()) info.keys.push_back(std::move(key));
  return info;
}

ShardDeletion DecodeInto(v1::DeleteRangeResponse& page) {
  return {page.deleted(), std::move(*page.mutable_resume_key()),
          page.has_slots() ? SlotRangeOf(page.slots().first_slot(), page.slots().last_slot())
                           : std::nullopt};
}

Outcome DecodeOutcome(v1::Outcome outcome) {
  switch (outcome) {
    case v1::OUTCOME_NOT_APPLIED:
      return Outcome::kNotApplied;
    case v1::OUTCOME_APPLIED:
      return Outcome::kApplied;
    default:
      return Outcome::kUnknown;
  }
}

// Recognizes how earlier releases refuse what they cannot read. Returns null for any other message.
const char* FeatureThatNodeLacks(const std::string& message) {
  // Only a write with a time to live names that keyspace (EncodeBatch).
  if (message.starts_with("there is no keyspace \"default\"")) return "times to live";
  if (message == "the condition expects nothing: set absent, exists, version or value") {
    return "ordered comparisons and fences";
  }
  if (message.ends_with("set absent, exists, version, value, compare or created_version")) {
    return "range counts";
  }
  if (message == "an operation that this server does not know") return "this operation";
  return nullptr;
}

ServerError DecodeInto(v1::Error& message) {
  ServerError error;
  error.code = static_cast<StatusCode>(message.code());
  error.reason = static_cast<Reason>(message.reason());
  error.outcome = DecodeOutcome(message.outcome());
  error.message = std::move(*message.mutable_message());
  if (const char* feature = FeatureThatNodeLacks(error.message)) {
    error.code = StatusCode::kUnimplemented;
    error.reason = Reason::kUnsupported;
    error.message = std::string("the node runs a release without ") + feature +
                    "; once all nodes run the new release, run flotilla cluster upgrade";
  }
  if (message.has_failed_operation()) {
    error.failed_operation = message.failed_operation();
    // Programs parse this ending, so the position in words goes into the details (StatusOf).
    error.message += " (operation " + std::to_string(message.failed_operation()) + ")";
  }
  error.retry_after = milliseconds(message.retry_after_ms());
  if (message.has_route()) {
    const v1::Route& route = message.route();
    error.route =
        RouteHint{ShardId(route.shard_id()), route.shard_version(), route.leader_address()};
  }
  return error;
}

ServerError UnknownKind() {
  ServerError error;
  error.code = StatusCode::kInternal;
  error.reason = Reason::kInternal;
  error.message = "the server answered with something that this client does not know";
  return error;
}

}  // namespace

void DecodeRow(v1::KeyValue& row, Entry& entry) {
  entry.key = std::move(*row.mutable_key());
  entry.value = std::move(*row.mutable_value());
  entry.version = row.version();
  entry.created_version = row.created_version();
  entry.expire_time_ms = row.expire_time_ms();
  entry.is_hash = row.is_hash();
  // Older releases have only hashes, and name no type.
  if (entry.is_hash)
    entry.value_type = static_cast<ValueType>(std::max(row.value_type(), v1::VALUE_TYPE_HASH));
  entry.is_leased = row.is_leased();
}

Reply DecodeReply(v1::PipelineResult& result) {
  const uint64_t id = result.id();
  using Case = v1::PipelineResult;
  switch (result.result_case()) {
    case Case::kError:
      return {id, DecodeInto(*result.mutable_error())};
    case Case::kGet:
      return {id, Result(DecodeInto(*result.mutable_get()))};
    case Case::kBatchGet:
      return {id, Result(DecodeInto(*result.mutable_batch_get()))};
    case Case::kPut:
      return {id, Result(PutResult{result.put().version()})};
    case Case::kDelete:
      return {id, Result(DeleteResult{result.delete_().found(), result.delete_().version()})};
    case Case::kCompareAndSwap:
      return {id, Result(DecodeInto(*result.mutable_compare_and_swap()))};
    case Case::kIncrement:
      return {id,
              Result(IncrementResult{result.increment().value(), result.increment().version()})};
    case Case::kAppend:
      return {id, Result(AppendResult{result.append().version()})};
    case Case::kDeleteRange:
      return {id, Result(DecodeInto(*result.mutable_delete_range()))};
    case Case::kBatch:
      return {id, Result(BatchResult{DecodeResults(*result.mutable_batch()->mutable_results())})};
    case Case::kTxn:
      return {id, Result(TxnResult{result.txn().succeeded(),
                                   DecodeResults(*result.mutable_txn()->mutable_results())})};
    case Case::kScan:
      return {id, Result(DecodeInto(*result.mutable_scan()))};
    case Case::kSnapshotScan:
      return {id, Result(DecodeSnapshotPage(*result.mutable_snapshot_scan()))};
    case Case::kSnapshotGet:
      return {id, Result(DecodeInto(*result.mutable_snapshot_get()))};
    case Case::kCloseSnapshot:
      return {id, Result(ScanPage())};
    case Case::kOpenSession:
      return {id, Result(OpenSessionResult{
                      std::move(*result.mutable_open_session()->mutable_session_token())})};
    case Case::kRedisRead:
      return {id, Result(DecodeRedis(true, *result.mutable_redis_read()))};
    case Case::kRedisWrite:
      return {id,
              Result(DecodeRedis(result.redis_write().succeeded(), *result.mutable_redis_write()))};
    case Case::kGrantLease:
      return {id,
              Result(GrantResult{std::move(*result.mutable_grant_lease()->mutable_lease_id())})};
    case Case::kRenewLease:
      return {id, Result(RenewResult{result.renew_lease().succeeded(),
                                     TimeOf(result.renew_lease().ttl_ms())})};
    case Case::kLeasePut:
      return {id,
              Result(LeasePutResult{result.lease_put().succeeded(), result.lease_put().version()})};
    case Case::kRevokeLease:
      return {id,
              Result(RevokeResult{result.revoke_lease().found(), result.revoke_lease().deleted()})};
    case Case::kGetLease:
      return {id, Result(DecodeInto(*result.mutable_get_lease()))};
    case Case::kLock:
      return {id, Result(DecodeInto(result.lock()))};
    case Case::kCompareAndDelete:
    case Case::kExpire:
    case Case::kCloseSession:
    case Case::kKeepSessionAlive:
    case Case::RESULT_NOT_SET:
      break;
  }
  return {id, UnknownKind()};
}

ShardMap DecodeShardMap(const v1::GetShardMapResponse& response) {
  ShardMap map;
  map.cluster = ClusterId(response.cluster_id());
  map.restored_from = ClusterId(response.restored_from_cluster_id());
  std::map<uint64_t, size_t> zoned;  // positions in `zoned_nodes`, by node id
  for (const v1::Node& node : response.nodes()) {
    if (node.client_address().empty()) continue;
    map.endpoints.push_back(node.client_address());
    if (node.zone().empty()) continue;
    zoned[node.node_id()] = map.zoned_nodes.size();
    map.zoned_nodes.push_back({node.client_address(), node.zone()});
  }
  for (const v1::Shard& shard : response.shards()) {
    const std::optional<sharding::SlotRange> slot_range =
        SlotRangeOf(shard.first_slot(), shard.last_slot());
    if (!slot_range.has_value()) continue;
    map.shards.push_back({{ShardId(shard.shard_id()), *slot_range, shard.shard_version()},
                          shard.route().leader_address()});
    for (const uint64_t voter : shard.voter_node_ids()) {
      const auto found = zoned.find(voter);
      if (found == zoned.end()) continue;
      map.zoned_nodes[found->second].shards.emplace_back(shard.shard_id());
    }
  }
  return map;
}

}  // namespace flotilla::client
