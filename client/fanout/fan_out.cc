#include "client/fanout/fan_out.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "client/fanout/fan_out_delete.h"
#include "client/fanout/fan_out_get.h"
#include "client/fanout/fan_out_scan.h"
#include "sharding/page_token.h"

namespace flotilla::client {

bool NeedsFanOut(const Operation& operation) {
  if (IsSnapshotRead(operation)) return false;
  const auto* get = std::get_if<BatchGet>(&operation);
  if (get == nullptr) {
    return std::holds_alternative<Scan>(operation) ||
           std::holds_alternative<DeleteRange>(operation);
  }
  return std::any_of(get->keys.begin(), get->keys.end(), [get](const std::string& key) {
    return sharding::SlotOf(key) != sharding::SlotOf(get->keys.front());
  });
}

StatusOr<std::unique_ptr<FanOut>> NewFanOut(Operation operation, ScanRoute route) {
  if (auto* get = std::get_if<BatchGet>(&operation)) return FanOutGet::Of(std::move(*get));
  if (auto* scan = std::get_if<Scan>(&operation)) return FanOutScan::Of(std::move(*scan), route);
  return FanOutDelete::Of(std::move(std::get<DeleteRange>(operation)));
}

std::vector<sharding::SlotRange> SlotRangesOf(const RouteTable& routes) {
  std::vector<sharding::SlotRange> slot_ranges;
  slot_ranges.reserve(routes.shards().size());
  for (const ShardRoute& route : routes.shards())
    slot_ranges.push_back(route.descriptor.slot_range);
  return slot_ranges;
}

StatusOr<uint32_t> ResumeAt(const std::string& page_token, bool reverse, KeyRange& range) {
  const uint32_t fingerprint = sharding::RangeFingerprint(range.from, range.to, reverse);
  if (page_token.empty()) return fingerprint;
  absl::StatusOr<std::string> key = sharding::DecodePageToken(page_token, fingerprint);
  if (!key.ok()) {
    return Status(StatusCode::kInvalidArgument, std::string(key.status().message()),
                  reason::kInvalidRequest);
  }
  (reverse ? range.to : range.from) = *std::move(key);
  return fingerprint;
}

}  // namespace flotilla::client
