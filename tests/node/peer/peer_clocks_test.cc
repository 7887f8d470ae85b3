// What a majority of wall clocks vouches for.
#include "node/peer/peer_clocks.h"

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "node/peer/envelope.h"
#include "tests/support/golden_file.h"
#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

class PeerClocksTest : public testing::Test {
 protected:
  static constexpr uint64_t kTrueMs = 1'000'000'000;
  static constexpr uint64_t kDayMs = 86'400'000;

  static std::vector<raft::Member> Members(const std::vector<uint64_t>& nodes) {
    std::vector<raft::Member> members;
    members.reserve(nodes.size());
    for (const uint64_t node : nodes) members.push_back({NodeId(node), ReplicaId(node + 10)});
    return members;
  }
  ClockQuestion Ask(uint64_t peer) {
    clocks_.OnConnected(NodeId(peer));
    return clocks_.Ask(NodeId(peer), now_).value_or(ClockQuestion());
  }
  void Hear(uint64_t peer, uint64_t unix_ms) {
    clocks_.OnAnswer(NodeId(peer), {Ask(peer), unix_ms}, now_);
  }
  PeerClocks::Verdict Consult(uint64_t own_ms) const {
    return clocks_.Consult(configuration_, now_, WallTime(std::chrono::milliseconds(own_ms)));
  }

  PeerClocks clocks_{NodeId(1), 77};
  raft::Configuration configuration_{.voters = Members({1, 2, 3})};
  MonoTime now_{std::chrono::hours(1)};
};

TEST_F(PeerClocksTest, OnlyManySlowAnswersProveALongerDistance) {
  const auto answer_after = [this](Duration time) {
    const ClockQuestion question = Ask(2);
    clocks_.OnAnswer(NodeId(2), {question, kTrueMs}, now_ += time);
    return clocks_.LongestRoundTrip(configuration_);
  };
  EXPECT_EQ(answer_after(30ms), 30ms);
  EXPECT_LT(answer_after(4s), 40ms);
  for (int answers = 0; answers < 30; ++answers) answer_after(140ms);
  EXPECT_EQ(answer_after(140ms), 140ms);
  EXPECT_EQ(answer_after(1ms), 1ms);
}

TEST_F(PeerClocksTest, OneWrongClockMovesNeitherBound) {
  Hear(2, kTrueMs);
  Hear(3, kTrueMs);
  for (const uint64_t own_ms : {kTrueMs - kDayMs, kTrueMs + kDayMs}) {
    EXPECT_TRUE(Consult(own_ms).is_final);
    EXPECT_EQ(Consult(own_ms).time.earliest_ms, kTrueMs);
    EXPECT_EQ(Consult(own_ms).time.latest_ms, kTrueMs + 2);
  }
}

TEST_F(PeerClocksTest, OnlyAMajorityOfVotersKnowsTheTime) {
  configuration_.learners = Members({4});
  Hear(4, kTrueMs);
  EXPECT_FALSE(Consult(kTrueMs).is_final);
  EXPECT_EQ(Consult(kTrueMs).time.latest_ms, 0);
  configuration_.voters = Members({1});
  EXPECT_TRUE(Consult(kTrueMs).is_final);
  configuration_.voters_outgoing = Members({1, 2, 3});
  EXPECT_FALSE(Consult(kTrueMs).is_final);
}

TEST_F(PeerClocksTest, TwoClocksThatDifferWaitAWhileForTheThird) {
  Hear(2, kTrueMs + kDayMs);
  EXPECT_FALSE(Consult(kTrueMs).is_final);
  now_ += std::chrono::seconds(5);
  Hear(2, kTrueMs + kDayMs);
  EXPECT_TRUE(Consult(kTrueMs).is_final);
  EXPECT_EQ(Consult(kTrueMs).time.earliest_ms, kTrueMs);
  EXPECT_EQ(Consult(kTrueMs).time.latest_ms, kTrueMs + kDayMs + 2);
}

TEST_F(PeerClocksTest, ASlowAnswerWidensTheBounds) {
  configuration_.voters = Members({2});
  const ClockQuestion question = Ask(2);
  now_ += std::chrono::seconds(3);
  clocks_.OnAnswer(NodeId(2), {question, kTrueMs}, now_);
  now_ += std::chrono::seconds(1);
  EXPECT_EQ(Consult(0).time.earliest_ms, kTrueMs + 1000);
  EXPECT_EQ(Consult(0).time.latest_ms, kTrueMs + 4002);
  now_ += std::chrono::seconds(7);
  EXPECT_EQ(Consult(0).time.latest_ms, 0);
}

TEST_F(PeerClocksTest, IgnoresAnswersToOlderQuestionsAndToAnotherProcess) {
  configuration_.voters = Members({2});
  const ClockQuestion older = Ask(2);
  now_ += std::chrono::seconds(1);
  Hear(2, kTrueMs);
  now_ += std::chrono::seconds(1);
  clocks_.OnAnswer(NodeId(2), {older, 5}, now_);
  clocks_.OnAnswer(NodeId(2), {{.process = 76, .asked = now_}, 5}, now_);
  EXPECT_EQ(Consult(0).time.earliest_ms, kTrueMs + 1000);
}

TEST_F(PeerClocksTest, AsksTwiceASecondOnceItHasAReading) {
  Ask(2);
  EXPECT_TRUE(clocks_.Ask(NodeId(2), now_).has_value());
  Hear(2, kTrueMs);
  EXPECT_FALSE(clocks_.Ask(NodeId(2), now_ + std::chrono::milliseconds(499)).has_value());
  EXPECT_TRUE(clocks_.Ask(NodeId(2), now_ + std::chrono::milliseconds(500)).has_value());
}

TEST(GoldenFormats, QuestionAndAnswerAboutTheClock) {
  const ClockAnswer answer{.question = {.process = 7, .asked = MonoTime(Duration(3))},
                           .unix_ms = 300};
  EnvelopeWriter writer;
  writer.Add(answer.question, MonoTime());
  writer.Add(answer, MonoTime());
  const std::string golden = tests::ReadGoldenFile("clock/node_clock_items.hex");
  EXPECT_EQ(tests::ToHex(writer.Take(3)), tests::ToHex(golden));
  std::vector<PeerItem> items;
  ASSERT_TRUE(ReadEnvelope(golden, MonoTime(), [&](PeerItem item) {
                items.push_back(std::move(item));
              }).ok());
  ASSERT_EQ(items.size(), 2u);
  EXPECT_EQ(std::get<ClockQuestion>(items[0]), answer.question);
  EXPECT_EQ(std::get<ClockAnswer>(items[1]), answer);
}

}  // namespace
}  // namespace flotilla::node
