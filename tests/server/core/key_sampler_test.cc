#include "server/core/gateway/key_sampler.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "kv/command.h"

namespace flotilla::server {
namespace {

class KeySamplerTest : public ::testing::Test {
 protected:
  void Read(std::string key) {
    sampler_.Count({.answer = {.received = now_},
                    .request = node::ReadRequest{.read = {.operation = kv::Get{std::move(key)}}}});
  }
  void Write(kv::Operation operation, OperationKind kind = kKindOf<kv::Put>) {
    const SharedBytes command = MakeBytes(kv::EncodeCommand({.operation = std::move(operation)}));
    sampler_.Count({.answer = {.kind = kind, .received = now_},
                    .request = node::WriteRequest{.command = command}});
  }
  std::vector<KeyRate> Rates() const { return sampler_.Rates(now_); }

  MonoTime now_{1h};
  KeySampler sampler_{nullptr};
};

TEST_F(KeySamplerTest, ALightLoadIsCountedExactlyAndThenForgotten) {
  EXPECT_TRUE(Rates().empty());
  for (int second = 0; second < 23; ++second, now_ += 1s) {
    for (int i = 0; i < 3; ++i) Read("a");
    Write(kv::Put{"a", "v"});
    Write(kv::Delete{"b"});
    Write(kv::DeleteRange{"c", "d"});
  }
  EXPECT_EQ(Rates(), (std::vector<KeyRate>{{"a", 3, 1}, {"b", 0, 1}}));
  now_ += 2 * KeySampler::kWindow;
  EXPECT_TRUE(Rates().empty());
  Read("later");
  EXPECT_EQ(Rates(), (std::vector<KeyRate>{{"later", 1, 0}}));
}

// The period is a power of two, like the stride.
TEST_F(KeySamplerTest, OnlyTheHotKeysOfAHeavyPeriodicLoadAreNamed) {
  for (int i = 0; i < 160'000; ++i, now_ += 50us) {
    Read(i % 4 == 0 ? "hot" : i % 32 == 1 ? "warm" : "cold" + std::to_string(i));
  }
  const std::vector<KeyRate> rates = Rates();
  ASSERT_EQ(rates.size(), 2U);
  EXPECT_EQ(rates[0].key, "hot");
  EXPECT_NEAR(rates[0].reads_per_second, 5000, 500);
  EXPECT_NEAR(rates[1].reads_per_second, 625, 160);
}

TEST_F(KeySamplerTest, RareKeysMakeRoomAndTheHotOneStays) {
  for (const size_t length : {size_t{8}, size_t{4096}}) {
    now_ += 1min;
    for (int i = 0; i < 5; ++i) Read("hot");
    std::vector<std::string> keys(2 * KeySampler::kMaxKeys);
    for (size_t i = 0; i < keys.size(); ++i) (keys[i] = std::to_string(i)).resize(length);
    sampler_.CountScript(keys, /*database=*/0, "", now_);
    EXPECT_LE(Rates().size(), std::min(KeySampler::kMaxKeys, KeySampler::kMaxBytes / length));
    EXPECT_EQ(Rates().back(), (KeyRate{"hot", 5, 0}));
  }
}

TEST_F(KeySamplerTest, ScriptsThatShareACommitCountOnceEach) {
  const std::vector<std::string> keys = {"n"};
  kv::TxnBody commit{.conditions = {{.kind = kv::Condition::Kind::kVersion, .key = "n"}}};
  for (int i = 0; i < 7; ++i) {
    sampler_.CountScript(keys, /*database=*/0, "", now_);
    commit.call.commands.push_back({"incr", "n"});
  }
  Write(kv::BeginTxn{commit}, kKindOf<kv::redis::Call>);
  EXPECT_EQ(Rates(), (std::vector<KeyRate>{{"n", 7, 7}}));
}

}  // namespace
}  // namespace flotilla::server
