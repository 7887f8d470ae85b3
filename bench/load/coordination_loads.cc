#include "bench/load/coordination_loads.h"

#include <atomic>
#include <functional>
#include <future>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "base/posix/posix_clock.h"
#include "base/status_macros.h"
#include "bench/load/deliveries.h"
#include "bench/process_cpu.h"

namespace flotilla::bench {

namespace {

constexpr Duration kEventPatience = std::chrono::seconds(20);

// Lets RunLoad drive any call.
class FunctionStore final : public Store {
 public:
  explicit FunctionStore(std::function<void(Operation, Done)> call) : call_(std::move(call)) {}

 private:
  void Call(Operation operation, Done done) override {
    call_(std::move(operation), std::move(done));
  }

  const std::function<void(Operation, Done)> call_;
};

class StampingStore final : public Store {
 public:
  StampingStore(Store& store, Deliveries& deliveries) : store_(store), deliveries_(deliveries) {}

  // Also waits for the events.
  absl::Status Execute(Operation operation) override {
    FLOTILLA_RETURN_IF_ERROR(Store::Execute(std::move(operation)));
    return deliveries_.AwaitAll(kEventPatience);
  }

 private:
  void Call(Operation operation, Done done) override {
    deliveries_.Stamp(operation.value);
    store_.Start(std::move(operation), std::move(done));
  }

  Store& store_;
  Deliveries& deliveries_;
};

// Counts the watches that are open. Thread-safe.
class OpenWatches {
 public:
  void Report(const absl::Status& status) {
    MutexLock lock(mu_);
    failure_.Update(status);
    ++count_;
    changed_.NotifyAll();
  }
  absl::Status Await(size_t count) {
    MutexLock lock(mu_);
    while (count_ < count && failure_.ok()) {
      if (!changed_.WaitFor(mu_, kEventPatience))
        return absl::DeadlineExceededError(absl::StrCat("only ", count_, " watches have opened"));
    }
    return failure_;
  }

 private:
  Mutex mu_;
  CondVar changed_;
  size_t count_ ABSL_GUARDED_BY(mu_) = 0;
  absl::Status failure_ ABSL_GUARDED_BY(mu_);
};

// Fills in the span and the CPU time of `work`.
absl::Status MeasureSpan(const LoadOptions& options, LoadResult& result,
                         const std::function<absl::Status()>& work) {
  const PosixClock clock;
  FLOTILLA_ASSIGN_OR_RETURN(const Duration servers_before, CpuTimeOf(options.servers));
  const Duration generator_before = OwnCpuTime();
  const MonoTime begin = clock.Now();
  FLOTILLA_RETURN_IF_ERROR(work());
  result.span = clock.Now() - begin;
  FLOTILLA_ASSIGN_OR_RETURN(const Duration servers_after, CpuTimeOf(options.servers));
  result.server_cpu = servers_after - servers_before;
  result.generator_cpu = OwnCpuTime() - generator_before;
  result.started = result.latencies.count();
  return absl::OkStatus();
}

absl::StatusOr<std::vector<std::string>> GrantLeases(Coordinator& coordinator, size_t count) {
  constexpr size_t kThreads = 64;
  std::vector<std::string> leases(count);
  std::vector<std::future<absl::Status>> threads(kThreads);
  for (size_t first = 0; first < kThreads; ++first) {
    threads[first] = std::async(std::launch::async, [&, first]() -> absl::Status {
      for (size_t i = first; i < count; i += kThreads) {
        FLOTILLA_ASSIGN_OR_RETURN(leases[i], coordinator.Grant(absl::StrCat("lease/", i)));
      }
      return absl::OkStatus();
    });
  }
  for (auto& thread : threads) FLOTILLA_RETURN_IF_ERROR(thread.get());
  return leases;
}

// For calls that take nothing from their operation.
absl::Status RunCalls(const std::function<void(Store::Done)>& call, const LoadOptions& options,
                      LoadResult* result) {
  FunctionStore store([&call](const Operation&, Store::Done done) { call(std::move(done)); });
  return RunLoad(store, Workload({.mix = Mixes().at("get"), .key_bytes = 1, .keys = 1}), options,
                 result);
}

}  // namespace

absl::Status RunWatchLoad(Store& store, std::unique_ptr<Coordinator> coordinator,
                          const WatchLoad& watches, const Workload& workload, LoadOptions options,
                          LoadResult* result) {
  const PosixClock clock;
  Deliveries deliveries(clock, watches.watchers);
  OpenWatches open;
  // Its callbacks must end before the two objects above.
  const std::unique_ptr<Coordinator> watching = std::move(coordinator);
  const auto on_status = [&](const absl::Status& status) {
    open.Report(status);
    if (!status.ok()) deliveries.Fail(status);
  };
  for (size_t i = 0; i < watches.watchers; ++i) {
    watching->Watch({watches.key, watches.end, on_status,
                     [&deliveries, i](std::string_view value) { deliveries.Deliver(i, value); },
                     watches.share_streams});
  }
  FLOTILLA_RETURN_IF_ERROR(open.Await(watches.watchers));

  StampingStore stamping(store, deliveries);
  options.style = watches.awaits_events ? CallStyle::kThreads : CallStyle::kEvents;
  const auto write_for = [&](Duration time) {
    LoadOptions writes = options;
    writes.warm_up = Duration(0);
    writes.measured = time;
    const auto written = std::make_unique<LoadResult>();
    FLOTILLA_RETURN_IF_ERROR(RunLoad(stamping, workload, writes, written.get()));
    FLOTILLA_RETURN_IF_ERROR(written->first_failure);
    return deliveries.AwaitAll(kEventPatience);
  };
  FLOTILLA_RETURN_IF_ERROR(write_for(options.warm_up));
  deliveries.RecordInto(result->latencies);
  return MeasureSpan(options, *result, [&] { return write_for(options.measured); });
}

absl::Status RunIdleWatches(std::unique_ptr<Coordinator> coordinator, const IdleWatches& watches,
                            const LoadOptions& options, LoadResult* result) {
  constexpr size_t kOpeningMax = 256;
  const size_t watchers = watches.watchers;
  const PosixClock clock;
  OpenWatches open;
  // Its callbacks must end before the two objects above.
  const std::unique_ptr<Coordinator> watching = std::move(coordinator);
  for (size_t i = 0; i < watchers; ++i) {
    const std::string key = absl::StrCat("idle/", i);
    const auto on_status = [&, begin = clock.Now()](const absl::Status& status) {
      if (status.ok()) result->latencies.Record(clock.Now() - begin);
      open.Report(status);
    };
    watching->Watch({watches.of_prefixes ? key + "/" : key, watches.of_prefixes ? key + "0" : "",
                     on_status, [](std::string_view) {}, watches.share_streams});
    if (i >= kOpeningMax) FLOTILLA_RETURN_IF_ERROR(open.Await(i - kOpeningMax));
  }
  FLOTILLA_RETURN_IF_ERROR(open.Await(watchers));
  std::this_thread::sleep_for(options.warm_up);
  return MeasureSpan(options, *result, [&] {
    std::this_thread::sleep_for(options.measured);
    return open.Await(watchers);
  });
}

absl::Status RunRenewalLoad(Coordinator& coordinator, size_t leases, const LoadOptions& options,
                            LoadResult* result) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<std::string> ids, GrantLeases(coordinator, leases));
  std::atomic<size_t> next = 0;
  return RunCalls(
      [&](Store::Done done) { coordinator.Renew(ids[next++ % leases], std::move(done)); }, options,
      result);
}

absl::Status RunLockLoad(Coordinator& coordinator, const LoadOptions& options, LoadResult* result) {
  Mutex mu;  // guards the leases
  FLOTILLA_ASSIGN_OR_RETURN(std::vector<std::string> unused,
                            GrantLeases(coordinator, options.callers));
  std::atomic<uint64_t> last_token = 0;
  std::atomic<bool> has_fallen = false;
  const auto on_locked = [&](uint64_t token) {
    if (last_token.exchange(token) >= token) has_fallen = true;
  };
  const auto take_lease = [&] {
    MutexLock lock(mu);
    std::string lease = std::move(unused.back());
    unused.pop_back();
    return lease;
  };
  const auto give_back = [&](const std::string& lease) {
    MutexLock lock(mu);
    unused.push_back(lease);
  };
  const auto call = [&](Store::Done done) {
    const std::string lease = take_lease();
    coordinator.LockAndUnlock(
        "lock", lease, on_locked,
        [&give_back, lease, done = std::move(done)](const absl::Status& status) mutable {
          give_back(lease);
          done(status);
        });
  };
  FLOTILLA_RETURN_IF_ERROR(RunCalls(call, options, result));
  return has_fallen ? absl::DataLossError("a fencing token did not rise") : absl::OkStatus();
}

}  // namespace flotilla::bench
