#include "node/peer/broadcaster.h"

#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/limit.h"
#include "gtest/gtest.h"

namespace flotilla::node {
namespace {

// Node 1 sends to node 2.
class BroadcasterTest : public testing::Test, public Broadcaster::Listener {
 protected:
  using Texts = std::vector<std::string>;

  BroadcasterTest() {
    receiver_.SetListener(*this);
    StartSender(1);
  }

  std::string OnBroadcast(std::string_view payload) override {
    return heard_.emplace_back(payload);
  }
  void OnBroadcastsMissed(NodeId) override { heard_.emplace_back("missed"); }
  bool HasUnsentMessages() const override { return has_unsent_; }

  Broadcaster::Transmit Link(const bool& is_up) {
    return [this, &is_up](NodeId, const PeerItem& item) {
      ++items_;
      if (is_up) on_the_way_.push_back(item);
    };
  }
  void StartSender(uint64_t process) {
    sender_.emplace(process, Link(carries_messages_)).OnReachable(NodeId(2));
  }
  void Send(const std::string& payload) {
    sender_->Send(payload, [this](const Texts& answers) {
      answers_.push_back(answers.empty() ? "none" : answers[0]);
    });
    Deliver();
  }
  void Deliver() {
    for (; !on_the_way_.empty(); on_the_way_.pop_front()) {
      if (const auto* broadcast = std::get_if<Broadcast>(&on_the_way_.front())) {
        receiver_.OnBroadcast(NodeId(1), *broadcast);
      } else {
        sender_->OnAnswer(NodeId(2), std::get<BroadcastAnswer>(on_the_way_.front()));
      }
    }
  }
  void RunFor(Duration time) {
    for (; time > 0ms; time -= 50ms) {
      sender_->Tick(50ms);
      receiver_.Tick(50ms);
      Deliver();
    }
  }

  bool carries_messages_ = true;
  bool carries_answers_ = true;
  bool has_unsent_ = false;
  int items_ = 0;
  std::deque<PeerItem> on_the_way_;
  std::optional<Broadcaster> sender_;
  Broadcaster receiver_{9, Link(carries_answers_)};
  Texts heard_;
  Texts answers_;
};

TEST_F(BroadcasterTest, NothingIsSentBeforeTheFirstMessage) {
  RunFor(10s);
  sender_->Stop();
  EXPECT_EQ(items_, 0);
}

TEST_F(BroadcasterTest, LostMessagesAndAnswersAreRepairedInOrder) {
  carries_answers_ = false;
  Send("a");
  carries_messages_ = false;
  Send("b");
  RunFor(2s);
  carries_messages_ = carries_answers_ = true;
  Send("c");
  RunFor(20s);
  EXPECT_EQ(heard_, (Texts{"a", "b", "c"}));
  EXPECT_EQ(answers_, heard_);
}

TEST_F(BroadcasterTest, ASilentPeerIsSkippedAndLearnsOfTheGapWithoutAnotherMessage) {
  carries_messages_ = false;
  Send("a");
  RunFor(4100ms);
  Send("b");
  EXPECT_EQ(answers_, (Texts{"none", "none"}));
  carries_messages_ = true;
  RunFor(500ms);
  EXPECT_EQ(heard_, Texts{"missed"});
  Send("c");
  EXPECT_EQ(heard_, (Texts{"missed", "c"}));
}

TEST_F(BroadcasterTest, AnUnreachablePeerIsAwaitedOnlyBriefly) {
  carries_messages_ = false;
  sender_->OnUnreachable(NodeId(2));
  Send("a");
  RunFor(600ms);
  Send("b");
  EXPECT_EQ(answers_, (Texts{"none", "none"}));
  carries_messages_ = true;
  sender_->OnReachable(NodeId(2));
  Send("c");
  EXPECT_EQ(heard_, (Texts{"missed", "c"}));
}

TEST_F(BroadcasterTest, AMessageWaitsForAPeerThatHasNotBeenReachedYet) {
  carries_messages_ = false;
  sender_.emplace(2, Link(carries_messages_)).Expect(NodeId(2));
  Send("a");
  RunFor(400ms);
  EXPECT_EQ(answers_, Texts{});
  carries_messages_ = true;
  sender_->OnReachable(NodeId(2));
  Deliver();
  EXPECT_EQ(heard_, Texts{"a"});
  EXPECT_EQ(answers_, Texts{"a"});
}

TEST_F(BroadcasterTest, APeerThatIsNeverReachedIsAwaitedOnlyBriefly) {
  carries_messages_ = false;
  sender_.emplace(2, Link(carries_messages_)).Expect(NodeId(2));
  Send("a");
  RunFor(600ms);
  Send("b");
  EXPECT_EQ(answers_, (Texts{"none", "none"}));
}

TEST_F(BroadcasterTest, AStopThatCannotWaitForUnsentMessagesRevealsAGap) {
  sender_->SetListener(*this);
  has_unsent_ = true;
  EXPECT_FALSE(sender_->IsIdle());
  sender_->Stop();
  Deliver();
  EXPECT_EQ(heard_, Texts{"missed"});
}

TEST_F(BroadcasterTest, ASenderThatEndsWithoutAGoodbyeIsReportedOnce) {
  Send("a");
  sender_->Stop();
  StartSender(2);
  RunFor(20s);
  Send("b");
  StartSender(3);
  Send("c");
  StartSender(4);
  RunFor(20s);
  Send("d");
  EXPECT_EQ(heard_, (Texts{"a", "b", "missed", "c", "missed", "d"}));
}

TEST_F(BroadcasterTest, ACrashAloneIsNoKnownLoss) {
  receiver_.ReportOnlyKnownLosses(true);
  Send("a");
  StartSender(2);
  Send("b");
  StartSender(3);
  RunFor(20s);
  EXPECT_EQ(heard_, (Texts{"a", "b"}));
}

TEST_F(BroadcasterTest, ACrashBeforeAGapIsRepairedIsAKnownLoss) {
  receiver_.ReportOnlyKnownLosses(true);
  carries_messages_ = carries_answers_ = false;
  Send("a");
  carries_messages_ = true;
  Send("b");
  StartSender(2);
  RunFor(20s);
  EXPECT_EQ(heard_, Texts{"missed"});
}

TEST_F(BroadcasterTest, ALateMessageOfAnEarlierProcessRepeatsNothing) {
  receiver_.ReportOnlyKnownLosses(true);
  const Broadcast early{.process = 1, .number = 1, .payload = "a"};
  const Broadcast late{.process = 2, .number = 1, .payload = "b"};
  for (const Broadcast& one : {early, late, early, late}) receiver_.OnBroadcast(NodeId(1), one);
  EXPECT_EQ(heard_, (Texts{"a", "b"}));
}

// Node 3 has had both messages of node 1.
TEST_F(BroadcasterTest, AThirdNodeRevealsWhatACrashedSenderCannot) {
  for (const uint64_t process : {2, 3, 4}) {
    const uint64_t received = process == 4 ? 2 : 1;
    heard_.clear();
    receiver_.ReportOnlyKnownLosses(true);
    Broadcaster third(7, [this](NodeId to, const PeerItem& item) {
      if (to == NodeId(2)) receiver_.OnBroadcast(NodeId(3), std::get<Broadcast>(item));
    });
    third.ReportOnlyKnownLosses(true);
    for (const uint64_t number : {1, 2}) {
      const Broadcast message{.process = process, .number = number, .payload = "m"};
      third.OnBroadcast(NodeId(1), message);
      if (number <= received) receiver_.OnBroadcast(NodeId(1), message);
    }
    // In the first round the news comes before the receiver has noticed the silence itself.
    if (process == 2) third.OnReachable(NodeId(2));
    third.Tick(6s);
    receiver_.Tick(6s);
    third.OnReachable(NodeId(2));
    third.OnReachable(NodeId(2));
    EXPECT_EQ(heard_, (Texts{"m", received == 2 ? "m" : "missed"})) << process;
  }
}

TEST_F(BroadcasterTest, OnlyAWindowOfBytesIsUnanswered) {
  carries_answers_ = false;
  for (int i = 0; i < 6; ++i) Send(std::string(1 << 20, 'x'));
  EXPECT_EQ(heard_.size(), 4u);
  carries_answers_ = true;
  RunFor(100ms);
  EXPECT_EQ(heard_.size(), 6u);
}

TEST(GoldenFormats, BroadcastAndAnswer) {
  EnvelopeWriter writer;
  writer.Add(Broadcast{Broadcast::Kind::kMessage, 7, 6, 5, "m"}, MonoTime());
  writer.Add(BroadcastAnswer{true, 7, 6, "n"}, MonoTime());
  EXPECT_EQ(writer.Take(4).substr(3), "\x2a\1\7\6\5\1m\x2b\1\7\6\1n");
  writer.Add(Broadcast{Broadcast::Kind::kLastHeard, 7, 6, 0, "3"}, MonoTime());
  EXPECT_EQ(writer.Take(5).substr(3), std::string("\x2a\4\7\6\0\1\x33", 7));
}

}  // namespace
}  // namespace flotilla::node
