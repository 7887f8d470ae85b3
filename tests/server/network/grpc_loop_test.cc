#include "server/network/rpc/grpc_loop.h"

#include <functional>
#include <future>
#include <thread>
#include <vector>

#include "base/posix/posix_clock.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::server {

namespace {

class GrpcLoopTest : public testing::Test {
 protected:
  static bool Happens(std::promise<void>& event) {
    return event.get_future().wait_for(std::chrono::seconds(30)) == std::future_status::ready;
  }

  PosixClock clock_;
  std::promise<void> done_;
  grpc::Alarm alarm_;
  std::function<void()> again_;
  GrpcLoop loop_{clock_, "test"};
};

TEST_F(GrpcLoopTest, NoWakeUpIsLost) {
  std::vector<std::jthread> posters(3);
  for (std::jthread& poster : posters) {
    poster = std::jthread([this] {
      for (int i = 0; i < 2000; ++i) {
        const auto ran = std::make_shared<std::promise<void>>();
        loop_.executor().Post([ran] { ran->set_value(); });
        ASSERT_TRUE(Happens(*ran));
      }
    });
  }
}

TEST_F(GrpcLoopTest, EndlessTasksLeaveRoomForCompletions) {
  again_ = [this] { loop_.executor().Post(again_); };
  again_();
  alarm_.Set(loop_.queue(), std::chrono::system_clock::now(),
             Then([this](bool) { done_.set_value(); }));
  EXPECT_TRUE(Happens(done_));
}

TEST_F(GrpcLoopTest, EndlessCompletionsLeaveRoomForTimers) {
  again_ = [this] {
    alarm_.Set(loop_.queue(), gpr_time_0(GPR_CLOCK_MONOTONIC), Then([this](bool) { again_(); }));
  };
  loop_.executor().Post([this] {
    again_();
    loop_.executor().PostAt(clock_.Now() + std::chrono::milliseconds(5),
                            [this] { done_.set_value(); });
  });
  EXPECT_TRUE(Happens(done_));
}

}  // namespace

}  // namespace flotilla::server
