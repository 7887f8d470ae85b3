#include "chaos/programs/watch_calls.h"

#include <cstddef>
#include <utility>

#include "absl/strings/escaping.h"
#include "chaos/programs/question.h"

namespace flotilla::chaos {

namespace {

// Under a steady load, batches never stop arriving.
constexpr size_t kBatchesPerPollMax = 256;
// The library reads only one batch ahead, so the next one needs a moment even if it is buffered.
constexpr std::chrono::milliseconds kNextBatchWait(2);

Json DescribeBatch(const WatchBatch& batch) {
  Json events = Json::array();
  for (const WatchEvent& event : batch.events) {
    const bool is_put = event.type == WatchEvent::Type::kPut;
    const char* removal = event.type == WatchEvent::Type::kDelete ? "DELETE" : "EXPIRE";
    events.push_back(Json::array({is_put ? "PUT" : removal, event.entry.key,
                                  is_put ? Json(event.entry.value) : Json(), event.entry.version}));
  }
  return {{"events", std::move(events)}, {"synced", batch.synced}, {"reset", batch.reset}};
}

Json TakeBatches(Watcher& watcher, std::chrono::milliseconds wait) {
  Json told = {{"responses", Json::array()}};
  for (size_t taken = 0; taken < kBatchesPerPollMax; ++taken) {
    const std::optional<StatusOr<WatchBatch>> next =
        watcher.Next(taken == 0 ? wait : kNextBatchWait);
    if (!next.has_value()) break;
    if (!next->ok()) {
      if (taken == 0) return FailureOf(next->status());
      break;  // The watcher repeats its error to the next poll.
    }
    const WatchBatch& batch = **next;
    told["responses"].push_back(DescribeBatch(batch));
    told["cursor"] = absl::BytesToHexString(batch.cursor);
    told["lag_ms"] = batch.lag.has_value() ? Json(batch.lag->count()) : Json();
  }
  return Ok(std::move(told));
}

}  // namespace

std::optional<Future<Json>> WatchCalls::Perform(const Json& json) {
  Question question(json);
  if (question.Field("f") != "watch" && question.Field("f") != "watch-settled") return std::nullopt;
  const std::string name = question.Text(question.Argument("watcher"));
  const std::chrono::milliseconds wait(question.Number(question.Argument("wait_ms")));
  const Json& open = question.Argument("open");
  KeyRange range;
  WatchOptions options{.timeout = timeout_};
  if (!open.is_null()) {
    range = {question.Text(Question::In(open, "from")), question.Text(Question::In(open, "to"))};
    options.initial_state = Question::In(open, "initial_state") == true;
    options.progress_interval =
        std::chrono::milliseconds(question.Number(Question::In(open, "progress_ms")));
    const Json& cursor = Question::In(open, "cursor");
    if (!cursor.is_null()) options.cursor = question.Bytes(cursor);
  }
  if (question.is_bad()) return question.Refused();

  const MutexLock lock(mu_);
  Consumer& consumer = consumers_[name];
  if (consumer.poll.joinable()) consumer.poll.join();
  if (!open.is_null()) consumer.watcher = client_.Watch(std::move(range), std::move(options));
  if (!consumer.watcher.has_value()) return MakeReadyFuture(Failure("NOT_WATCHING"));
  Promise<Json> promise;
  Future<Json> answer = promise.future();
  consumer.poll =
      std::jthread([watcher = &*consumer.watcher, wait, promise = std::move(promise)]() mutable {
        promise.set(TakeBatches(*watcher, wait));
      });
  return answer;
}

}  // namespace flotilla::chaos
