#include "node/requests/divided_get.h"

#include <algorithm>
#include <numeric>
#include <optional>
#include <string>
#include <vector>

#include "node/api/errors.h"
#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

class DividedGetTest : public testing::Test {
 protected:
  std::vector<PendingRead> Divide(std::vector<std::string> keys,
                                  const std::vector<KeyPlaces>& parts, uint64_t max_bytes = 100) {
    PendingRead batch;
    batch.request.read.operation = kv::BatchGet{.keys = std::move(keys)};
    batch.done = [this](ReadReply reply) { answers_.push_back(std::move(reply)); };
    return DivideGet(std::move(batch), parts, max_bytes);
  }
  // Every key has itself for a value; "-" is absent.
  static void Serve(PendingRead& part, Duration lag = {}) {
    ReadReply reply{.error = {}, .result = {}, .lag = lag};
    for (const std::string& key : std::get<kv::BatchGet>(part.request.read.operation).keys) {
      reply.result.rows.push_back(key == "-" ? std::nullopt
                                             : std::optional(kv::Row{.key = key, .value = key}));
    }
    part.Answer(std::move(reply));
  }

  std::vector<ReadReply> answers_;
};

TEST_F(DividedGetTest, RowsComeInTheOrderOfTheKeys) {
  std::vector<PendingRead> parts = Divide({"a", "b", "-", "d"}, {{3, 0}, {1, 2}});
  ASSERT_EQ(parts.size(), 2u);
  Serve(parts[1], std::chrono::seconds(2));
  EXPECT_TRUE(answers_.empty());
  Serve(parts[0], std::chrono::seconds(1));
  ASSERT_EQ(answers_.size(), 1u);
  const auto& rows = answers_[0].result.rows;
  ASSERT_EQ(rows.size(), 4u);
  EXPECT_EQ(rows[0]->value, "a");
  EXPECT_EQ(rows[1]->value, "b");
  EXPECT_FALSE(rows[2].has_value());
  EXPECT_EQ(rows[3]->value, "d");
  EXPECT_EQ(answers_[0].lag, std::chrono::seconds(2));
}

TEST_F(DividedGetTest, OneFailureIsTheAnswer) {
  std::vector<PendingRead> parts = Divide({"a", "b"}, {{0}, {1}});
  parts[0].Answer({.error = DeadlineExceeded(Outcome::kNotApplied), .result = {}, .lag = {}});
  Serve(parts[1]);
  ASSERT_EQ(answers_.size(), 1u);
  EXPECT_EQ(answers_[0].error.reason, Reason::kDeadlineExceeded);
}

TEST_F(DividedGetTest, TheLimitIsOfAllRowsTogether) {
  const std::string large(30, 'x');
  std::vector<PendingRead> parts = Divide({large, large}, {{0}, {1}});
  Serve(parts[0]);
  Serve(parts[1]);
  ASSERT_EQ(answers_.size(), 1u);
  EXPECT_EQ(answers_[0].error.reason, Reason::kInvalidRequest);
  EXPECT_NE(answers_[0].error.message.find("100"), std::string::npos);
}

TEST_F(DividedGetTest, HalvesHaveEveryKeyOnceAndNoSlotTwice) {
  std::vector<std::string> keys;
  for (int i = 0; i < 31; ++i) keys.push_back("k" + std::to_string(i));
  const std::vector<KeyPlaces> halves = HalvesBySlot(keys);
  ASSERT_EQ(halves.size(), 2u);
  KeyPlaces all(halves[0]);
  all.insert(all.end(), halves[1].begin(), halves[1].end());
  std::sort(all.begin(), all.end());
  KeyPlaces expected(keys.size());
  std::iota(expected.begin(), expected.end(), 0);
  EXPECT_EQ(all, expected);
  EXPECT_EQ(HalvesBySlot({"{t}a", "{t}b", "{t}c"}).size(), 1u);
  EXPECT_EQ(HalvesBySlot({"{t}a", "{t}b", "c"}).size(), 2u);
  EXPECT_EQ(HalvesBySlot({"a", "{t}b", "{t}c"}).size(), 2u);
}

}  // namespace
}  // namespace flotilla::node
