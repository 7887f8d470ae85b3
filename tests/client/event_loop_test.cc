#include <chrono>
#include <future>
#include <thread>

#include "base/posix/posix_clock.h"
#include "base/posix/posix_executor.h"
#include "client/shell/grpc_event_loop.h"
#include <gtest/gtest.h>

namespace flotilla::client {
namespace {

TEST(GrpcEventLoop, EndsInWhateverItIsDoing) {
  const PosixClock clock;
  int lasts = 0;
  for (int i = 0; i < 2000; ++i) {
    GrpcEventLoop loop(clock, [] {});
    loop.Start();
    // A timer may wake the thread just when Stop is about to.
    loop.Post([&] { loop.PostAt(clock.Now() + std::chrono::microseconds(i % 100), [] {}); });
    loop.Stop([&] { ++lasts; });
  }
  EXPECT_EQ(lasts, 2000);
}

// The machine is suspended for an hour at `suspended_at`. Only the executor uses the clock.
class SuspendedClock final : public PosixClock {
 public:
  MonoTime Now() const override {
    const MonoTime now = PosixClock::Now();
    return now < suspended_at ? now : now + std::chrono::hours(1);
  }
  MonoTime suspended_at = MonoTime::max();
};

void SetTimerThenSuspend(SuspendedClock& clock, Executor& executor, std::promise<void>& fired) {
  executor.Post([&] {
    const MonoTime now = clock.Now();
    clock.suspended_at = now + std::chrono::milliseconds(20);
    executor.PostAt(now + std::chrono::hours(1), [&] { fired.set_value(); });
  });
  EXPECT_EQ(fired.get_future().wait_for(std::chrono::seconds(9)), std::future_status::ready);
}

TEST(GrpcEventLoop, TimersCountTheTimeThatTheMachineWasSuspended) {
  SuspendedClock clock;
  std::promise<void> fired;
  GrpcEventLoop loop(clock, [] {});
  loop.Start();
  SetTimerThenSuspend(clock, loop, fired);
  loop.Stop([] {});
}

TEST(PosixExecutor, TimersCountTheTimeThatTheMachineWasSuspended) {
  SuspendedClock clock;
  std::promise<void> fired;
  PosixExecutor executor(clock, "test");
  SetTimerThenSuspend(clock, executor, fired);
}

TEST(GrpcEventLoop, ACallerRunsItUntilAnotherThreadBringsWork) {
  const PosixClock clock;
  GrpcEventLoop loop(clock, [&loop] { loop.AllowParking(); });
  loop.Start();
  for (int i = 0; i < 200; ++i) {
    std::thread::id own;
    std::promise<std::thread::id> foreign;
    std::thread other;
    const auto start = [&] {
      loop.Post([&] {
        own = std::this_thread::get_id();
        other =
            std::thread([&] { loop.Post([&] { foreign.set_value(std::this_thread::get_id()); }); });
      });
    };
    while (!loop.RunOnThisThread(start, [] { return false; })) std::this_thread::yield();
    EXPECT_NE(foreign.get_future().get(), std::this_thread::get_id());
    EXPECT_EQ(own, std::this_thread::get_id());
    other.join();
  }
  loop.Stop([] {});
}

}  // namespace
}  // namespace flotilla::client
