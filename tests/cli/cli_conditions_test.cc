// Comparisons, conditional deletes, TTL renewal, updates, and reads in transactions.
#include <string>

#include "gmock/gmock.h"
#include "tests/cli/cli_fixture.h"

namespace flotilla::cli {
namespace {

using ::testing::HasSubstr;

TEST_F(CliTest, AComparisonTestsTheNumberTheValueOrTheVersion) {
  Run({"put", "k", "9"});
  EXPECT_EQ(Run({"cas", "k", "9", "--if", "number < 10"}).code, 0);
  EXPECT_EQ(Run({"cas", "k", "9", "--if", "number>-1"}).code, 0);
  EXPECT_EQ(Run({"cas", "k", "9", "--if", "value < 10"}).code, 3);
  EXPECT_EQ(Run({"cas", "k", "9", "--if", "value =  9"}).code, 3);
  EXPECT_EQ(Run({"cas", "k", "9", "--if", "version >= 3"}).code, 0);
  for (const char* malformed : {"", "number", "number <", "number => 1", "version > -1", "n > 1"}) {
    EXPECT_EQ(Run({"del", "k", "--if", malformed}).code, 2) << malformed;
  }
  EXPECT_EQ(Run({"get", "k"}).code, 0);
}

TEST_F(CliTest, AConditionalDeleteShowsWhatItFound) {
  Run({"put", "lock", "ada"});
  const Ran kept = Run({"del", "lock", "--if-value", "grace", "--json"});
  EXPECT_EQ(kept.code, 3);
  EXPECT_EQ(kept.out, "{\"deleted\":0,\"version\":1,\"current\":\"ada\"}\n");
  EXPECT_EQ(Run({"del", "--prefix", "l", "--if-value", "grace"}).code, 2);
  EXPECT_EQ(Run({"del", "lock", "--if-exists", "--if-value", "grace"}).code, 2);
  EXPECT_EQ(Run({"del", "lock", "--if-absent=false"}).code, 2);
  EXPECT_EQ(Run({"del", "lock", "--if-value", "ada"}).out, "1\n");
  EXPECT_EQ(Run({"get", "lock"}).code, 3);
}

TEST_F(CliTest, ExpireSetsOrRemovesTheTtl) {
  EXPECT_EQ(Run({"expire", "k", "--ttl", "1h"}).code, 3);
  Run({"put", "k", "v"});
  EXPECT_EQ(Run({"expire", "k", "--ttl", "1h"}).out, "2\n");
  EXPECT_EQ(Run({"expire", "k"}).code, 2);
  EXPECT_EQ(Run({"expire", "k", "--ttl", "1h", "--never"}).code, 2);
  EXPECT_THAT(Run({"get", "k", "--expiry"}).out, HasSubstr("Z\n"));
  EXPECT_EQ(Run({"expire", "k", "--never"}).code, 0);
  EXPECT_EQ(Run({"get", "k", "--expiry"}).out, "never\n");
}

TEST_F(CliTest, UpdateWritesOnlyTheOutputOfACommandThatSucceeds) {
  EXPECT_EQ(Run({"update", "k", "cat"}).code, 3);
  EXPECT_EQ(Run({"update", "k", "cat; echo ada", "--ttl", "1h"}).code, 0);
  EXPECT_EQ(Run({"update", "k", "tr a-z A-Z"}).code, 0);
  const Ran failed = Run({"update", "k", "echo partial; exit 7"});
  EXPECT_EQ(failed.code, 1);
  EXPECT_THAT(failed.err, HasSubstr("exited with code 7"));
  EXPECT_THAT(Run({"update", "k", "yes 2>/dev/null"}).err, HasSubstr("too large"));
  EXPECT_EQ(Run({"update", "k", ""}).code, 2);
  EXPECT_EQ(Run({"get", "k", "-o", "raw"}).out, "ADA");
  EXPECT_THAT(Run({"get", "k", "--expiry"}).out, HasSubstr("Z\n"));
}

TEST_F(CliTest, ATransactionPrintsWhatItReads) {
  Run({"put", "{a}n", "2"});
  const std::string take = R"({"if":[{"key":"{a}n","op":">=","number":2}],
      "then":[{"increment":"{a}n","by":-2},{"get":"{a}n"}]})";
  EXPECT_EQ(Run({"txn", take}).out, "true\n{a}n\t0\n");
  EXPECT_EQ(Run({"txn", take}).out, "false\n");
  EXPECT_EQ(Run({"txn", take, "--current"}).out, "false\n{a}n\t0\n");
  EXPECT_THAT(Run({"txn", take, "--current", "--json"}).out, HasSubstr(R"("value":"0")"));
}

TEST_F(CliTest, ATransactionRenewsOrKeepsATtl) {
  Run({"put", "k", "v"});
  EXPECT_EQ(Run({"txn", R"({"then":[{"expire":"k"}]})"}).code, 2);
  Run({"txn", R"({"then":[{"expire":"k","ttl":"1h"},{"put":"k","value":"w","ttl":"keep"}]})"});
  EXPECT_EQ(Run({"get", "k"}).out, "w\n");
  EXPECT_THAT(Run({"get", "k", "--expiry"}).out, HasSubstr("Z\n"));
  Run({"txn", R"({"then":[{"expire":"k","ttl":"never"}]})"});
  EXPECT_EQ(Run({"get", "k", "--expiry"}).out, "never\n");
}

}  // namespace
}  // namespace flotilla::cli
