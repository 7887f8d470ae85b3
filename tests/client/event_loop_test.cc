#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "base/posix/posix_clock.h"
#include "base/posix/posix_executor.h"
#include "client/shell/grpc_event_loop.h"
#include <grpcpp/create_channel.h>
#include <grpcpp/security/credentials.h>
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

// Completes the handshake of HTTP/2 without gRPC, whose server would poll the client's sockets too.
class BareServer {
 public:
  BareServer() {
    sockaddr_in address{.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof(address);
    auto* const generic = reinterpret_cast<sockaddr*>(&address);
    EXPECT_EQ(bind(sockets_[0], generic, size), 0);
    EXPECT_EQ(listen(sockets_[0], SOMAXCONN), 0);
    EXPECT_EQ(getsockname(sockets_[0], generic, &size), 0);
    endpoint_ = "ipv4:127.0.0.1:" + std::to_string(ntohs(address.sin_port));
  }
  ~BareServer() { std::ranges::for_each(sockets_, close); }

  std::shared_ptr<grpc::Channel> NewChannel() const {
    grpc::ChannelArguments arguments;
    arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
    arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
    return grpc::CreateCustomChannel(endpoint_, grpc::InsecureChannelCredentials(), arguments);
  }
  void AcceptAll() {
    constexpr std::array<char, 9> kEmptySettings = {0, 0, 0, 4};
    for (int fd = 0; (fd = accept(sockets_[0], nullptr, nullptr)) >= 0; sockets_.push_back(fd))
      EXPECT_EQ(write(fd, kEmptySettings.data(), kEmptySettings.size()), 9);
  }

 private:
  std::vector<int> sockets_ = {socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0)};
  std::string endpoint_;
};

TEST(GrpcEventLoop, LongTurnsDoNotStarveNewConnections) {
  BareServer server;
  std::vector<std::shared_ptr<grpc::Channel>> channels(32);
  for (auto& channel : channels) channel = server.NewChannel();
  const auto is_ready = [](const auto& one) { return one->GetState(true) == GRPC_CHANNEL_READY; };
  const PosixClock clock;
  int turns = 0;
  bool are_ready = false;
  std::promise<void> ready;
  GrpcEventLoop loop(clock, [&] {
    if (are_ready) return;
    ++turns;
    server.AcceptAll();
    are_ready = std::ranges::count_if(channels, is_ready) == std::ssize(channels);
    if (are_ready) return ready.set_value();
    const MonoTime busy_until = clock.Now() + std::chrono::milliseconds(20);
    while (clock.Now() < busy_until) continue;
    loop.Wake();
  });
  loop.Start();
  ready.get_future().wait();
  loop.Stop([] {});
  EXPECT_LT(turns, std::ssize(channels));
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
