// The output and the refusals of watch, lease, lock and observe. Signals, pipes and child processes
// are in tests/integration/cli/test_cli_coordination.py.
#include <string>
#include <utility>
#include <vector>

#include "gmock/gmock.h"
#include "tests/cli/cli_fixture.h"

namespace flotilla::cli {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

class CliCoordinationTest : public CliTest {
 protected:
  std::string Grant(const std::string& key) {
    const std::string line = Run({"lease", "grant", key, "--ttl", "30s"}).out;
    return line.substr(0, line.find('\n'));
  }
};

TEST_F(CliCoordinationTest, AWatchMarksItsListingAndEscapesBytes) {
  Run({"put", "a/\xff", "1\t2"});
  EXPECT_EQ(Run({"watch", "--prefix", "a/", "--initial", "--limit", "1"}).out,
            "RESET\nPUT\ta/\xff\t1\\t2\nSYNCED\n");
  EXPECT_THAT(Run({"watch", "a/\xff", "--initial", "--limit", "1", "--json"}).out,
              HasSubstr(R"({"type":"PUT","key":{"base64":"YS//"},"value":"1\t2","version":1})"));
}

TEST_F(CliCoordinationTest, AListingThatTheLimitCutsIsNotSynced) {
  for (const char* key : {"{a}1", "{a}2"}) Run({"put", key, "v"});
  EXPECT_EQ(Run({"watch", "--prefix", "{a}", "--initial", "--limit", "1"}).out,
            "RESET\nPUT\t{a}1\tv\n");
}

TEST_F(CliCoordinationTest, ALeaseIsRenewedShownAndRevokedByItsPrintedId) {
  const std::string id = Grant("{s}a");
  EXPECT_EQ(Run({"lease", "put", id, "{s}a"}, "from input").code, 0);
  EXPECT_THAT(Run({"get", "{s}a", "--json"}).out, HasSubstr(R"("is_leased":true)"));
  AdvanceTime(std::chrono::seconds(20));
  EXPECT_EQ(Run({"lease", "ttl", id}).out, "10000\n");
  EXPECT_EQ(Run({"lease", "keep-alive", id, "--once"}).out, "30000\n");
  EXPECT_EQ(Run({"lease", "ttl", id, "--json"}).out,
            "{\"remaining_ms\":30000,\"ttl_ms\":30000,\"keys\":1}\n");
  EXPECT_EQ(Run({"lease", "ttl", id, "--keys"}).out, "{s}a\n");
  EXPECT_EQ(Run({"lease", "revoke", id}).out, "1\n");
  for (const char* verb : {"revoke", "ttl", "keep-alive"}) {
    EXPECT_EQ(Run({"lease", verb, id}).code, 3) << verb;
  }
  EXPECT_THAT(Run({"lease", "put", id, "{s}a", "v"}).err, HasSubstr("LEASE_NOT_FOUND"));
}

TEST_F(CliCoordinationTest, AGrantWarnsOfAKeyThatLooksLikeATtl) {
  for (const char* key : {"60", "60s"}) {
    const auto granted = Run({"lease", "grant", key, "--json"});
    EXPECT_EQ(granted.code, 0);
    EXPECT_THAT(granted.out, HasSubstr(R"("ttl_ms":10000)"));
    EXPECT_THAT(granted.err, HasSubstr("lease grant KEY --ttl 60s\n"));
  }
  EXPECT_EQ(Run({"lease", "grant", "60", "--ttl", "10s"}).err, "");
  EXPECT_EQ(Run({"lease", "grant", "job60"}).err, "");
}

TEST_F(CliCoordinationTest, TheKeyListPointsToTheListing) {
  Run({"put", "list", "v"});
  EXPECT_THAT(Run({"lock", "list", "--no-wait"}).err, HasSubstr("use: flotilla locks\n"));
  EXPECT_THAT(Run({"watch", "list", "--initial", "--limit", "1"}).err,
              HasSubstr("use: flotilla watches\n"));
}

TEST_F(CliCoordinationTest, AnExportLeavesLeasedKeysOutAndSaysSo) {
  Run({"put", "kept", "v"});
  Run({"lease", "put", Grant("leased"), "leased", "v"});
  const Ran ran = Run({"export"});
  EXPECT_EQ(ran.code, 0);
  EXPECT_THAT(ran.out, HasSubstr("kept"));
  EXPECT_THAT(ran.out, Not(HasSubstr("leased")));
  EXPECT_THAT(ran.err, HasSubstr(": 1, first \"leased\"\n"));
}

TEST_F(CliCoordinationTest, AFenceHoldsOnlyForItsOwnAcquisition) {
  const auto fenced = [this](const std::string& token) {
    return Run({"txn", R"({"if":[{"key":"{j}lock","created_version":)" + token + "}]}"}).code;
  };
  auto first = store_.Lock("{j}lock");
  const std::string token = std::to_string(first->token());
  EXPECT_EQ(fenced(token), 0);
  EXPECT_EQ(Run({"lock", "{j}lock", "--no-wait"}).code, 3);
  ASSERT_TRUE(first->Unlock().ok());
  const auto second = store_.Lock("{j}lock");
  EXPECT_EQ(fenced(token), 3);
  for (const char* bad : {"0", "-1", "\"1\"", R"(1,"op":">")"}) EXPECT_EQ(fenced(bad), 2) << bad;
}

TEST_F(CliCoordinationTest, AnObserverPrintsTheTokenAndTheValue) {
  EXPECT_EQ(Run({"observe", "boss", "--limit", "1", "--json"}).out,
            "{\"elected\":false,\"token\":0,\"value\":null}\n");
  const auto leader = store_.Campaign("boss", "ada");
  EXPECT_EQ(Run({"observe", "boss", "--limit", "1"}).out,
            std::to_string(leader->token()) + "\tada\n");
}

TEST_F(CliCoordinationTest, AMistakeIsRefusedBeforeAnythingWaits) {
  const std::vector<std::pair<std::vector<std::string>, std::string>> cases = {
      {{"watch"}, "needs one of: KEY, --from, --to, --prefix"},
      {{"watch", ""}, "key"},
      {{"watch", "k", "--prefix", "p"}, "excludes"},
      {{"watch", "k", "--cursor-file", ""}, "empty"},
      {{"lease", "ttl", "abc"}, "not an id"},
      {{"lease", "revoke", ""}, "lease"},
      {{"lock", "k", "--"}, "a command must follow --"},
      {{"lock", "--ttl", "5s", "--", "true"}, "KEY must come before"},
      {{"lock", "k", "--wait", "1s", "--no-wait"}, "excludes"},
      {{"elect", "boss", "--", "true"}, "NAME and VALUE must come before"},
  };
  for (const auto& [words, why] : cases) {
    const Ran ran = Run(words);
    EXPECT_EQ(ran.code, 2) << why;
    EXPECT_THAT(ran.err, HasSubstr(why));
  }
}

}  // namespace
}  // namespace flotilla::cli
