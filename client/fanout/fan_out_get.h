// A BatchGet of keys in several slots. It sends one part to each shard, and each part reads a
// single state of its shard.
#ifndef FLOTILLA_CLIENT_FANOUT_FAN_OUT_GET_H_
#define FLOTILLA_CLIENT_FANOUT_FAN_OUT_GET_H_

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "client/fanout/fan_out.h"

namespace flotilla::client {

class FanOutGet final : public FanOut {
 public:
  // kInvalidArgument: too many keys.
  static StatusOr<std::unique_ptr<FanOut>> Of(BatchGet get);

  std::vector<Part> NextParts(const RouteTable& routes) override;
  Status OnPartDone(size_t part, StatusOr<Result> result) override;
  Result End() override { return std::move(result_); }

 private:
  using Keys = std::vector<size_t>;  // by their place in the call

  explicit FanOutGet(BatchGet get);
  std::vector<Keys> Group(const RouteTable& routes) const;
  Part PartOf(const Keys& keys) const;

  const std::vector<std::string> keys_;
  BatchGetResult result_;
  Keys left_;
  // Set once the map has proved stale. Grouping by slot is always safe, because a slot belongs to
  // one shard.
  bool slot_by_slot_ = false;
  std::vector<Keys> asked_;  // by part
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_FANOUT_FAN_OUT_GET_H_
