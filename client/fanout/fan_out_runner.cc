#include "client/fanout/fan_out_runner.h"

#include <iterator>
#include <utility>
#include <vector>

#include "base/check.h"

namespace flotilla::client {

void FanOutRunner::Begin(Call call) {
  ScanRoute route = running_.empty() ? ScanRoute::kOneNode : ScanRoute::kLeaders;
  // Each part of a stale read goes to its nearest replica.
  if (call.level != ReadLevel::kLinearizable) route = ScanRoute::kShards;
  StatusOr<std::unique_ptr<FanOut>> fan_out = NewFanOut(std::move(call.operation), route);
  if (!fan_out.ok()) return host_.EndFanOut(std::move(call), std::move(fan_out).status());
  running_.push_back(
      {.call = std::move(call), .fan_out = *std::move(fan_out), .failure = Status()});
  NextRound(std::prev(running_.end()));
}

void FanOutRunner::NextRound(Handle running) {
  FLOTILLA_CHECK(running->pending_parts == 0 && running->failure.ok());
  std::vector<FanOut::Part> parts = running->fan_out->NextParts(host_.Routes());
  if (parts.empty()) return End(running, running->fan_out->End());
  running->pending_parts = parts.size();
  for (size_t i = 0; i < parts.size(); ++i) {
    Call part;
    part.operation = std::move(parts[i].operation);
    part.level = running->call.level;
    part.deadline = running->call.deadline;
    part.traceparent = running->call.traceparent;
    part.slot = parts[i].slot;
    part.ends_at_wrong_shard = parts[i].ends_at_wrong_shard;
    part.done = [this, running, i](StatusOr<Result> answer) {
      OnPartDone(running, i, std::move(answer));
    };
    host_.StartPart(std::move(part));
  }
}

void FanOutRunner::OnPartDone(Handle running, size_t part, StatusOr<Result> answer) {
  FLOTILLA_CHECK_GT(running->pending_parts, 0U);
  Status status = running->fan_out->OnPartDone(part, std::move(answer));
  if (running->failure.ok()) running->failure = std::move(status);
  if (--running->pending_parts > 0) return;
  if (running->failure.ok()) return NextRound(running);
  End(running, running->fan_out->Failure(running->failure));
}

void FanOutRunner::End(Handle running, StatusOr<Result> result) {
  Call call = std::move(running->call);
  running_.erase(running);
  host_.EndFanOut(std::move(call), std::move(result));
}

}  // namespace flotilla::client
