#include "server/network/peer/send_queue.h"

#include <deque>
#include <string>

#include "flotilla/internal/v1/peer.pb.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace flotilla::server {
namespace {

using std::chrono::milliseconds;
using testing::ElementsAre;

constexpr size_t kMaxBytes = 64 << 20;

class SendQueueTest : public testing::Test {
 protected:
  bool Fill() { return queue_.Fill(request_, now_); }
  // The peer answers the first question at once.
  void Open() {
    queue_.SetAnswers(true);
    EXPECT_TRUE(Fill());
    EXPECT_TRUE(request_.asks());
    queue_.OnAnswer(0, now_);
  }

  MonoTime now_{std::chrono::seconds(1)};
  SendQueue queue_{kMaxBytes};
  internal::v1::StreamRequest request_;
};

TEST_F(SendQueueTest, PutsAllThatWaitsIntoOneRequest) {
  Open();
  EXPECT_FALSE(Fill());
  queue_.Push("a");
  queue_.Push("b");
  EXPECT_TRUE(Fill());
  EXPECT_THAT(request_.messages(), ElementsAre("a", "b"));
  EXPECT_FALSE(request_.asks());
  EXPECT_FALSE(Fill());
}

TEST_F(SendQueueTest, RefusesWhatDoesNotFit) {
  SendQueue queue(10);
  EXPECT_TRUE(queue.Push("12345678"));
  EXPECT_FALSE(queue.Push("123"));
  EXPECT_TRUE(queue.Push("12"));
}

TEST_F(SendQueueTest, TakesOneMessageThatIsLargerThanTheQueue) {
  SendQueue queue(10, /*takes_any_size=*/true);
  EXPECT_TRUE(queue.Push("12345"));
  EXPECT_TRUE(queue.Push(std::string(20, 'a')));
  EXPECT_FALSE(queue.Push(std::string(20, 'a')));
}

TEST_F(SendQueueTest, SendsNoMoreThanTheWindowUntilThePeerAnswers) {
  Open();
  const size_t window = SendWindow().size();
  queue_.Push(std::string(window + 1000, 'a'));
  EXPECT_TRUE(Fill());
  EXPECT_EQ(request_.messages(0).size(), window);
  EXPECT_TRUE(request_.unfinished());
  EXPECT_TRUE(request_.asks());
  EXPECT_FALSE(Fill());
  now_ += milliseconds(1);
  queue_.OnAnswer(window, now_);
  EXPECT_TRUE(Fill());
  EXPECT_THAT(request_.messages(), ElementsAre(std::string(1000, 'a')));
  EXPECT_FALSE(request_.unfinished());
}

TEST_F(SendQueueTest, AsksAgainWhenTheWindowIsStillFullAfterAnAnswer) {
  Open();
  queue_.Push(std::string(4 * SendWindow().size(), 'a'));
  EXPECT_TRUE(Fill());
  now_ += std::chrono::seconds(10);
  queue_.OnAnswer(1, now_);
  EXPECT_TRUE(Fill());
  EXPECT_TRUE(request_.asks());
  EXPECT_EQ(request_.messages_size(), 0);
}

TEST_F(SendQueueTest, AsksWhenItIsToldTo) {
  Open();
  EXPECT_EQ(queue_.open_question(), 0u);
  queue_.WantAnswer();
  EXPECT_EQ(queue_.open_question(), 2u) << "it may be unable to leave";
  EXPECT_TRUE(Fill());
  EXPECT_TRUE(request_.asks());
  EXPECT_EQ(queue_.open_question(), 2u);
  queue_.WantAnswer();
  EXPECT_FALSE(Fill()) << "one question at a time";
  queue_.OnAnswer(0, now_);
  EXPECT_EQ(queue_.open_question(), 0u);
}

TEST_F(SendQueueTest, GivesAnOlderPeerWholeMessagesAndNoQuestions) {
  queue_.SetAnswers(false);
  queue_.WantAnswer();
  EXPECT_FALSE(Fill());
  queue_.Push(std::string(SendQueue::kRequestBytes + 1, 'a'));
  queue_.Push("b");
  EXPECT_TRUE(Fill());
  EXPECT_EQ(request_.messages(0).size(), SendQueue::kRequestBytes + 1);
  EXPECT_EQ(request_.messages_size(), 1);
  EXPECT_FALSE(request_.unfinished() || request_.asks());
  EXPECT_TRUE(Fill());
  EXPECT_THAT(request_.messages(), ElementsAre("b"));
}

// A line that delivers in order, at a rate, to a peer that answers at once.
class Line {
 public:
  Line(double bytes_per_second, Duration delay) : rate_(bytes_per_second), delay_(delay) {}

  // Sends for `time` as much as the queue gives; returns how much arrived.
  uint64_t Run(Duration time) {
    const MonoTime end = now_ + time;
    const uint64_t before = arrived_;
    for (bool full = false; now_ < end; now_ += milliseconds(1)) {
      while (!full) full = !queue_.Push(std::string(256 << 10, 'a'));
      Deliver();
      internal::v1::StreamRequest request;
      while (queue_.Fill(request, now_)) {
        Send(request);
        full = false;
      }
    }
    return arrived_ - before;
  }

  // The most that waited in front of the line since the last call, as time.
  Duration TakeLongestWait() { return std::exchange(longest_wait_, Duration(0)); }
  void SetRate(double bytes_per_second) { rate_ = bytes_per_second; }

 private:
  struct Request {
    MonoTime arrives_at;
    size_t bytes = 0;
    bool asks = false;
  };

  void Send(const internal::v1::StreamRequest& request) {
    size_t bytes = 0;
    for (const std::string& message : request.messages()) bytes += message.size();
    free_at_ = std::max(free_at_, now_) +
               Duration(static_cast<int64_t>(1e9 * static_cast<double>(bytes) / rate_));
    longest_wait_ = std::max(longest_wait_, free_at_ - now_);
    under_way_.push_back({free_at_ + delay_, bytes, request.asks()});
  }

  void Deliver() {
    while (!under_way_.empty() && under_way_.front().arrives_at <= now_) {
      arrived_ += under_way_.front().bytes;
      if (under_way_.front().asks) answers_.push_back({now_ + delay_, arrived_});
      under_way_.pop_front();
    }
    while (!answers_.empty() && answers_.front().first <= now_) {
      queue_.OnAnswer(answers_.front().second, now_);
      answers_.pop_front();
    }
  }

  double rate_;
  const Duration delay_;
  MonoTime now_{std::chrono::seconds(1)};
  SendQueue queue_ = [] {
    SendQueue queue(8 << 20);
    queue.SetAnswers(true);
    return queue;
  }();
  std::deque<Request> under_way_;
  std::deque<std::pair<MonoTime, uint64_t>> answers_;
  MonoTime free_at_{};
  uint64_t arrived_ = 0;
  Duration longest_wait_{0};
};

TEST(SendWindow, LetsLittleWaitInFrontOfASlowLineAndStillFillsIt) {
  Line line(1.25e6, milliseconds(1));
  line.Run(std::chrono::seconds(2));
  line.TakeLongestWait();
  EXPECT_GT(line.Run(std::chrono::seconds(10)), 0.95 * 12.5e6);
  EXPECT_LT(line.TakeLongestWait(), milliseconds(250));
}

TEST(SendWindow, FollowsALineThatBecomesSlow) {
  Line line(100e6, milliseconds(1));
  line.Run(std::chrono::seconds(1));
  line.SetRate(1.25e6);
  line.Run(std::chrono::seconds(40));
  line.TakeLongestWait();
  line.Run(std::chrono::seconds(5));
  EXPECT_LT(line.TakeLongestWait(), milliseconds(250));
}

}  // namespace
}  // namespace flotilla::server
