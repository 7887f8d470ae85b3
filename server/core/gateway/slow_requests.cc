#include "server/core/gateway/slow_requests.h"

#include <algorithm>
#include <utility>

namespace flotilla::server {

namespace {

struct StageEnd {
  std::string_view name;
  MonoTime end = {};  // the default: the request was answered in this stage
};

std::vector<StageEnd> PathOf(OperationKind kind, const node::Milestones& passed) {
  if (!passed.forwarded_to.is_none()) return {{"queue", passed.begun}, {"forward"}};
  // A read of several shards at one moment runs as a transaction.
  if (IsRead(kind) && passed.synced == MonoTime())
    return {{"queue", passed.begun}, {"read_index", passed.agreed}, {"read"}};
  // Disk and followers work at once. The followers are charged with what they take longer.
  return {{"queue", passed.begun},  {"log_sync", passed.synced}, {"replication", passed.agreed},
          {"apply", passed.locked}, {"prepare", passed.voted},   {"commit"}};
}

}  // namespace

std::vector<StageTime> StagesOf(const AnswerContext& request, const node::Milestones& milestones,
                                Duration duration) {
  const MonoTime answered = request.received + duration;
  std::vector<StageTime> stages;
  MonoTime begin = request.received;
  for (const StageEnd& stage : PathOf(request.kind, milestones)) {
    const bool is_last = stage.end == MonoTime();
    const MonoTime end = is_last ? answered : std::clamp(stage.end, begin, answered);
    stages.push_back({stage.name, end - begin});
    if (is_last) break;
    begin = end;
  }
  return stages;
}

const StageTime& LongestOf(const std::vector<StageTime>& stages) {
  return *std::ranges::max_element(stages, {}, &StageTime::time);
}

void SlowRequests::Add(SlowRequest request) {
  if (requests_.size() == kKept) requests_.pop_back();
  requests_.push_front(std::move(request));
}

}  // namespace flotilla::server
