#include "bench/load/load.h"

#include <atomic>
#include <latch>
#include <memory>
#include <optional>
#include <thread>
#include <utility>

#include "absl/functional/function_ref.h"
#include "base/mutex.h"
#include "base/posix/posix_clock.h"
#include "base/status_macros.h"
#include "bench/ack_gaps.h"
#include "bench/process_cpu.h"
#include "chaos/programs/call_window.h"

namespace flotilla::bench {

namespace {

// What the callers share. An operation counts when its answer comes within the measured span.
class Run {
 public:
  Run(Store& store, const Workload& workload, const LoadOptions& options, LoadResult& result)
      : store_(store),
        workload_(workload),
        operations_(options.operations),
        seed_(options.seed),
        result_(result) {}

  Store& store() { return store_; }
  Random RandomOf(int caller) const { return Random((seed_ << 32) + caller); }
  MonoTime Now() const { return clock_.Now(); }
  // Returns the next operation, or nothing once the load is over.
  std::optional<Operation> Draw(Random& random) {
    if (stopped_ || (started_++ >= operations_ && operations_ > 0)) return std::nullopt;
    return workload_.Draw(random);
  }

  void Begin() {
    begin_ = result_.begin = Now();
    gaps_.emplace(begin_);
    measuring_ = true;
  }
  void End() {
    measuring_ = false;
    result_.span = Now() - begin_;
    result_.longest_gap = gaps_->TakeLongest(Now());
    result_.started = operations_ > 0 ? operations_ : started_.load();
  }
  void Stop() { stopped_ = true; }

  void Answer(MonoTime started, const absl::Status& status) {
    if (!status.ok()) {
      MutexLock lock(mu_);
      ++(measuring_ ? result_.failures : result_.unmeasured_failures);
      result_.first_failure.Update(status);
      return;
    }
    if (!measuring_) return;
    const MonoTime now = Now();
    gaps_->Acknowledged(now);
    result_.latencies.Record(now - started);
    const auto second = static_cast<size_t>((now - begin_) / std::chrono::seconds(1));
    if (second < result_.seconds.size()) result_.seconds[second].Record(now - started);
  }

 private:
  Store& store_;
  const Workload& workload_;
  const uint64_t operations_;
  const uint64_t seed_;
  const PosixClock clock_;
  std::atomic<uint64_t> started_{0};
  std::atomic<bool> stopped_{false};
  // Publishes the two members below it.
  std::atomic<bool> measuring_{false};
  MonoTime begin_;
  std::optional<AckGaps> gaps_;
  Mutex mu_;  // guards the failures in result_
  LoadResult& result_;
};

class Callers {
 public:
  virtual ~Callers() = default;
  // Returns when each has had the answer to its last operation.
  virtual void Join() = 0;
};

class ThreadCallers final : public Callers {
 public:
  ThreadCallers(Run& run, int count) {
    for (int i = 0; i < count; ++i) {
      threads_.emplace_back([&run, random = run.RandomOf(i)]() mutable {
        while (std::optional<Operation> operation = run.Draw(random)) {
          const MonoTime started = run.Now();
          run.Answer(started, run.store().Execute(*std::move(operation)));
        }
      });
    }
  }
  void Join() override {
    for (std::thread& thread : threads_) thread.join();
  }

 private:
  std::vector<std::thread> threads_;
};

class EventCallers final : public Callers {
 public:
  EventCallers(Run& run, int count) : run_(run), finished_(count) {
    for (int i = 0; i < count; ++i) callers_.push_back(std::make_unique<Caller>(run.RandomOf(i)));
    for (const auto& caller : callers_) Send(*caller);
  }
  void Join() override { finished_.wait(); }

 private:
  struct Caller {
    explicit Caller(Random r) : random(r) {}
    Random random;
    MonoTime started;
  };

  void Send(Caller& caller) {
    std::optional<Operation> operation = run_.Draw(caller.random);
    if (!operation.has_value()) return finished_.count_down();
    caller.started = run_.Now();
    run_.store().Start(*std::move(operation), [this, &caller](const absl::Status& status) {
      run_.Answer(caller.started, status);
      Send(caller);
    });
  }

  Run& run_;
  std::latch finished_;
  std::vector<std::unique_ptr<Caller>> callers_;
};

class OpenLoop final : public Callers {
 public:
  OpenLoop(Run& run, double per_second)
      : run_(run),
        thread_([this, per_second] { Send(std::chrono::duration<double>(1 / per_second)); }) {}

  void Join() override {
    thread_.join();
    calls_.Drain();
  }

 private:
  void Send(std::chrono::duration<double> interval) {
    Random random = run_.RandomOf(0);
    MonoTime due = run_.Now();
    while (std::optional<Operation> operation = run_.Draw(random)) {
      due += std::chrono::duration_cast<Duration>(interval);
      std::this_thread::sleep_for(due - run_.Now());
      calls_.Enter();
      run_.store().Start(*std::move(operation), [this, due](const absl::Status& status) {
        run_.Answer(due, status);
        calls_.Leave(Status());
      });
    }
  }

  Run& run_;
  chaos::CallWindow calls_{SIZE_MAX};
  std::thread thread_;
};

std::unique_ptr<Callers> StartCallers(Run& run, const LoadOptions& options) {
  if (options.per_second > 0) return std::make_unique<OpenLoop>(run, options.per_second);
  if (options.style == CallStyle::kThreads) {
    return std::make_unique<ThreadCallers>(run, options.callers);
  }
  return std::make_unique<EventCallers>(run, options.callers);
}

absl::Status Measure(Run& run, const LoadOptions& options, LoadResult& result,
                     absl::FunctionRef<void()> span) {
  FLOTILLA_ASSIGN_OR_RETURN(const Duration servers_before, CpuTimeOf(options.servers));
  const Duration generator_before = OwnCpuTime();
  result.seconds.resize(options.measured / std::chrono::seconds(1));
  run.Begin();
  span();
  run.End();
  FLOTILLA_ASSIGN_OR_RETURN(const Duration servers_after, CpuTimeOf(options.servers));
  result.server_cpu = servers_after - servers_before;
  result.generator_cpu = OwnCpuTime() - generator_before;
  return absl::OkStatus();
}

}  // namespace

absl::Status RunLoad(Store& store, const Workload& workload, const LoadOptions& options,
                     LoadResult* result) {
  Run run(store, workload, options, *result);
  if (options.operations > 0) {
    FLOTILLA_RETURN_IF_ERROR(
        Measure(run, options, *result, [&] { StartCallers(run, options)->Join(); }));
    result->seconds.resize(std::min(result->span, options.measured) / std::chrono::seconds(1));
    return absl::OkStatus();
  }
  const std::unique_ptr<Callers> callers = StartCallers(run, options);
  std::this_thread::sleep_for(options.warm_up);
  absl::Status measured =
      Measure(run, options, *result, [&] { std::this_thread::sleep_for(options.measured); });
  run.Stop();
  callers->Join();
  return measured;
}

}  // namespace flotilla::bench
