// What is no history is refused with the line that is wrong.
#include "tests/simulation/recording/recording.h"

#include <string>

#include "tests/simulation/recording/story.h"
#include <gtest/gtest.h>

namespace flotilla::simulation {
namespace {

constexpr char kHeader[] = "{\"format\":\"flotilla-history/1\"}\n";

std::string Complaint(const std::string& text) {
  return std::string(Story::Judge(text).status().message());
}

TEST(Recording, WithoutEventsIsValid) {
  const RecordingReport report = Story::Judge(kHeader).value();
  EXPECT_EQ(report.verdict, Verdict::kValid);
  EXPECT_EQ(report.operations, 0u);
}

TEST(Recording, BeginsWithItsFormat) {
  for (const char* text : {"", "\n", "{}\n", "[]\n", "{\"format\":\"other/1\"}\n", "\xff\xfe"}) {
    EXPECT_EQ(Complaint(text),
              "line 1: no history begins so: it lacks \"format\":\"flotilla-history/1\"");
  }
}

TEST(Recording, NamesTheLineThatIsWrong) {
  const std::string first =
      R"({"index":0,"time":5,"process":1,"type":"invoke","f":"read","key":"k","value":null})"
      "\n";
  const auto second = [&](const std::string& line) { return Complaint(kHeader + first + line); };
  EXPECT_EQ(second("{\"index\":1,\"ti"), "line 3: it is cut off in the middle");
  EXPECT_EQ(second("{\"index\":1,\"ti\n"), "line 3: it is no JSON");
  EXPECT_EQ(second("\n"), "line 3: it is no JSON");
  EXPECT_EQ(second("7\n"), "line 3: it is no object");
  EXPECT_EQ(second("{}\n"), "line 3: \"index\" is missing");
  EXPECT_EQ(second(R"({"index":"1"})"), "line 3: \"index\" is no whole number");
  EXPECT_EQ(second(R"({"index":-1})"), "line 3: \"index\" is no whole number");
  EXPECT_EQ(second(R"({"index":1})"), "line 3: \"time\" is missing");
  EXPECT_EQ(second(R"({"index":2,"time":6,"process":1,"type":"ok"})"),
            "line 3: its index is 2 and not 1");
  EXPECT_EQ(second(R"({"index":1,"time":6,"process":1,"type":"done"})"),
            "line 3: there is no type \"done\"");
  EXPECT_EQ(second(R"({"index":1,"time":6,"process":2,"type":"ok"})"),
            "line 3: an answer to process 2, which has asked nothing");
  EXPECT_EQ(second(R"({"index":1,"time":6,"process":1,"type":"invoke","f":"read"})"),
            "line 3: process 1 asks before it has an answer");
  EXPECT_EQ(second(R"({"index":1,"time":4,"process":1,"type":"ok"})"),
            "line 3: an answer that is older than its question");
  EXPECT_EQ(second(R"({"index":1,"time":6,"process":1,"type":"ok","value":{"a":1}})"),
            "line 3: where a text belongs stands {\"a\":1}");
}

TEST(Recording, WithoutWhatAnOperationNeedsIsRefused) {
  const auto complaint = [](const std::string& asked, const std::string& value) {
    return Complaint(Story().Tell(0, 1, asked, R"("type":"ok","value":)" + value).text());
  };
  EXPECT_EQ(complaint(R"("f":"read")", "null"), "line 3: \"key\" is missing");
  EXPECT_EQ(complaint(R"("f":"cas","key":"k","value":"a")", "null"),
            "line 3: where a list of 2 belongs stands \"a\"");
  EXPECT_EQ(complaint(R"("f":"transfer","key":"k","value":["a","b"])", "null"),
            "line 3: where a list of 3 belongs stands [\"a\",\"b\"]");
  EXPECT_EQ(complaint(R"("f":"read-many","key":"k","value":["a","b"])", R"({"a":"1"})"),
            "line 3: there is no answer for b");
  EXPECT_EQ(complaint(R"("f":"scan","value":{"from":"","to":""})", "7"),
            "line 3: where a list belongs stands 7");
}

TEST(Recording, OfMuchNestingIsRead) {
  const std::string deep(100'000, '[');
  EXPECT_EQ(Complaint(kHeader + deep + "\n"), "line 2: it is no JSON");
  EXPECT_EQ(Complaint(kHeader + deep + std::string(deep.size(), ']') + "\n"),
            "line 2: it is no object");
}

TEST(Recording, PassesOverTheNemesis) {
  const std::string fault =
      R"({"index":0,"time":5,"process":"nemesis","type":"info","f":"kill","value":"node 1"})";
  EXPECT_EQ(Story::Judge(kHeader + fault).value().operations, 0u);
}

}  // namespace
}  // namespace flotilla::simulation
