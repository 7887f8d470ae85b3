#include "chaos/programs/recorded_writer.h"

#include <thread>

#include <nlohmann/json.hpp>

namespace flotilla::chaos {

namespace {

using Json = nlohmann::ordered_json;

}  // namespace

void RecordedWriter::Run() {
  while (!run_.stopped.load(std::memory_order_relaxed)) WriteOnce();
}

void RecordedWriter::WriteOnce() {
  WriteNext();
  WriteNext();
}

void RecordedWriter::BeginProcess() {
  const std::string name = std::to_string(process_);
  record_.emplace(WritePattern{.put_prefixes = {run_.prefix + "put/" + name + "/"},
                               .counter_key = run_.prefix + "count/" + name,
                               .value_prefix = "written by " + name + "/",
                               .writes_per_increment = 2,
                               .options = run_.options});
}

void RecordedWriter::WriteNext() {
  const bool increment = record_->NextIsIncrement();
  const std::string key = record_->NextKey();
  const Json argument = increment ? Json(1) : Json(record_->NextValue());
  const HistoryOperation operation{process_, increment ? "counter" : "register",
                                   increment ? "increment" : "write", key};
  run_.history.Invoke(operation, argument);
  const StatusOr<int64_t> result = record_->WriteNext(run_.client).get();
  if (result.ok()) {
    run_.history.Complete(operation, Completion::kOk, increment ? Json(*result) : argument);
    ++run_.acknowledged;
    return;
  }
  const bool certain = result.status().outcome() == Outcome::kNotApplied;
  run_.history.Complete(operation, certain ? Completion::kFail : Completion::kInfo,
                        result.status().ToString());
  // The write may still take effect, concurrently with this caller's next one. A history models
  // that as a new process, which gets a counter of its own.
  if (!certain) {
    process_ += run_.writers;
    BeginProcess();
  }
  std::this_thread::sleep_for(kPauseAfterFailure);
}

}  // namespace flotilla::chaos
