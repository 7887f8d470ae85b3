// Import and export on a store in memory. tests/integration/cli/test_import.py has the file forms.
#include "base/random.h"
#include "tests/cli/cli_fixture.h"
#include <gmock/gmock.h>

namespace flotilla::cli {

namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

TEST_F(CliTest, ImportReadsJsonLinesAndTabSeparatedLines) {
  const Ran json = Run({"import"},
                       "{\"key\":\"a\",\"value\":\"1\"}\n\n"
                       "{\"key\":{\"base64\":\"/w==\"},\"value\":\"\\u00e4\"}\n");
  EXPECT_EQ(json.code, 0) << json.err;
  EXPECT_THAT(json.err, StartsWith("imported 2 records"));
  EXPECT_EQ(Run({"import"}, "b\ttwo\\nlines\nc\t\n").code, 0);
  EXPECT_EQ(Run({"get", "b"}).out, "two\nlines\n");
  EXPECT_EQ(Run({"get", "\xff"}).out, "ä\n");
  EXPECT_EQ(Run({"scan", "--count"}).out, "4\n");
}

TEST_F(CliTest, ImportKeepsTheOrderOfRecordsOfOneKey) {
  std::string lines;
  for (int i = 0; i < 100; ++i) lines += "k\t" + std::to_string(i) + "\n";
  EXPECT_EQ(Run({"import"}, lines).code, 0);
  EXPECT_EQ(Run({"get", "k"}).out, "99\n");
}

TEST_F(CliTest, ImportStopsAtTheFirstBadLineAndSaysHowToGoOn) {
  const Ran ran = Run({"import"}, "a\t1\nb\t2\nno tab\nc\t3\n");
  EXPECT_EQ(ran.code, 2);
  EXPECT_THAT(ran.err, HasSubstr("import, line 3"));
  EXPECT_THAT(ran.err, HasSubstr("no tab between key and value"));
  EXPECT_THAT(ran.err, HasSubstr("--skip 2 "));
  EXPECT_EQ(Run({"scan", "--keys-only"}).out, "a\nb\n");
  EXPECT_EQ(Run({"import", "--skip", "2"}, "a\t1\nb\t2\nc\t3\n").code, 0);
  EXPECT_EQ(Run({"scan", "--keys-only"}).out, "a\nb\nc\n");
}

TEST_F(CliTest, ImportThatFailsSaysHowManyAreStored) {
  FailNext(StatusCode::kUnavailable, reason::kNoLeader, Outcome::kNotApplied);
  const Ran ran = Run({"import"}, "a\t1\nb\t2\n");
  EXPECT_EQ(ran.code, 4);
  EXPECT_THAT(ran.err, HasSubstr("import, record 1"));
  EXPECT_THAT(ran.err, HasSubstr("--skip 0 "));
}

TEST_F(CliTest, ImportThatFailsBeforeTheEndSaysHowManyAreStored) {
  FailNext(StatusCode::kUnavailable, reason::kNoLeader, Outcome::kNotApplied);
  const Ran ran = Run({"import", "--in-flight", "1"}, "a\t1\nb\t2\nc\t3\n");
  EXPECT_EQ(ran.code, 4);
  EXPECT_THAT(ran.err, HasSubstr("import, record 1"));
  EXPECT_THAT(ran.err, HasSubstr("--skip 0 "));
}

TEST_F(CliTest, ImportCountsNothingBehindARecordThatFailed) {
  FailNext(StatusCode::kUnavailable, reason::kNoLeader, Outcome::kNotApplied);
  const Ran ran = Run({"import"}, "a\t1\nb\t2\na\t3\nc\t4\n");
  EXPECT_EQ(ran.code, 4);
  EXPECT_THAT(ran.err, HasSubstr("--skip 0 "));
}

TEST_F(CliTest, ImportNamesARecordThatFailsBehindTheLastLine) {
  FailNext(StatusCode::kUnavailable, reason::kNoLeader, Outcome::kNotApplied);
  const Ran ran = Run({"import"}, "a\t1\nb\t2\n\t3\nd\t4\n");
  EXPECT_THAT(ran.err, HasSubstr("import, record 1"));
  const Ran empty_key = Run({"import"}, "a\t1\nb\t2\n\t3\nd\t4\n");
  EXPECT_EQ(empty_key.code, 2);
  EXPECT_THAT(empty_key.err, HasSubstr("import, record 3"));
  EXPECT_THAT(empty_key.err, HasSubstr("--skip 2 "));
}

TEST_F(CliTest, ADashIsStandardInputAndOutput) {
  EXPECT_EQ(Run({"import", "-"}, "a\t1\n").code, 0);
  EXPECT_EQ(Run({"export", "-", "--format", "tab"}).out, "a\t1\n");
}

TEST_F(CliTest, ExportWritesWhatImportReads) {
  (void)Run({"put", "text", "tab\tand \"quotes\""});
  (void)Run({"put", "\x01\xff", std::string("\0\n\\", 3)});
  (void)Run({"put", "{tag}", "v"});
  const Ran before = Run({"scan", "-o", "json", "--keys-only"});
  for (const char* format : {"json", "tab"}) {
    const Ran exported = Run({"export", "--format", format});
    EXPECT_EQ(exported.code, 0);
    (void)Run({"del", "--from", "", "--to", "\xff"});
    EXPECT_EQ(Run({"scan", "--count"}).out, "0\n");
    EXPECT_EQ(Run({"import"}, exported.out).code, 0);
    EXPECT_EQ(Run({"get", "text"}).out, "tab\tand \"quotes\"\n");
    EXPECT_EQ(Run({"get", "\x01\xff", "-o", "raw"}).out, std::string("\0\n\\", 3));
  }
}

TEST_F(CliTest, AnyBytesSurviveExportAndImport) {
  Random random(7);
  for (int i = 0; i < 500; ++i) {
    std::string bytes(1 + random.Below(20), '\0');
    for (char& c : bytes) c = static_cast<char>(random.Below(256));
    ASSERT_TRUE(store_.Put(bytes, bytes).ok());
  }
  const std::string before = Run({"scan"}).out;
  for (const char* format : {"json", "tab"}) {
    for (const char* count : {"--count", "--no-count"}) {
      const Ran exported = Run({"export", "--format", format, count});
      ASSERT_EQ(Run({"del", "--all"}).code, 0);
      EXPECT_THAT(Run({"import"}, exported.out).err, StartsWith("imported"));
      EXPECT_EQ(Run({"scan"}).out, before) << format << count;
    }
  }
}

TEST_F(CliTest, ImportTakesOrRefusesAnyJumbleOfItsSyntax) {
  const std::vector<std::string> pieces = {"key",
                                           "value",
                                           "\t",
                                           ",",
                                           ";",
                                           "\"",
                                           "\n",
                                           "\r",
                                           "\\",
                                           "t",
                                           " ",
                                           "[",
                                           "]",
                                           "{",
                                           "}",
                                           "C:",
                                           "\xff\xfe",
                                           std::string(1, '\0'),
                                           R"({"key":"a","value":"1"})"};
  Random random(8);
  for (int i = 0; i < 500; ++i) {
    std::string text;
    for (uint64_t left = random.Below(12); left > 0; --left)
      text += pieces[random.Below(pieces.size())];
    EXPECT_THAT(Run({"import"}, text).code, ::testing::AnyOf(0, 2)) << text;
  }
}

TEST_F(CliTest, ImportKnowsTabSeparatedLinesOfKeysWithAHashTag) {
  (void)Run({"put", "{tag}k", "v"});
  const Ran exported = Run({"export", "--format", "tab"});
  EXPECT_EQ(exported.out, "{tag}k\tv\n");
  EXPECT_EQ(Run({"import"}, exported.out).code, 0);
  EXPECT_EQ(Run({"import"}, "{\"key\":\t\"a\",\t\"value\":\"1\"}\n").code, 0);
  EXPECT_THAT(Run({"import"}, "{\"key\":\n").err, HasSubstr("it is not a JSON object"));
}

TEST_F(CliTest, ExportEndsWhenNobodyReadsItAnyMore) {
  for (int i = 0; i < 5000; ++i) ASSERT_TRUE(store_.Put(std::to_string(i), "v").ok());
  out_fails_ = true;
  const Ran ran = Run({"export"});
  EXPECT_EQ(ran.code, 1);
  EXPECT_THAT(ran.err, HasSubstr("check the file, pipe or disk"));
  EXPECT_LE(paging_.scans, 2);
}

std::string Expiring(const std::string& key, const std::string& time) {
  return R"({"key":")" + key + R"(","value":"v","expire_time_ms":)" + time + "}\n";
}

TEST_F(CliTest, ImportRestoresDeadlinesAndLeavesOutWhatHasExpired) {
  (void)Run({"put", "a", "v", "--ttl", "1s"});
  (void)Run({"put", "b", "v", "--ttl", "5s"});
  (void)Run({"put", "c", "v"});
  const std::string backup = Run({"export"}).out;
  (void)Run({"del", "--all"});
  AdvanceTime(std::chrono::seconds(1));  // "a" has 0 ms left, which as a ttl would mean forever
  for (const char* flag : {"--dry-run", "--whole"}) {
    const Ran ran = Run({"import", flag}, backup);
    EXPECT_EQ(ran.code, 0);
    EXPECT_THAT(ran.err, HasSubstr(" 2 records"));
    EXPECT_THAT(ran.err, HasSubstr("expired records left out: 1\n"));
  }
  EXPECT_EQ(Run({"export", "--no-count"}).out,
            Expiring("b", "1005000") + "{\"key\":\"c\",\"value\":\"v\"}\n");
}

TEST_F(CliTest, SkipCountsOnlyTheExpiredRecordsBeforeAFailure) {
  const std::string gone = Expiring("gone", "1");
  const Ran ran = Run({"import"}, gone + Expiring("a", "0") + gone + Expiring("", "0") + gone);
  EXPECT_THAT(ran.err, HasSubstr("--skip 3 continues"));
}

TEST_F(CliTest, ImportRefusesAMalformedExpiryTime) {
  for (const char* time : {"-1", "1.5", "\"soon\"", "18446744073709551615"}) {
    EXPECT_EQ(Run({"import"}, Expiring("k", time)).code, 2) << time;
    EXPECT_EQ(Run({"import", "--dry-run"}, Expiring("k", time)).code, 2) << time;
  }
  EXPECT_EQ(Run({"scan"}).out, "");
}

TEST_F(CliTest, RecordsWithOtherFieldNamesHaveNoExpiry) {
  (void)Run({"import", "--key-column", "key", "--value-column", "expire_time_ms"},
            Expiring("k", "1"));
  EXPECT_EQ(Run({"get", "k"}).out, "1\n");
}

// The fake answers Redis commands as a node of an older release does.
TEST_F(CliTest, ImportOfAHashIntoAnOlderReleaseSaysWhyItStops) {
  const Ran ran = Run({"import"}, R"({"key":"a","value":"1"}
{"key":"h","hash":[["f","v"]]})");
  EXPECT_EQ(ran.code, 1);
  EXPECT_THAT(ran.err, HasSubstr("record 2: UNIMPLEMENTED, UNSUPPORTED (not applied)"));
  EXPECT_THAT(ran.err, HasSubstr("an older release"));
  EXPECT_THAT(ran.err, HasSubstr("--skip 1 "));
}

TEST_F(CliTest, ImportLeavesOutAHashThatHasExpired) {
  const Ran ran = Run({"import"}, R"({"key":"h","hash":[["f","v"]],"part":1,"more":true}
{"key":"h","hash":[],"part":2,"expire_time_ms":1})");
  EXPECT_EQ(ran.code, 0);
  EXPECT_THAT(ran.err, HasSubstr("expired records left out: 2"));
}

TEST_F(CliTest, ATabExportSaysThatItDropsDeadlines) {
  (void)Run({"put", "a", "v", "--ttl", "1s"});
  const Ran ran = Run({"export", "--format", "tab"});
  EXPECT_EQ(ran.out, "a\tv\n");
  EXPECT_THAT(ran.err, HasSubstr("expiry time (--format json keeps it): 1, first \"a\""));
}

}  // namespace

}  // namespace flotilla::cli
