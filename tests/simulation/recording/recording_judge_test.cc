// Planted anomalies of every kind are found, and the same histories without them are valid.
#include "tests/simulation/recording/recording_judge.h"

#include <string>

#include "tests/simulation/recording/story.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::simulation {
namespace {

constexpr char kOk[] = R"("type":"ok","value":null)";
constexpr char kFail[] = R"("type":"fail","error":"UNAVAILABLE NO_LEADER")";
constexpr char kInfo[] = R"("type":"info","error":"DEADLINE_EXCEEDED")";
constexpr char kMismatch[] = R"("type":"fail","error":"MISMATCH")";

std::string Ok(const std::string& value, int version = 0) {
  const std::string told = R"("type":"ok","value":)" + value;
  return version == 0 ? told : told + R"(,"version":)" + std::to_string(version);
}
std::string Asked(const std::string& f, const std::string& key, const std::string& value = "null") {
  return R"("f":")" + f + R"(","key":")" + key + R"(","value":)" + value;
}
std::string Write(const std::string& value) { return Asked("write", "k", '"' + value + '"'); }
const std::string kRead = Asked("read", "k");

TEST(RecordedRegister, AStaleReadIsFound) {
  const Story writes = Story().Tell(0, 1, Write("a"), kOk).Tell(2, 3, Write("b"), kOk);
  EXPECT_EQ(Story(writes).Tell(4, 5, kRead, Ok(R"("a")")).verdict(), Verdict::kInvalid);
  EXPECT_EQ(Story(writes).Tell(4, 5, kRead, Ok(R"("b")")).verdict(), Verdict::kValid);
}

TEST(RecordedRegister, AReadMayBeAsOldAsItSays) {
  const Story writes =
      Story().Tell(0, 1, Write("a"), kOk).Tell(2'000'000, 3'000'000, Write("b"), kOk);
  const auto stale = [&](const std::string& age) {
    return Story(writes)
        .Tell(9'000'000, 9'000'001, kRead + R"(,"read":"stale")", Ok(R"("a")") + age)
        .verdict();
  };
  EXPECT_EQ(stale(R"(,"staleness_ms":1)"), Verdict::kInvalid);
  EXPECT_EQ(stale(R"(,"staleness_ms":8)"), Verdict::kValid);
  EXPECT_EQ(stale(""), Verdict::kValid);
}

TEST(RecordedRegister, ALostWriteIsFound) {
  const auto story = [](const char* end) {
    return Story().Tell(0, 1, Write("a"), end).Tell(2, 3, kRead, Ok("null")).verdict();
  };
  EXPECT_EQ(story(kOk), Verdict::kInvalid);
  EXPECT_EQ(story(kInfo), Verdict::kValid);
  EXPECT_EQ(story(kFail), Verdict::kValid);
  EXPECT_EQ(story(""), Verdict::kValid) << "the run was over before the answer";
}

TEST(RecordedRegister, AReadOfAFailedWriteIsFound) {
  const auto story = [](const char* end) {
    return Story().Tell(0, 1, Write("a"), end).Tell(2, 3, kRead, Ok(R"("a")"));
  };
  const RecordingReport report = story(kFail).Judge().value();
  EXPECT_EQ(report.verdict, Verdict::kInvalid);
  EXPECT_THAT(report.findings.at(0).reason, ::testing::HasSubstr("told that it had failed"));
  EXPECT_EQ(story(kInfo).verdict(), Verdict::kValid);
  EXPECT_EQ(story("").verdict(), Verdict::kValid);
}

TEST(RecordedRegister, AValueThatNobodyWroteIsFound) {
  const Story writes = Story().Tell(0, 1, Write("a"), kOk);
  const RecordingReport report = Story(writes).Tell(2, 3, kRead, Ok(R"("x")")).Judge().value();
  EXPECT_EQ(report.verdict, Verdict::kInvalid);
  EXPECT_THAT(report.findings.at(0).reason, ::testing::HasSubstr("Nobody ever wrote that"));
  EXPECT_EQ(Story(writes).Tell(2, 3, kRead, Ok(R"("a")")).verdict(), Verdict::kValid);
}

TEST(RecordedRegister, AWriteThatHappensTwiceIsFound) {
  const auto story = [](const char* last) {
    return Story()
        .Tell(0, 1, Write("a"), kInfo)
        .Tell(2, 3, kRead, Ok(R"("a")"))
        .Tell(4, 5, Write("b"), kOk)
        .Tell(6, 7, kRead, Ok(last))
        .verdict();
  };
  EXPECT_EQ(story(R"("a")"), Verdict::kInvalid);
  EXPECT_EQ(story(R"("b")"), Verdict::kValid);
}

TEST(RecordedRegister, ACasThatSucceededOnAnotherValueIsFound) {
  const auto story = [](const std::string& pair, const char* end) {
    return Story().Tell(0, 1, Write("a"), kOk).Tell(2, 3, Asked("cas", "k", pair), end).verdict();
  };
  EXPECT_EQ(story(R"(["b","c"])", kOk), Verdict::kInvalid);
  EXPECT_EQ(story(R"([null,"c"])", kOk), Verdict::kInvalid);
  EXPECT_EQ(story(R"(["a","c"])", kOk), Verdict::kValid);
  EXPECT_EQ(story(R"(["a","c"])", kMismatch), Verdict::kInvalid);
  EXPECT_EQ(story(R"(["b","c"])", kMismatch), Verdict::kValid);
  EXPECT_EQ(story(R"(["a","c"])", kFail), Verdict::kValid);
}

TEST(RecordedRegister, AVersionThatGoesBackIsFound) {
  const auto story = [](int second) {
    return Story()
        .Tell(0, 1, Write("a"), Ok(R"("a")", 5))
        .Tell(2, 3, Write("b"), Ok(R"("b")", second))
        .Judge()
        .value();
  };
  const RecordingReport report = story(4);
  EXPECT_EQ(report.verdict, Verdict::kInvalid);
  EXPECT_EQ(report.findings.at(0).checker, "versions");
  EXPECT_EQ(story(6).verdict, Verdict::kValid);
}

TEST(RecordedRegister, WritesToOneSlotHaveVersionsInOrder) {
  const auto story = [](int second) {
    return Story()
        .Tell(0, 1, Asked("write", "{t}a", R"("a")"), Ok(R"("a")", 5))
        .Tell(2, 3, Asked("write", "{t}b", R"("b")"), Ok(R"("b")", second))
        .verdict();
  };
  EXPECT_EQ(story(4), Verdict::kInvalid);
  EXPECT_EQ(story(5), Verdict::kInvalid);
  EXPECT_EQ(story(6), Verdict::kValid);
}

TEST(RecordedCounter, AnIncrementThatHappensTwiceOrNeverIsFound) {
  const auto story = [](const char* last) {
    return Story("counter")
        .Tell(0, 1, Asked("increment", "n", "2"), Ok("2"))
        .Tell(2, 3, Asked("increment", "n", "1"), kInfo)
        .Tell(4, 5, Asked("read", "n"), Ok(last))
        .verdict();
  };
  EXPECT_EQ(story(R"("2")"), Verdict::kValid);
  EXPECT_EQ(story(R"("3")"), Verdict::kValid);
  EXPECT_EQ(story(R"("4")"), Verdict::kInvalid);
  EXPECT_EQ(story("null"), Verdict::kInvalid);
}

TEST(RecordedList, ElementsThatAreLostRepeatedOrInTwoOrdersAreFound) {
  const auto story = [](const char* first, const char* last) {
    return Story("append")
        .Tell(0, 9, Asked("append", "l", R"("1")"), kOk)
        .Tell(0, 9, Asked("append", "l", "2"), kOk)
        .Tell(10, 11, Asked("read-list", "l"), Ok(first))
        .Tell(12, 13, Asked("append", "l", R"("<3>")"), kInfo)
        .Tell(14, 15, Asked("read-list", "l"), Ok(last))
        .verdict();
  };
  EXPECT_EQ(story(R"(["1","2"])", R"(["1","2"])"), Verdict::kValid);
  EXPECT_EQ(story(R"(["2","1"])", R"(["2","1","<3>"])"), Verdict::kValid);
  EXPECT_EQ(story(R"(["1","2"])", R"(["1"])"), Verdict::kInvalid) << "lost";
  EXPECT_EQ(story(R"([])", R"(["1","2"])"), Verdict::kInvalid) << "lost for a while";
  EXPECT_EQ(story(R"(["1","2","2"])", R"(["1","2","2"])"), Verdict::kInvalid) << "repeated";
  EXPECT_EQ(story(R"(["1","2"])", R"(["1","2","<3>","<3>"])"), Verdict::kInvalid) << "repeated";
  EXPECT_EQ(story(R"(["1","2"])", R"(["2","1"])"), Verdict::kInvalid) << "two orders";
}

TEST(RecordedBank, MoneyThatIsMadeOrLostIsFound) {
  const auto story = [](const char* balances, const char* end) {
    return Story("bank")
        .Tell(0, 1, Asked("batch", "t", R"([["write","{t}/a","10"],["write","{t}/b","10"]])"), kOk)
        .Tell(2, 5, Asked("transfer", "t", R"(["a","b",3])"), end)
        .Tell(6, 7, Asked("read-accounts", "t", R"({"a":null,"b":null,"c":null})"), Ok(balances))
        .verdict();
  };
  EXPECT_EQ(story(R"({"a":7,"b":13,"c":null})", kOk), Verdict::kValid);
  EXPECT_EQ(story(R"({"a":7,"b":13,"c":null})", kInfo), Verdict::kValid);
  EXPECT_EQ(story(R"({"a":10,"b":10,"c":null})", kInfo), Verdict::kValid);
  EXPECT_EQ(story(R"({"a":10,"b":10,"c":null})", kMismatch), Verdict::kValid);
  EXPECT_EQ(story(R"({"a":10,"b":10,"c":null})", kOk), Verdict::kInvalid) << "never happened";
  EXPECT_EQ(story(R"({"a":10,"b":13,"c":null})", kInfo), Verdict::kInvalid) << "made";
  EXPECT_EQ(story(R"({"a":7,"b":10,"c":null})", kOk), Verdict::kInvalid) << "lost";
  EXPECT_EQ(story(R"({"a":4,"b":16,"c":null})", kOk), Verdict::kInvalid) << "twice";
}

TEST(RecordedGroup, ABatchIsReadWholeOrNotAtAll) {
  const auto story = [](const char* values) {
    return Story("batch")
        .Tell(0, 9, Asked("batch", "t", R"([["write","{t}a","1"],["write","{t}b","1"]])"), kInfo)
        .Tell(2, 5, Asked("read-many", "t", R"(["{t}a","{t}b"])"), Ok(values))
        .verdict();
  };
  EXPECT_EQ(story(R"({"{t}a":"1","{t}b":"1"})"), Verdict::kValid);
  EXPECT_EQ(story(R"({"{t}a":null,"{t}b":null})"), Verdict::kValid);
  EXPECT_EQ(story(R"({"{t}a":"1","{t}b":null})"), Verdict::kInvalid);
}

// Elements 1 and 2 are there all along, 3 is gone before, 4 comes meanwhile.
Story Elements() {
  return Story("set")
      .Tell(0, 1, Asked("add", "{s}/1", R"("1")"), kOk)
      .Tell(0, 1, Asked("add", "{s}/2", R"("2")"), kOk)
      .Tell(0, 1, Asked("add", "{s}/3", R"("3")"), kOk)
      .Tell(2, 3, Asked("delete", "{s}/3"), kOk)
      .Tell(11, 15, Asked("add", "{s}/4", R"("4")"), kOk);
}

TEST(RecordedSet, AScanMayOrMayNotSeeWhatComesMeanwhile) {
  const auto story = [](const char* elements) {
    return Elements().Tell(10, 20, Asked("read-all", "s"), Ok(elements)).Judge().value();
  };
  EXPECT_EQ(story(R"(["1","2"])").verdict, Verdict::kValid);
  EXPECT_EQ(story(R"(["1","2","4"])").verdict, Verdict::kValid);
  EXPECT_EQ(story(R"(["1","4"])").verdict, Verdict::kInvalid) << "misses one";
  EXPECT_EQ(story(R"(["1","2","3"])").verdict, Verdict::kInvalid) << "shows a deleted one";
  EXPECT_EQ(story(R"(["1","2","5"])").verdict, Verdict::kInvalid) << "nobody added that";
  const RecordingReport repeated = story(R"(["1","2","2"])");
  EXPECT_EQ(repeated.verdict, Verdict::kInvalid);
  EXPECT_EQ(repeated.findings.at(0).checker, "counts");
}

TEST(RecordedSet, AScanThatIsWrongAboutManyKeysIsOneFinding) {
  const RecordingReport report =
      Elements().Tell(10, 20, Asked("read-all", "s"), Ok(R"(["3"])")).Judge().value();
  ASSERT_EQ(report.findings.size(), 1u);
  EXPECT_THAT(report.findings[0].reason, ::testing::HasSubstr("about 2 other keys"));
}

TEST(RecordedSet, AScanOfRowsIsJudgedByTheSameRule) {
  const auto story = [](const char* limit, const char* rows) {
    const std::string range = R"("f":"scan","value":{"from":"{s}/","to":"{s}/9","limit":)";
    return Elements().Tell(10, 20, range + limit + "}", Ok(rows)).verdict();
  };
  EXPECT_EQ(story("null", R"([["{s}/1","1"],["{s}/2","2"]])"), Verdict::kValid);
  EXPECT_EQ(story("null", R"([["{s}/1","1"]])"), Verdict::kInvalid);
  EXPECT_EQ(story("1", R"([["{s}/1","1"]])"), Verdict::kValid) << "it was to stop there";
  EXPECT_EQ(story("1", R"([["{s}/2","2"]])"), Verdict::kInvalid);
  EXPECT_EQ(story("null", R"([["{s}/1","1"],["{s}/2","7"]])"), Verdict::kInvalid);
  EXPECT_EQ(story("null", R"([["{s}/2","2"],["{s}/1","1"]])"), Verdict::kInvalid) << "no order";
}

TEST(RecordedRiddle, MakesTheRunUnknown) {
  const RecordingReport report = Story()
                                     .Tell(0, 1, Write("a"), kOk)
                                     .Tell(2, 3, Asked("rotate", "k"), kOk)
                                     .Tell(4, 5, kRead, Ok(R"("b")"))
                                     .Judge()
                                     .value();
  EXPECT_EQ(report.verdict, Verdict::kUnknown);
  EXPECT_EQ(report.unknown_keys, 1u);
  ASSERT_EQ(report.findings.size(), 1u);
  EXPECT_THAT(report.findings[0].reason, ::testing::HasSubstr("\"rotate\""));
  EXPECT_THAT(report.findings[0].events, ::testing::ElementsAre(2, 3));
}

TEST(RecordedFinding, IsTheShortestWindowThatFails) {
  Story story;
  for (int i = 0; i < 100; ++i) {
    story.Tell(10 * i, 10 * i + 1, Write(std::to_string(i)), kOk);
    const int seen = i == 50 ? 48 : i;
    story.Tell(10 * i + 2, 10 * i + 3, kRead, Ok('"' + std::to_string(seen) + '"'));
  }
  const RecordingReport report = story.Judge().value();
  ASSERT_EQ(report.findings.size(), 1u);
  const Finding& finding = report.findings[0];
  EXPECT_EQ(finding.key, "k");
  EXPECT_EQ(finding.workload, "register");
  EXPECT_EQ(finding.checker, "linearizability");
  EXPECT_EQ(finding.end.count(), 503);
  // Two calls a round, with two events each; the read is the second.
  EXPECT_THAT(finding.events, ::testing::Contains(50 * 4 + 2));
  EXPECT_THAT(finding.events, ::testing::Contains(50 * 4 + 3));
  EXPECT_LE(finding.events.back(), 50u * 4 + 3);
  EXPECT_LE(finding.events.size(), 40u);
}

TEST(RecordingReport, IsOneLineOfJson) {
  const Story story = Story().Tell(0, 1, Write("a"), kOk).Tell(2, 3, kRead, Ok("null"));
  EXPECT_EQ(ToJson(story.Judge().value()),
            R"({"verdict":"invalid","operations":2,"unknown_keys":0,"workloads":{"register":)"
            R"({"verdict":"invalid","keys":1,"unknown_keys":0}},"findings":[{"workload":)"
            R"("register","checker":"linearizability","verdict":"invalid","key":"k","reason":)"
            R"("process 2: read k -> null. The last change that ended before was that of )"
            R"(process 1: write k \"a\" -> null.","events":[0,1,2,3],"begin":0,"end":3}]})");
}

}  // namespace
}  // namespace flotilla::simulation
