// Transactions across slots, and snapshot reads.
#include <chrono>
#include <string>

#include "tests/cli/cli_fixture.h"
#include <gmock/gmock.h>

namespace flotilla::cli {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

constexpr const char* kTwoPuts = R"({"then":[{"put":"a","value":"1"},{"put":"b","value":"2"}]})";

TEST_F(CliTest, ATransactionTakesAnyKeysUnlessItHasAnElse) {
  EXPECT_EQ(Run({"txn", kTwoPuts}).code, 0);
  EXPECT_EQ(Run({"mget", "a", "b", "--snapshot"}).out, "a\t1\nb\t2\n");
  const Ran refused =
      Run({"txn", R"({"if":[{"key":"a","exists":true}],"then":[{"delete":"b"}]})", "--current"});
  EXPECT_EQ(refused.code, 2);
  EXPECT_THAT(refused.err, HasSubstr(R"(leave out "else" and --current)"));
}

TEST_F(CliTest, ErrorsCallTheSecondBranchElse) {
  EXPECT_THAT(Run({"txn", R"({"otherwise":[]})"}).err, HasSubstr(R"(calls this branch "else")"));
  EXPECT_THAT(Run({"txn", R"({"failure":[]})"}).err, HasSubstr(R"("if", "then", "else")"));
  for (const char* refused : {R"({"then":[{"get":"a"}],"else":[{"get":"b"}]})",
                              R"({"if":[{"range_count":0,"prefix":"a"}],"else":[{"get":"b"}]})"}) {
    const std::string said = Run({"txn", refused}).err;
    EXPECT_THAT(said, HasSubstr(R"(leave out "else")"));
    EXPECT_THAT(said, Not(HasSubstr("otherwise")));
  }
}

TEST_F(CliTest, ASubclassOfKvClientInheritsTransactAsync) {
  Forwarder client(store_, paging_);
  const auto write = [](Tx& tx) {
    tx.Put("a", "1");
    return Status();
  };
  EXPECT_TRUE(client.TransactAsync(write).get().ok());
  EXPECT_EQ(store_.Get("a")->value, "1");
}

TEST_F(CliTest, ARangeCountTakesAPrefixOrBounds) {
  Run({"txn", kTwoPuts});
  const auto code_of = [this](const std::string& fields) {
    return Run({"txn", R"({"if":[{"range_count":)" + fields + "}]}"}).code;
  };
  EXPECT_EQ(code_of(R"(1,"prefix":"a")"), 0);
  EXPECT_EQ(code_of(R"(2,"prefix":"a")"), 3);
  EXPECT_EQ(code_of(R"(2,"from":"a")"), 0);
  EXPECT_EQ(code_of(R"(1,"from":"a","to":"b")"), 0);
  for (const char* bad : {"1", R"(-1,"prefix":"a")", R"(1,"prefix":"a","to":"b")", R"(1,"key":"a")",
                          R"(1,"prefix":7)", R"(0,"from":"b","to":"a")"}) {
    EXPECT_EQ(code_of(bad), 2) << bad;
  }
}

TEST_F(CliTest, ASnapshotScanMissesLaterWritesAndEndsAtItsLimit) {
  Run({"txn", kTwoPuts});
  paging_.before_scan = [this] { (void)store_.Increment("b"); };
  EXPECT_EQ(Run({"scan", "--snapshot", "--page-size", "1"}).out, "a\t1\nb\t3\n");
  EXPECT_EQ(paging_.closed_snapshots, 0);
  EXPECT_EQ(Run({"scan", "--snapshot", "--limit", "1"}).err, "");
  EXPECT_EQ(paging_.closed_snapshots, 1);
  for (const char* command : {"scan", "mget", "export"}) {
    EXPECT_EQ(Run({command, "a", "--snapshot", "--stale"}).code, 2);
  }
}

TEST_F(CliTest, ALostSnapshotOffersNoToken) {
  Run({"txn", kTwoPuts});
  paging_.before_scan = [this] { AdvanceTime(std::chrono::seconds(61)); };
  const Ran ran = Run({"scan", "--snapshot", "--page-size", "1"});
  EXPECT_NE(ran.code, 0);
  EXPECT_THAT(ran.err, HasSubstr("SNAPSHOT_LOST"));
  EXPECT_THAT(ran.err, Not(HasSubstr("more:")));
}

TEST_F(CliTest, ASnapshotExportOfSeveralPagesShowsOneMoment) {
  for (int i = 0; i < 1001; ++i) (void)store_.Put("k" + std::to_string(i), "v");
  paging_.before_scan = [this] { (void)store_.Increment("z"); };
  EXPECT_THAT(Run({"export", "--snapshot", "--format", "tab"}).out, ::testing::EndsWith("z\t1\n"));
  EXPECT_EQ(paging_.scans, 2);
}

}  // namespace
}  // namespace flotilla::cli
