// One page of a scan, merged from a page of every shard (sharding/scan_merge.h).
#ifndef FLOTILLA_CLIENT_FANOUT_FAN_OUT_SCAN_H_
#define FLOTILLA_CLIENT_FANOUT_FAN_OUT_SCAN_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "client/fanout/fan_out.h"
#include "sharding/scan_merge.h"

namespace flotilla::client {

class FanOutScan final : public FanOut {
 public:
  // kInvalidArgument: the token does not belong to this range.
  static StatusOr<std::unique_ptr<FanOut>> Of(Scan scan, ScanRoute route);

  std::vector<Part> NextParts(const RouteTable& routes) override;
  Status OnPartDone(size_t part, StatusOr<Result> result) override;
  Result End() override;

 private:
  FanOutScan(Scan scan, uint32_t fingerprint, ScanRoute route);
  std::vector<Part> PartsForNodes(const RouteTable& routes, ScanRoute route);
  Scan PartWithin(const sharding::PageLimits& limits) const;

  const Scan scan_;  // covers the rest of the range
  const uint32_t fingerprint_;
  const sharding::PageLimits limits_;
  sharding::ScanMerge merge_;
  ScanRoute next_route_;
  std::chrono::milliseconds lag_{0};

  // The latest round.
  std::vector<sharding::SlotRange> asked_;
  sharding::ScanBounds asked_range_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_FANOUT_FAN_OUT_SCAN_H_
