// The judge against random histories: all that a correct store can answer is accepted, in a time
// that grows with the length, and whatever is changed in an answer is found.
#include "tests/simulation/history/random_history.h"

#include <string>
#include <utility>

#include "tests/simulation/history/linearizability.h"
#include <gtest/gtest.h>

namespace flotilla::simulation {
namespace {

constexpr size_t kValueBytesMax = 200;

Judgement JudgeCalls(const History::Calls& calls) {
  const JudgeOptions options{.value_bytes_max = kValueBytesMax};
  Judgement judgement = CheckVersions(calls);
  if (judgement.verdict == Verdict::kValid) judgement = CheckLinearizable(calls, options);
  return judgement;
}

TEST(RandomHistories, OfACorrectStoreAreValid) {
  for (uint64_t seed = 1; seed <= 400; ++seed) {
    const RandomHistoryOptions options{.clients = static_cast<uint32_t>(seed % 12 + 1),
                                       .lost_percent = seed % 4 * 5,
                                       .value_bytes_max = kValueBytesMax};
    const Judgement judgement = JudgeCalls(RandomHistory(seed, options).Make());
    ASSERT_EQ(judgement.verdict, Verdict::kValid) << "seed " << seed << ": " << judgement.reason;
  }
}

TEST(RandomHistories, OfAHundredThousandCallsAreJudged) {
  for (uint64_t slot = 1; slot <= 40; ++slot) {
    const RandomHistoryOptions options{
        .calls = 2'500, .lost_percent = 2, .value_bytes_max = kValueBytesMax};
    const Judgement judgement = JudgeCalls(RandomHistory(slot, options).Make());
    ASSERT_EQ(judgement.verdict, Verdict::kValid) << "slot " << slot << ": " << judgement.reason;
  }
}

TEST(RandomHistories, WithAFalseAnswerAreInvalid) {
  int found = 0;
  int falsified = 0;
  for (uint64_t seed = 1; seed <= 400; ++seed) {
    const RandomHistoryOptions options{
        .clients = 1, .lost_percent = 0, .stale_percent = 0, .value_bytes_max = kValueBytesMax};
    History::Calls calls = RandomHistory(seed, options).Make();
    HistoryCall& call = calls[seed % 150 + 20];
    if (call.refusal != Refusal::kNone || call.ran().empty()) continue;
    if (!Falsify(call.ran().front(), seed)) continue;
    ++falsified;
    const Judgement judgement = JudgeCalls(calls);
    ASSERT_NE(judgement.verdict, Verdict::kUnknown) << "seed " << seed;
    found += judgement.verdict == Verdict::kInvalid ? 1 : 0;
  }
  EXPECT_GT(falsified, 200);
  EXPECT_EQ(found, falsified);
}

}  // namespace
}  // namespace flotilla::simulation
