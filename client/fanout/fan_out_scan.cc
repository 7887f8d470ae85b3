#include "client/fanout/fan_out_scan.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "base/limit.h"
#include "client/calls/result_as.h"
#include "client/fanout/fan_out.h"
#include "sharding/page_token.h"

namespace flotilla::client {
namespace {

// No server gives more at once.
constexpr sharding::PageLimits kPageMax{.rows = 1000, .bytes = 1 << 20};

sharding::PageLimits LimitsOf(const Scan& scan) {
  sharding::PageLimits limits = kPageMax;
  if (scan.page_size != 0) limits.rows = std::min<uint64_t>(limits.rows, scan.page_size);
  if (scan.limit != 0) limits.rows = std::min(limits.rows, scan.limit);
  return limits;
}

sharding::ScanBounds BoundsOf(const Scan& scan) {
  return {scan.range.from, scan.range.to, scan.reverse};
}

sharding::ScanMerge::ShardPage ToMerge(ShardPage page, const sharding::SlotRange& slot_range) {
  sharding::ScanMerge::ShardPage merged;
  merged.slot_range = slot_range;
  merged.rows.reserve(page.entries.size());
  for (Entry& entry : page.entries) {
    merged.rows.push_back({.key = std::move(entry.key),
                           .value = std::move(entry.value),
                           .version = entry.version,
                           .created_version = entry.created_version,
                           .expire_time_ms = entry.expire_time_ms,
                           .type = static_cast<uint8_t>(entry.value_type),
                           .is_leased = entry.is_leased});
  }
  merged.count = page.count;
  merged.merged_slots = std::move(page.merged_slots);
  if (!page.resume_key.empty()) merged.resume_key = std::move(page.resume_key);
  return merged;
}

}  // namespace

StatusOr<std::unique_ptr<FanOut>> FanOutScan::Of(Scan scan, ScanRoute route) {
  const StatusOr<uint32_t> fingerprint = ResumeAt(scan.page_token, scan.reverse, scan.range);
  if (!fingerprint.ok()) return fingerprint.status();
  return std::unique_ptr<FanOut>(new FanOutScan(std::move(scan), *fingerprint, route));
}

FanOutScan::FanOutScan(Scan scan, uint32_t fingerprint, ScanRoute route)
    : scan_(std::move(scan)),
      fingerprint_(fingerprint),
      limits_(LimitsOf(scan_)),
      merge_(BoundsOf(scan_), scan_.count_only, limits_),
      next_route_(scan_.count_only ? ScanRoute::kShards : route) {}

Scan FanOutScan::PartWithin(const sharding::PageLimits& limits) const {
  Scan part = scan_;
  part.range = {asked_range_.from, asked_range_.to};
  part.limit = 0;
  part.page_token.clear();
  part.page_size = static_cast<uint32_t>(limits.rows);
  part.page_bytes = limits.bytes;
  return part;
}

std::vector<FanOut::Part> FanOutScan::PartsForNodes(const RouteTable& routes, ScanRoute route) {
  // In a cluster this small, one node has every shard, and reads them faster than the client could
  // ask the other nodes.
  FLOTILLA_LIMIT(size_t, kFewNodes, 3, 1);
  FLOTILLA_LIMIT(size_t, kFewShards, 32, 1);
  std::map<std::string_view, std::vector<sharding::SlotRange>> led;
  for (const ShardRoute& shard : routes.shards())
    led[shard.leader_endpoint].push_back(shard.descriptor.slot_range);
  if (led.contains("") || led.size() == routes.shards().size()) return {};

  std::vector<Part> parts;
  const auto ask = [&](sharding::SlotRange shard, std::vector<sharding::SlotRange> merged) {
    Scan part = PartWithin(limits_);
    part.slots = asked_.emplace_back(shard);
    part.merge_slots = std::move(merged);
    parts.push_back({.operation = std::move(part), .slot = shard.first});
  };
  if (route == ScanRoute::kOneNode && led.size() <= kFewNodes &&
      routes.shards().size() <= kFewShards) {
    // Different ranges go to different nodes.
    ask(routes.shards()[fingerprint_ % routes.shards().size()].descriptor.slot_range,
        {sharding::SlotRange()});
  } else {
    for (const auto& [leader, slots] : led) ask(slots.front(), slots);
  }
  return parts;
}

std::vector<FanOut::Part> FanOutScan::NextParts(const RouteTable& routes) {
  const std::vector<sharding::SlotRange> missing = merge_.Missing();
  if (missing.empty()) return {};
  asked_range_ = merge_.range();
  const ScanRoute route = std::exchange(next_route_, ScanRoute::kShards);
  if (route != ScanRoute::kShards && missing.front().HasAllSlots()) {
    if (std::vector<Part> parts = PartsForNodes(routes, route); !parts.empty()) return parts;
  }
  asked_ = sharding::CutAlong(missing, SlotRangesOf(routes));
  Scan part =
      PartWithin(sharding::ShareOf(limits_, std::max(asked_.size(), routes.shards().size())));
  std::vector<Part> parts;
  parts.reserve(asked_.size());
  for (const sharding::SlotRange& slots : asked_) {
    part.slots = slots;
    parts.push_back({.operation = part, .slot = slots.first});
  }
  return parts;
}

Status FanOutScan::OnPartDone(size_t part, StatusOr<Result> result) {
  StatusOr<ShardPage> answer = ResultAs<ShardPage>(std::move(result));
  if (!answer.ok()) return answer.status();
  ShardPage& page = *answer;
  if (!page.merged_slots.empty()) page.slot_range.emplace();
  if (!page.slot_range.has_value() || !page.slot_range->Contains(asked_[part].first)) {
    return Status(StatusCode::kInternal,
                  "the server does not say which slots its page of a scan is of", "INTERNAL");
  }
  lag_ = std::max(lag_, page.lag);
  const sharding::SlotRange slot_range = *page.slot_range;
  merge_.Take(asked_[part], asked_range_, ToMerge(std::move(page), slot_range));
  return Status();
}

Result FanOutScan::End() {
  sharding::ScanMerge::Page merged = merge_.Merge();
  ScanPage page;
  page.entries.reserve(merged.rows.size());
  for (sharding::ScanRow& row : merged.rows) {
    page.entries.push_back({std::move(row.key), std::move(row.value), row.version,
                            row.created_version, row.expire_time_ms, row.type != 0, row.is_leased,
                            static_cast<ValueType>(row.type)});
  }
  page.count = merged.count;
  page.lag = lag_;
  if (merged.resume_key.has_value()) {
    page.next_page_token = sharding::EncodePageToken(fingerprint_, *merged.resume_key);
  }
  return page;
}

}  // namespace flotilla::client
