// The command-line tool on a store in memory: what it prints, and what scripts can rely on.
#include <filesystem>
#include <fstream>
#include <sstream>

#include "tests/cli/cli_fixture.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::cli {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

TEST_F(CliTest, GetPrintsTheBareValue) {
  EXPECT_EQ(Run({"put", "greeting", "hello"}).out, "1\n");
  const Ran ran = Run({"get", "greeting"});
  EXPECT_EQ(ran.code, 0);
  EXPECT_EQ(ran.out, "hello\n");
  terminal_ = true;
  EXPECT_EQ(Run({"get", "greeting"}).out, "hello\n");
}

TEST_F(CliTest, GetInEveryFormat) {
  (void)Run({"put", "k", "a\tb"});
  EXPECT_EQ(Run({"get", "k", "-o", "raw"}).out, "a\tb");
  EXPECT_EQ(Run({"get", "k", "-o", "plain"}).out, "k\ta\\tb\n");
  EXPECT_EQ(Run({"-o", "json", "get", "k"}).out,
            "{\"key\":\"k\",\"value\":\"a\\tb\",\"version\":1,\"created_version\":1}\n");
  EXPECT_EQ(Run({"get", "k", "-o", "table"}).out,
            "KEY  VALUE  VERSION  CREATED VERSION\n"
            "k    a\\tb   1        1\n");
}

TEST_F(CliTest, PutCasAndTxnTakeATtl) {
  (void)Run({"put", "a", "v", "--ttl", "30005ms"});
  (void)Run({"cas", "b", "v", "--if-absent", "--ttl", "730d"});
  (void)Run({"txn", R"({"then":[{"put":"c","value":"v","ttl":"1h"}]})"});
  (void)Run({"put", "d", "v"});
  EXPECT_EQ(Run({"get", "a", "--expiry"}).out, "1970-01-01T00:17:10.005Z\n");
  EXPECT_EQ(Run({"get", "b", "--expiry"}).out, "1972-01-01T00:16:40.000Z\n");
  EXPECT_EQ(Run({"get", "c", "--expiry"}).out, "1970-01-01T01:16:40.000Z\n");
  EXPECT_EQ(Run({"get", "d", "--expiry"}).out, "never\n");
}

TEST_F(CliTest, AMalformedOrMisplacedTtlWritesNothing) {
  for (const char* ttl : {"", "30", "0s", "-1s", "999999999999d"}) {
    EXPECT_EQ(Run({"put", "k", "v", "--ttl", ttl}).code, 2) << ttl;
  }
  EXPECT_EQ(Run({"append", "k", "v", "--ttl", "1s"}).code, 2);
  EXPECT_EQ(Run({"txn", R"({"then":[{"put":"k","value":"v","ttl":30}]})"}).code, 2);
  EXPECT_EQ(Run({"txn", R"({"then":[{"increment":"k","ttl":"1s"}]})"}).code, 2);
  EXPECT_EQ(Run({"scan"}).out, "");
}

TEST_F(CliTest, OnlyKeysThatExpireShowAnExpiryTime) {
  (void)Run({"put", "a", "v"});
  (void)Run({"put", "b", "v", "--ttl", "1s"});
  (void)Run({"put", "c", "v"});
  EXPECT_EQ(Run({"scan"}).out, "a\tv\nb\tv\nc\tv\n");
  EXPECT_THAT(Run({"get", "b", "-o", "json"}).out, HasSubstr(R"("expire_time_ms":1001000})"));
  EXPECT_EQ(Run({"scan", "-o", "table"}).out,
            "KEY  VALUE  VERSION  EXPIRE TIME MS\n"
            "a    v      1        -\n"
            "b    v      2        1001000\n"
            "c    v      3        -\n");
}

TEST_F(CliTest, ATableSendsNoCommandsToTheTerminal) {
  (void)Run({"put", "k", "\x1b[2J\x07"});
  const std::string table = Run({"get", "k", "-o", "table"}).out;
  EXPECT_THAT(table, HasSubstr("base64:G1sySgc="));
  EXPECT_THAT(table, Not(HasSubstr("\x1b")));
}

TEST_F(CliTest, JsonIsReadableUtf8AndBase64OnlyWhereItMust) {
  (void)Run({"put", "käse", "\xff\xfe"});
  EXPECT_EQ(Run({"get", "käse", "-o", "json"}).out,
            "{\"key\":\"käse\",\"value\":{\"base64\":\"//4=\"},\"version\":1,"
            "\"created_version\":1}\n");
}

TEST_F(CliTest, AMissingKeyIsThreeLinesAndExitCodeThree) {
  const Ran ran = Run({"get", "absent"});
  EXPECT_EQ(ran.code, 3);
  EXPECT_EQ(ran.out, "");
  EXPECT_EQ(ran.err,
            "error: get \"absent\": NOT_FOUND, KEY_NOT_FOUND\n"
            "why:   there is no such key\n"
            "try:   flotilla scan PREFIX shows which keys there are\n");
}

TEST_F(CliTest, AnUnknownOutcomeIsExitCodeSix) {
  FailNext(StatusCode::kDeadlineExceeded, "DEADLINE_EXCEEDED", Outcome::kUnknown);
  const Ran ran = Run({"incr", "n"});
  EXPECT_EQ(ran.code, 6);
  EXPECT_EQ(ran.err,
            "error: incr \"n\": DEADLINE_EXCEEDED (outcome unknown)\n"
            "why:   because\n"
            "try:   check whether the change was applied before you repeat it; check flotilla "
            "cluster health, or use a longer --timeout\n");
}

TEST_F(CliTest, ExitCodesFollowTheError) {
  const std::vector<std::pair<StatusCode, int>> cases = {
      {StatusCode::kInternal, 1},         {StatusCode::kInvalidArgument, 2},
      {StatusCode::kNotFound, 3},         {StatusCode::kUnavailable, 4},
      {StatusCode::kDeadlineExceeded, 4}, {StatusCode::kResourceExhausted, 4},
      {StatusCode::kPermissionDenied, 5}, {StatusCode::kUnauthenticated, 5}};
  for (const auto& [code, exit_code] : cases) {
    FailNext(code, "", Outcome::kNotApplied);
    EXPECT_EQ(Run({"put", "k", "v"}).code, exit_code) << ToString(code);
  }
}

TEST_F(CliTest, UsageErrorsAreThreeLinesAndExitCodeTwo) {
  EXPECT_EQ(Run({"get"}).err,
            "error: the command line is wrong\n"
            "why:   key is required\n"
            "try:   flotilla get --help\n");
  EXPECT_THAT(Run({"frobnicate"}).err, HasSubstr("there is no command \"frobnicate\""));
  EXPECT_THAT(Run({"shard", "lst"}).err, HasSubstr("there is no command \"lst\""));
  for (const std::vector<std::string>& args :
       std::vector<std::vector<std::string>>{{"-o", "json"},
                                             {"get"},
                                             {"get", "a", "b"},
                                             {"get", "a", "--timeout", "5"},
                                             {"get", "a", "-o", "xml"},
                                             {"cas", "k", "v"},
                                             {"cas", "k", "v", "--if-absent", "--if-version", "3"},
                                             {"del"},
                                             {"del", "k", "--prefix", "p"},
                                             {"scan", "p", "--from", "a"},
                                             {"scan", "--page-token", "!"},
                                             {"incr", "n", "--by", "one"},
                                             {"import", "/does/not/exist"},
                                             {"txn", "{"},
                                             {"put", "k", "v", "--frob"},
                                             {"cluster"}}) {
    const Ran ran = Run(args);
    EXPECT_EQ(ran.code, 2) << ::testing::PrintToString(args) << ran.err;
    EXPECT_THAT(ran.err, StartsWith("error: "));
    EXPECT_EQ(std::count(ran.err.begin(), ran.err.end(), '\n'), 3) << ran.err;
  }
}

TEST_F(CliTest, EndpointsAndTimeoutAreGivenBeforeOrBehindTheCommand) {
  (void)Run({"--endpoints", "a:1,b:2", "put", "k", "v", "--timeout", "250ms"});
  EXPECT_EQ(endpoints_, "a:1,b:2");
  EXPECT_EQ(timeout_, std::chrono::milliseconds(250));
  (void)Run({"get", "k"});
  EXPECT_EQ(endpoints_, "localhost:6170");
  EXPECT_EQ(timeout_, std::chrono::seconds(5));
}

TEST_F(CliTest, TheZoneReachesTheClient) {
  (void)Run({"get", "k", "--stale", "--zone", "east"});
  EXPECT_EQ(zone_, "east");
}

TEST_F(CliTest, PutTakesItsValueFromStandardInput) {
  EXPECT_EQ(Run({"put", "k"}, "line one\nline two\n").code, 0);
  EXPECT_EQ(Run({"get", "k", "-o", "raw"}).out, "line one\nline two\n");
}

TEST_F(CliTest, MgetReportsMissingKeys) {
  (void)Run({"put", "a", "1"});
  const Ran ran = Run({"mget", "a", "b", "-o", "json"});
  EXPECT_EQ(ran.code, 3);
  EXPECT_EQ(ran.out,
            "{\"key\":\"a\",\"value\":\"1\",\"version\":1,\"created_version\":1}\n"
            "{\"key\":\"b\",\"value\":null,\"version\":0,\"created_version\":0}\n");
}

TEST_F(CliTest, MgetTakesKeysAsTheyAre) {
  for (const char* key : {"[a,b]", "{}", "[]", "a,b"}) {
    EXPECT_EQ(Run({"put", key, "v"}).code, 0);
    EXPECT_EQ(Run({"mget", key, "-o", "plain"}).out.substr(0, std::string(key).size() + 2),
              std::string(key) + "\tv");
  }
}

TEST_F(CliTest, CasSaysWhatWasInTheWay) {
  EXPECT_EQ(Run({"cas", "k", "v", "--if-absent"}).code, 0);
  const Ran failed = Run({"cas", "k", "w", "--if-absent", "-o", "json"});
  EXPECT_EQ(failed.code, 3);
  EXPECT_EQ(failed.out, "{\"key\":\"k\",\"swapped\":false,\"version\":1,\"current\":\"v\"}\n");
  EXPECT_EQ(Run({"cas", "k", "w", "--if-version", "1"}).code, 0);
  EXPECT_EQ(Run({"cas", "k", "x", "--if-value", "w"}).code, 0);
  EXPECT_EQ(Run({"cas", "none", "x", "--if-exists"}).code, 3);
}

TEST_F(CliTest, IncrPrintsTheNumber) {
  EXPECT_EQ(Run({"incr", "n"}).out, "1\n");
  EXPECT_EQ(Run({"incr", "n", "--by", "-5"}).out, "-4\n");
  EXPECT_EQ(Run({"incr", "other", "-2"}).out, "-2\n");
}

TEST_F(CliTest, DelSaysHowManyWent) {
  for (const char* key : {"a/1", "a/2", "b"}) (void)Run({"put", key, "v"});
  EXPECT_EQ(Run({"del", "--prefix", "a/"}).out, "2\n");
  EXPECT_EQ(Run({"del", "b"}).out, "1\n");
  EXPECT_EQ(Run({"del", "b"}).code, 3);
}

TEST_F(CliTest, DelOfEverythingIsAskedForByName) {
  for (const char* key : {"a", "b"}) (void)Run({"put", key, "v"});
  EXPECT_EQ(Run({"del", "--prefix", ""}).code, 2);
  EXPECT_EQ(Run({"del", "--from", "", "--to", ""}).code, 2);
  EXPECT_EQ(Run({"del", "--all", "--prefix", ""}).code, 2);
  EXPECT_EQ(Run({"scan", "--count"}).out, "2\n");
  EXPECT_EQ(Run({"del", "--all"}).out, "2\n");
}

TEST_F(CliTest, AnEmptyValueIsAnArgumentOfItsOwn) {
  for (const char* key : {"a", "b", "c"}) (void)Run({"put", key, ""});
  EXPECT_EQ(Run({"scan", "--count", "--from", "", "--to=b"}).out, "1\n");
  const Ran refused = Run({"cas", "b", "--if-value=", "new"});
  EXPECT_EQ(refused.code, 2);
  EXPECT_THAT(refused.err, HasSubstr("write --if-value ''"));
  EXPECT_EQ(Run({"cas", "b", "--if-value", "", "new"}).code, 0);
  EXPECT_EQ(Run({"get", "b"}).out, "new\n");
}

TEST_F(CliTest, AnUnsetShellVariableDeletesNothing) {
  (void)Run({"put", "a", "v"});
  for (const auto& arguments : std::vector<std::vector<std::string>>{{"del", "--from", "--to"},
                                                                     {"del", "--from=a", "--to="},
                                                                     {"del", "--from", "--to=b"},
                                                                     {"del", "--from=", "--to="},
                                                                     {"del", "--prefix="},
                                                                     {"del", "--all="}}) {
    EXPECT_EQ(Run(arguments).code, 2) << ::testing::PrintToString(arguments);
  }
  EXPECT_EQ(Run({"del", "--from", "a"}).out, "1\n");
}

TEST_F(CliTest, NoArgumentIsDroppedOrChanged) {
  EXPECT_EQ(Run({"put", "k", "++"}).code, 2);
  for (const std::string value : {"++", "--from=", "--if-value"}) {
    EXPECT_EQ(Run({"put", "--", "k", value}).code, 0);
    EXPECT_EQ(Run({"get", "k"}).out, value + "\n");
    EXPECT_EQ(Run({"cas", "k", "--if-value", value, "new"}).code, 0) << value;
  }
}

TEST_F(CliTest, DelThatFailsHalfwayDoesNotSayThatNothingHappened) {
  for (int i = 0; i < 1500; ++i) {
    ASSERT_TRUE(store_.Put("k" + std::to_string(i), "v").ok());
  }
  paging_.only_first_deletes = true;
  const Ran ran = Run({"del", "--prefix", "k"});
  EXPECT_EQ(ran.code, 6);
  EXPECT_THAT(ran.err, HasSubstr("outcome unknown"));
  EXPECT_THAT(ran.err, HasSubstr("deleted: 1000"));
}

TEST_F(CliTest, ScanPrintsTheRangeInOrder) {
  for (const char* key : {"b", "a", "c"}) (void)Run({"put", key, std::string("v") + key});
  EXPECT_EQ(Run({"scan"}).out, "a\tva\nb\tvb\nc\tvc\n");
  EXPECT_EQ(Run({"scan", "b"}).out, "b\tvb\n");
  EXPECT_EQ(Run({"scan", "--from", "b", "--reverse"}).out, "c\tvc\nb\tvb\n");
  EXPECT_EQ(Run({"scan", "--keys-only"}).out, "a\nb\nc\n");
  EXPECT_EQ(Run({"scan", "--count"}).out, "3\n");
  EXPECT_EQ(Run({"scan", "-o", "raw"}).out, "vavbvc");
  terminal_ = true;
  EXPECT_EQ(Run({"scan", "--limit", "1"}).out,
            "KEY  VALUE  VERSION\n"
            "a    va     2\n");
}

TEST_F(CliTest, AScanThatALimitEndedCanGoOn) {
  for (const char* key : {"a", "b", "c"}) (void)Run({"put", key, "v"});
  const Ran first = Run({"scan", "--limit", "2"});
  EXPECT_EQ(first.out, "a\tv\nb\tv\n");
  ASSERT_THAT(first.err, StartsWith("more:  --page-token "));
  std::string token = first.err.substr(std::string("more:  --page-token ").size());
  token.pop_back();
  EXPECT_EQ(Run({"scan", "--page-token", token}).out, "c\tv\n");
}

TEST_F(CliTest, TxnTakesOneSide) {
  const std::string txn = R"({"if":[{"key":"{a}lock","absent":true}],)"
                          R"("then":[{"put":"{a}lock","value":"me"},{"increment":"{a}n","by":2}],)"
                          R"("else":[{"append":"{a}log","value":"busy"},{"delete":"{a}x"}]})";
  EXPECT_EQ(Run({"txn", txn}).code, 0);
  const Ran second = Run({"txn", "-o", "json"}, txn);
  EXPECT_EQ(second.code, 3);
  EXPECT_THAT(second.out, HasSubstr("\"conditions_held\":false"));
  EXPECT_EQ(Run({"get", "{a}n"}).out, "2\n");
  EXPECT_EQ(Run({"get", "{a}log"}).out, "busy\n");
}

TEST_F(CliTest, AMalformedTransactionIsRefused) {
  for (const char* txn :
       {"[]", "{\"when\":[]}", "{\"if\":[{\"key\":\"k\"}]}", "{\"if\":[{\"absent\":true}]}",
        "{\"if\":[{\"key\":\"k\",\"absent\":false}]}", "{\"then\":[{\"value\":\"v\"}]}",
        "{\"then\":[{\"put\":\"k\"}]}", "{\"then\":[{\"put\":\"k\",\"append\":\"k\"}]}",
        "{\"then\":[{\"increment\":\"k\",\"by\":\"x\"}]}",
        "{\"then\":[{\"increment\":\"k\",\"by\":18446744073709551615}]}", "{\"then\":{}}",
        "{\"then\":[{\"put\":{\"base64\":\"?\"},\"value\":\"v\"}]}"}) {
    EXPECT_EQ(Run({"txn", txn}).code, 2) << txn;
  }
}

TEST_F(CliTest, NumbersAreDecimalAndFit) {
  for (const char* by : {"99999999999999999999", "-99999999999999999999", "9223372036854775808",
                         "0x10", "", "1 ", "+1", "1.5"}) {
    const Ran ran = Run({"incr", "n", "--by", by});
    EXPECT_EQ(ran.code, 2) << by;
  }
  EXPECT_EQ(Run({"get", "n"}).code, 3);
  EXPECT_THAT(Run({"incr", "n", "--by", "9223372036854775808"}).err,
              HasSubstr("\"9223372036854775808\" is not a decimal number from -9223372036854775808 "
                        "to 9223372036854775807"));
  EXPECT_EQ(Run({"incr", "n", "--by", "010"}).out, "10\n");
  EXPECT_EQ(Run({"incr", "m", "--by", "-9223372036854775808"}).out, "-9223372036854775808\n");
  EXPECT_EQ(Run({"scan", "--limit", "-1"}).code, 2);
  EXPECT_EQ(Run({"scan", "--page-size=-1"}).code, 2);
  EXPECT_EQ(Run({"scan", "--page-size=1001"}).code, 2);
  EXPECT_EQ(Run({"scan", "--limit=0"}).code, 2);
  EXPECT_THAT(Run({"shard", "split", "1", "--at=16384"}).err,
              HasSubstr("\"16384\" is not a decimal number from 0 to 16383"));
  EXPECT_EQ(Run({"import", "--skip=-1"}, "a\t1\n").code, 2);
  EXPECT_EQ(Run({"import", "--in-flight=0"}, "a\t1\n").code, 2);
  EXPECT_EQ(Run({"cas", "k", "v", "--if-version", "-1"}).code, 2);
  EXPECT_EQ(Run({"cas", "k", "v", "--if-version", "18446744073709551616"}).code, 2);
}

TEST_F(CliTest, InputThatCannotBeReadIsAnError) {
  for (const std::vector<std::string>& args : std::vector<std::vector<std::string>>{
           {"put", "k"}, {"append", "k"}, {"cas", "k", "--if-absent"}, {"txn"}}) {
    std::ifstream dir(::testing::TempDir());
    const Ran ran = RunOn(dir, args);
    EXPECT_EQ(ran.code, 2);
    EXPECT_THAT(ran.err, HasSubstr("standard input cannot be read"));
  }
  EXPECT_EQ(Run({"get", "k"}).code, 3);
}

TEST_F(CliTest, AValueFromInputIsReadUpToTheLargestThatIsTaken) {
  const std::string largest(8 << 20, 'v');
  EXPECT_THAT(Run({"put", "k"}, largest).err, Not(HasSubstr("standard input")));
  const Ran ran = Run({"put", "k"}, largest + "v");
  EXPECT_EQ(ran.code, 2);
  EXPECT_THAT(ran.err, HasSubstr("standard input is longer than the limit of 8388608 bytes"));
}

TEST_F(CliTest, ADirWithoutALogIsAnError) {
  const std::filesystem::path dir = ::testing::TempDir() + "/no_log";
  std::filesystem::create_directories(dir);
  const Ran ran = Run({"debug", "wal", "dump", dir.string()});
  EXPECT_EQ(ran.code, 2);
  EXPECT_THAT(ran.err, HasSubstr("contains no log segments"));
  EXPECT_THAT(ran.err, HasSubstr(dir.string() + "/log"));
}

TEST_F(CliTest, ATransactionMayComeFromWindows) {
  std::string utf16 = "\xff\xfe";
  for (const char c : std::string(R"({"then":[{"put":"a","value":"1"}]})")) utf16 += {c, '\0'};
  EXPECT_EQ(Run({"txn"}, utf16).code, 0);
  EXPECT_EQ(Run({"get", "a"}).out, "1\n");
  EXPECT_THAT(Run({"txn"}, "{\"then\":\"\xe4\"}").err, HasSubstr("neither UTF-8"));
}

TEST_F(CliTest, AMistypedTransactionIsExplained) {
  EXPECT_THAT(Run({"txn", R"({"then":[{"increment":"n","value":5}]})"}).err, HasSubstr("\"by\""));
  EXPECT_THAT(Run({"txn", R"({"if":[{"key":"a","exists":true}],"if":[]})"}).err,
              HasSubstr("\"if\" is given twice"));
  EXPECT_THAT(Run({"txn", "{\n'if'"}).err, HasSubstr("line 2, column 1"));
  EXPECT_THAT(Run({"txn"}, std::string(100000, '[') + std::string(100000, ']')).err,
              HasSubstr("too deeply"));
}

TEST_F(CliTest, ClusterStatusShowsNodesAndWhatIsWrong) {
  NodeStatus node;
  node.node_id = 1;
  node.endpoint = "n1:6170";
  node.phase = "serving";
  node.ready = true;
  node.version = "0.1.0";
  node.connected = {2, 3};
  ReplicaStatus replica;
  replica.shard_id = 1;
  replica.role = "follower";
  replica.voters = {1, 2, 3};
  node.replicas.push_back(replica);
  cluster_.nodes.push_back(node);
  const Ran ran = Run({"cluster", "status", "-o", "table"});
  EXPECT_EQ(ran.code, 4);
  EXPECT_EQ(ran.out,
            "NODE  ENDPOINT  STATE  VERSION  CONNECTED TO  LOG BYTES\n"
            "1     n1:6170   ready  0.1.0    2,3           0\n"
            "\n"
            "SHARD  NODE  ROLE      LEADER  TERM  COMMIT  APPLIED  LAST LOG  BYTES  VOTERS\n"
            "1      1     follower  0       0     0       0        0         0      1,2,3\n"
            "\n"
            "not healthy:\n"
            "  shard 1 has no leader\n");
  cluster_.nodes[0].replicas[0].role = "leader";
  EXPECT_EQ(Run({"cluster", "status"}).code, 0);
  EXPECT_THAT(Run({"cluster", "status", "-o", "json"}).out, StartsWith("{\"healthy\":true,"));
}

TEST_F(CliTest, DebugWalDumpReportsADirThatIsNotThere) {
  const Ran ran = Run({"debug", "wal", "dump", "/does/not/exist"});
  EXPECT_EQ(ran.code, 3);
  EXPECT_THAT(ran.err, StartsWith("error: debug wal dump /does/not/exist: NOT_FOUND\n"));
}

}  // namespace
}  // namespace flotilla::cli
