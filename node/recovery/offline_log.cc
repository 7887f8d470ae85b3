#include "node/recovery/offline_log.h"

#include <deque>
#include <memory>
#include <utility>

#include "base/status_macros.h"

namespace flotilla::node {

namespace {

// Runs tasks and jobs in order when asked. It drops timers: the log uses them only to wait for
// space, for company and for its marker, which Close writes anyway.
class CallersThread : public Executor, public SequenceSource {
 public:
  void Post(Task task) override { tasks_.push_back(std::move(task)); }
  TimerId PostAt(MonoTime, Task) override { return 1; }
  void Cancel(TimerId) override {}
  std::unique_ptr<Sequence> NewSequence(Use, Executor&) override {
    return std::make_unique<Jobs>(*this);
  }

  void RunUntilIdle() {
    while (!tasks_.empty()) {
      Task task = std::move(tasks_.front());
      tasks_.pop_front();
      task();
    }
  }

 private:
  // The log keeps its sequences until it is destroyed, and nothing runs after that.
  class Jobs : public Sequence {
   public:
    explicit Jobs(Executor& home) : home_(home) {}
    void Run(Task work, Task done) override {
      home_.Post(std::move(work));
      home_.Post(std::move(done));
    }

   private:
    Executor& home_;
  };

  std::deque<Task> tasks_;
};

}  // namespace

absl::Status AppendOffline(const storage::LogOptions& options, Disk& disk, Clock& clock,
                           Random random, const std::map<ShardId, storage::LogRecord>& records) {
  CallersThread thread;
  NullLogger logger;
  absl::Status failure;
  storage::Recovery unused;
  FLOTILLA_ASSIGN_OR_RETURN(
      const std::unique_ptr<storage::Log> log,
      storage::Log::Open(
          options, disk, clock, thread, thread, random, logger,
          [&failure](absl::Status why) { failure = std::move(why); }, &unused));
  size_t waiting = records.size();
  for (const auto& [shard, record] : records) {
    log->Enqueue(shard, record, [&waiting] { --waiting; });
  }
  log->Submit();
  thread.RunUntilIdle();
  FLOTILLA_RETURN_IF_ERROR(failure);
  if (waiting > 0) return absl::ResourceExhaustedError("the disk has no space for the log");
  log->Close([] {});
  thread.RunUntilIdle();
  return failure;
}

}  // namespace flotilla::node
