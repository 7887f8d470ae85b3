// A history that was written and read back is judged as strictly as in memory.
#include "tests/simulation/history/history_writer.h"

#include <cstdio>
#include <memory>
#include <string>

#include "tests/simulation/history/history_checks.h"
#include "tests/simulation/history/random_history.h"
#include "tests/simulation/recording/recording_report.h"
#include "tests/simulation/recording/story.h"
#include <gtest/gtest.h>

namespace flotilla::simulation {
namespace {

constexpr size_t kValueBytesMax = 200;

std::string Written(const History& history) {
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::tmpfile(), std::fclose);
  WriteHistory(history, {.seed = 1, .value_bytes_max = kValueBytesMax}, file.get());
  std::string text(static_cast<size_t>(std::ftell(file.get())), '\0');
  std::rewind(file.get());
  EXPECT_EQ(std::fread(text.data(), 1, text.size(), file.get()), text.size());
  return text;
}

Verdict InMemory(const History& history) {
  Verdict verdict = Verdict::kValid;
  CheckHistory(history, {.value_bytes_max = kValueBytesMax},
               [&verdict](const std::string&, const Judgement& judgement) {
                 Worsen(verdict, judgement.verdict);
               });
  return verdict;
}

History HistoryOf(const History::Calls& calls) {
  History history;
  for (const HistoryCall& call : calls) history.Add(call);
  return history;
}

TEST(WrittenHistories, OfACorrectStoreAreValid) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    const RandomHistoryOptions options{.clients = static_cast<uint32_t>(seed % 12 + 1),
                                       .lost_percent = seed % 4 * 5,
                                       .value_bytes_max = kValueBytesMax};
    const History history = HistoryOf(RandomHistory(seed, options).Make());
    const RecordingReport report = Story::Judge(Written(history)).value();
    ASSERT_EQ(report.verdict, Verdict::kValid) << "seed " << seed << ": " << ToJson(report);
  }
}

TEST(WrittenHistories, WithAFalseAnswerAreInvalid) {
  int falsified = 0;
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    const RandomHistoryOptions options{
        .clients = 1, .lost_percent = 0, .stale_percent = 0, .value_bytes_max = kValueBytesMax};
    History::Calls calls = RandomHistory(seed, options).Make();
    HistoryCall& call = calls[seed % 150 + 20];
    if (call.refusal != Refusal::kNone || call.ran().empty()) continue;
    if (!Falsify(call.ran().front(), seed)) continue;
    ++falsified;
    const History history = HistoryOf(calls);
    ASSERT_EQ(InMemory(history), Verdict::kInvalid);
    ASSERT_EQ(Story::Judge(Written(history)).value().verdict, Verdict::kInvalid) << "seed " << seed;
  }
  EXPECT_GT(falsified, 100);
}

}  // namespace
}  // namespace flotilla::simulation
