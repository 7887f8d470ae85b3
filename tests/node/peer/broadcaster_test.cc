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
}

}  // namespace
}  // namespace flotilla::node
