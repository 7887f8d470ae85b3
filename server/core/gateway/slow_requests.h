// The last slow requests of a node, each with the stages in which it spent its time.
#ifndef FLOTILLA_SERVER_CORE_GATEWAY_SLOW_REQUESTS_H_
#define FLOTILLA_SERVER_CORE_GATEWAY_SLOW_REQUESTS_H_

#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "base/limit.h"
#include "server/core/codec/client_operation.h"

namespace flotilla::server {

struct StageTime {
  std::string_view name;  // docs/console.md lists the names
  Duration time{0};
};

// Divides the duration among the stages that the request has entered, which are at least one.
std::vector<StageTime> StagesOf(const AnswerContext& request, const node::Milestones& milestones,
                                Duration duration);
const StageTime& LongestOf(const std::vector<StageTime>& stages);

// It names neither key nor user, because every user may see it.
struct SlowRequest {
  WallTime answered;
  OperationKind kind = OperationKind::kNone;
  node::Reason reason = node::Reason::kNone;
  std::vector<StageTime> stages;
  NodeId forwarded_to;
  std::string request_id;
  std::string traceparent;
};

// Lives on the node's executor.
class SlowRequests {
 public:
  FLOTILLA_LIMIT(size_t, kKept, 100, 1);

  void Add(SlowRequest request);
  const std::deque<SlowRequest>& newest_first() const { return requests_; }

 private:
  std::deque<SlowRequest> requests_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GATEWAY_SLOW_REQUESTS_H_
