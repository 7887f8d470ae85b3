// One page of a delete-range: every shard deletes a page of its keys in the range. Only a single
// shard's page is atomic.
#ifndef FLOTILLA_CLIENT_FANOUT_FAN_OUT_DELETE_H_
#define FLOTILLA_CLIENT_FANOUT_FAN_OUT_DELETE_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "client/fanout/fan_out.h"
#include "sharding/slot_cover.h"

namespace flotilla::client {

class FanOutDelete final : public FanOut {
 public:
  // kInvalidArgument: the token does not belong to this range.
  static StatusOr<std::unique_ptr<FanOut>> Of(DeleteRange range);

  std::vector<Part> NextParts(const RouteTable& routes) override;
  Status OnPartDone(size_t part, StatusOr<Result> result) override;
  Result End() override;
  Status Failure(Status of_part) const override;

 private:
  FanOutDelete(DeleteRange range, uint32_t fingerprint);

  const uint32_t page_size_;
  const uint32_t fingerprint_;
  // The range of this page. It ends at the lowest key where a shard stopped.
  KeyRange range_;
  bool ends_early_ = false;
  sharding::SlotCover cover_;
  uint64_t deleted_ = 0;
  bool any_unknown_ = false;  // a failed part may have deleted keys
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_FANOUT_FAN_OUT_DELETE_H_
