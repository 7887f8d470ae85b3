#include "client/fanout/fan_out_scan.h"

#include <algorithm>
#include <string>
#include <utility>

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
                           .is_hash = entry.is_hash,
                           .is_leased = entry.is_leased});
  }
  merged.count = page.count;
  if (!page.resume_key.empty()) merged.resume_key = std::move(page.resume_key);
  return merged;
}

}  // namespace

StatusOr<std::unique_ptr<FanOut>> FanOutScan::Of(Scan scan) {
  const StatusOr<uint32_t> fingerprint = ResumeAt(scan.page_token, scan.reverse, scan.range);
  if (!fingerprint.ok()) return fingerprint.status();
  return std::unique_ptr<FanOut>(new FanOutScan(std::move(scan), *fingerprint));
}

FanOutScan::FanOutScan(Scan scan, uint32_t fingerprint)
    : scan_(std::move(scan)),
      fingerprint_(fingerprint),
      limits_(LimitsOf(scan_)),
      merge_(BoundsOf(scan_), scan_.count_only, limits_) {}

std::vector<FanOut::Part> FanOutScan::NextParts(const RouteTable& routes) {
  asked_ = sharding::CutAlong(merge_.Missing(), SlotRangesOf(routes));
  asked_range_ = merge_.range();
  const sharding::PageLimits share =
      sharding::ShareOf(limits_, std::max(asked_.size(), routes.shards().size()));
  Scan part = scan_;
  part.range = {asked_range_.from, asked_range_.to};
  part.limit = 0;
  part.page_token.clear();
  part.page_size = static_cast<uint32_t>(share.rows);
  part.page_bytes = share.bytes;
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
                            row.created_version, row.expire_time_ms, row.is_hash, row.is_leased});
  }
  page.count = merged.count;
  page.lag = lag_;
  if (merged.resume_key.has_value()) {
    page.next_page_token = sharding::EncodePageToken(fingerprint_, *merged.resume_key);
  }
  return page;
}

}  // namespace flotilla::client
