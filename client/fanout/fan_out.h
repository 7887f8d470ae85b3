// A call that spans shards: it divides the request into parts and merges their results. The parts
// of a round run in parallel. The next round requests whatever is still missing because a shard was
// split or moved. Each part is an ordinary call with its own routing and retries.
#ifndef FLOTILLA_CLIENT_FANOUT_FAN_OUT_H_
#define FLOTILLA_CLIENT_FANOUT_FAN_OUT_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "client/calls/operation.h"
#include "client/routing/route_table.h"
#include "flotilla/status.h"
#include "flotilla/types.h"
#include "sharding/slot.h"

namespace flotilla::client {

class FanOut {
 public:
  struct Part {
    Operation operation;
    sharding::Slot slot;  // the part goes to this slot's owner
    bool ends_at_wrong_shard = false;
  };

  virtual ~FanOut() = default;
  // Returns the parts of the next round. If there are none, the caller calls End.
  virtual std::vector<Part> NextParts(const RouteTable& routes) = 0;
  // Takes the answer to a part of the latest round. A returned error fails the call once the round
  // is over.
  virtual Status OnPartDone(size_t part, StatusOr<Result> answer) = 0;
  virtual Result End() = 0;
  // Returns the status of the whole call, given the error of a part.
  virtual Status Failure(Status of_part) const { return of_part; }
};

// Whom a scan asks first. It then asks the shards that are still missing.
enum class ScanRoute : uint8_t {
  kShards,
  kLeaders,  // each node for all the shards that it leads
  kOneNode,  // fewer messages, but one core does all the work; kLeaders in a larger cluster
};

// Whether the operation has to be asked of several shards, or may have to.
bool NeedsFanOut(const Operation& operation);
// Requires NeedsFanOut(operation). Returns kInvalidArgument for errors that the client can detect
// itself.
StatusOr<std::unique_ptr<FanOut>> NewFanOut(Operation operation,
                                            ScanRoute route = ScanRoute::kShards);

// Returns the slot ranges of the known shards in ascending order.
std::vector<sharding::SlotRange> SlotRangesOf(const RouteTable& routes);

// Narrows `range` to the keys that remain at the token; an empty token means the start. Returns the
// fingerprint that binds tokens to the range. kInvalidArgument: the token is malformed or belongs
// to another range.
StatusOr<uint32_t> ResumeAt(const std::string& page_token, bool reverse, KeyRange& range);

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_FANOUT_FAN_OUT_H_
