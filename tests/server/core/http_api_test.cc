// The HTTP API without a node: its requests, a browser's dangers, and the stages of slow requests.
#include <string>
#include <utility>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "server/core/gateway/slow_requests.h"
#include "server/core/http/browser_guard.h"
#include "server/core/rest/key_request.h"
#include "server/network/console/console_page.h"

namespace flotilla::server {
namespace {

using Kind = KeyRequest::Kind;
using std::chrono::milliseconds;
using testing::HasSubstr;

HttpRequest RequestOf(const std::string& line, const std::string& headers = "") {
  return *ParseHttpRequest(line + " HTTP/1.1\r\n" + headers + "\r\n");
}

absl::StatusOr<KeyRequest> Parse(const std::string& line, const std::string& headers = "",
                                 const std::string& body = "") {
  HttpRequest request = RequestOf(line, headers);
  request.body = body;
  return ParseKeyRequest(request);
}

std::string ComplaintOf(const absl::StatusOr<KeyRequest>& parsed) {
  return std::string(parsed.status().message());
}

TEST(KeyRequest, TheKeyIsAllTheRestOfThePath) {
  EXPECT_EQ(Parse("GET /v1/keys/a/b//c+d/")->key, "a/b//c+d/");
  EXPECT_EQ(Parse("GET /v1/keys/%00%fF%3F%25")->key, std::string("\0\xff?%", 4));
}

TEST(KeyRequest, TheKeyMayBeInTheQueryInstead) {
  EXPECT_EQ(Parse("DELETE /v1/keys?key=..")->key, "..");
  EXPECT_EQ(Parse("GET /v1/keys?key=a")->kind, Kind::kGet);
  EXPECT_THAT(ComplaintOf(Parse("GET /v1/keys/a?key=b")), HasSubstr("both"));
}

TEST(KeyRequest, AnEmptyKeyIsNoListing) {
  EXPECT_EQ(Parse("GET /v1/keys")->kind, Kind::kList);
  EXPECT_EQ(Parse("GET /v1/keys/")->kind, Kind::kGet);
  EXPECT_THAT(ComplaintOf(Parse("DELETE /v1/keys?prefix=a")), HasSubstr("needs a key"));
}

TEST(KeyRequest, ATimeIsRoundedUpToMilliseconds) {
  EXPECT_EQ(Parse("PUT /v1/keys/a?ttl=1.5s")->ttl_ms, 1500U);
  EXPECT_EQ(Parse("PUT /v1/keys/a?ttl=0.5d")->ttl_ms, 43'200'000U);
  EXPECT_EQ(Parse("PUT /v1/keys/a?ttl=1us")->ttl_ms, 1U);
  EXPECT_EQ(Parse("GET /v1/keys/a?timeout=2000h")->timeout_ms, UINT32_MAX);
}

TEST(KeyRequest, ASwitchNeedsNoValue) {
  EXPECT_TRUE(Parse("GET /v1/keys/a?raw")->raw);
  EXPECT_FALSE(Parse("GET /v1/keys/a?raw=false")->raw);
}

TEST(KeyRequest, ABadParameterIsNamed) {
  const std::pair<const char*, const char*> cases[] = {
      {"PUT /v1/keys/a?tll=1s", "tll"},
      {"PUT /v1/keys/a?ttl=60", "ttl"},
      {"PUT /v1/keys/a?ttl=0s", "ttl"},
      {"PUT /v1/keys/a?ttl=", "ttl"},
      {"PUT /v1/keys/a?ttl=-1s", "ttl"},
      {"GET /v1/keys/a?ttl=1s", "ttl"},
      {"GET /v1/keys?limit=0", "limit"},
      {"GET /v1/keys?limit=1001", "limit"},
      {"GET /v1/keys?page_token=!", "page_token"},
      {"GET /v1/keys/a?raw=2", "raw"},
      {"GET /v1/keys/a?consistency=weak", "consistency"}};
  for (const auto& [line, name] : cases) EXPECT_THAT(ComplaintOf(Parse(line)), HasSubstr(name));
}

TEST(KeyRequest, AConditionIsAVersionOrAStar) {
  EXPECT_EQ(Parse("PUT /v1/keys/a", "If-Match: \"17\"\r\n")->if_match->version, 17U);
  EXPECT_EQ(Parse("DELETE /v1/keys/a", "if-match: 17\r\n")->if_match->version, 17U);
  EXPECT_TRUE(Parse("PUT /v1/keys/a", "If-None-Match: *\r\n")->if_none_match->Matches(5));
}

TEST(KeyRequest, AConditionIsNeverIgnored) {
  for (const std::string header :
       {"If-Match:", "If-Match: \"\"", "If-Match: \"", "If-Match: 0", "If-Match: W/\"1\"",
        "If-Match: \"1\", \"2\"", "If-Match: 1\r\nIf-Match: 2", "If-None-Match: \"1\"",
        "If-Match: *\r\nIf-None-Match: *", "If-Match: 18446744073709551616"}) {
    EXPECT_FALSE(Parse("PUT /v1/keys/a", header + "\r\n").ok()) << header;
  }
  EXPECT_FALSE(Parse("DELETE /v1/keys/a", "If-None-Match: *\r\n").ok());
  EXPECT_FALSE(Parse("GET /v1/keys", "If-Match: *\r\n").ok());
}

TEST(KeyRequest, TheBodyIsTheWholeValueOfAPut) {
  EXPECT_EQ(Parse("PUT /v1/keys/a", "", "v")->value, "v");
  EXPECT_FALSE(Parse("DELETE /v1/keys/a", "", "v").ok());
  EXPECT_FALSE(Parse("PUT /v1/keys/a", "Content-Range: bytes 5-5/6\r\n", "v").ok());
  EXPECT_FALSE(Parse("PUT /v1/keys/a", "Content-Encoding: gzip\r\n", "v").ok());
}

TEST(KnownHosts, AcceptsAddressesAndItsOwnNames) {
  const KnownHosts hosts("node1, DB.example.org,");
  for (const char* host : {"", "127.0.0.1:6172", "192.0.2.3", "[::1]:6172", "localhost:1",
                           "node1:6172", "db.Example.org."}) {
    EXPECT_TRUE(hosts.Accepts(host)) << host;
  }
}

TEST(KnownHosts, RefusesNamesThatOnlyLookAlike) {
  const KnownHosts hosts("node1,");
  for (const char* host : {"example.org", "127.0.0.1.example.org:6172", "localhost.example.org",
                           "node1.example.org", "xnode1", "[example.org]", "[", ":80", "."}) {
    EXPECT_FALSE(hosts.Accepts(host)) << host;
  }
}

TEST(BrowserGuard, TellsForeignPagesFromTheConsoleAndFromCurl) {
  const auto is_foreign = [](const std::string& headers) {
    return IsCrossOrigin(RequestOf("PUT /", "Host: node1:6172\r\n" + headers));
  };
  EXPECT_FALSE(is_foreign(""));
  EXPECT_FALSE(is_foreign("Origin: http://node1:6172\r\n"));
  EXPECT_FALSE(is_foreign("Sec-Fetch-Site: none\r\n"));
  EXPECT_FALSE(is_foreign("Sec-Fetch-Site: same-origin\r\nOrigin: https://proxy\r\n"));
  EXPECT_TRUE(is_foreign("Origin: http://node1:8080\r\n"));
  EXPECT_TRUE(is_foreign("Origin: null\r\n"));
  EXPECT_TRUE(is_foreign("Sec-Fetch-Site: same-site\r\n"));
  EXPECT_TRUE(is_foreign("Sec-Fetch-Site: cross-site\r\n"));
}

TEST(ConsoleFile, KnowsOnlyItsOwnPaths) {
  EXPECT_THAT(ConsoleFile("/")->body, testing::EndsWith("</html>\n"));
  EXPECT_THAT(ConsoleFile("/console/main.js")->content_type, HasSubstr("javascript"));
  for (const char* path : {"", "/main.js", "/console/", "/console/../main.js"})
    EXPECT_FALSE(ConsoleFile(path).has_value()) << path;
}

MonoTime At(int millis) { return MonoTime(milliseconds(1000 + millis)); }

// Describes a request that took 100 ms.
std::string Stages(OperationKind kind, const node::Milestones& milestones) {
  std::string text;
  for (const StageTime& stage :
       StagesOf({.kind = kind, .received = At(0)}, milestones, milliseconds(100))) {
    text += std::string(stage.name) + "=" + std::to_string(stage.time / milliseconds(1)) + " ";
  }
  return text;
}

TEST(SlowRequests, TheStagesAddUpToTheDuration) {
  EXPECT_EQ(Stages(kKindOf<kv::Put>, {.begun = At(5), .synced = At(20), .agreed = At(90)}),
            "queue=5 log_sync=15 replication=70 apply=10 ");
  EXPECT_EQ(Stages(kKindOf<kv::Get>, {.begun = At(5), .agreed = At(30)}),
            "queue=5 read_index=25 read=70 ");
}

TEST(SlowRequests, ADiskThatIsSlowerThanTheFollowersGetsTheBlame) {
  EXPECT_EQ(Stages(kKindOf<kv::Put>, {.begun = At(0), .synced = At(99), .agreed = At(3)}),
            "queue=0 log_sync=99 replication=0 apply=1 ");
  EXPECT_EQ(Stages(kKindOf<kv::Put>, {.begun = At(0), .agreed = At(3)}), "queue=0 log_sync=100 ");
}

TEST(SlowRequests, ARequestThatFailsEndsInTheStageThatItHasReached) {
  EXPECT_EQ(Stages(kKindOf<kv::Put>, {}), "queue=100 ");
  EXPECT_EQ(Stages(kKindOf<kv::Get>, {.begun = At(1), .forwarded_to = NodeId(2)}),
            "queue=1 forward=99 ");
}

TEST(SlowRequests, OnlyTheNewestAreKept) {
  SlowRequests slow;
  for (size_t i = 0; i <= SlowRequests::kKept; ++i) slow.Add({.request_id = std::to_string(i)});
  EXPECT_EQ(slow.newest_first().front().request_id, "100");
  EXPECT_EQ(slow.newest_first().back().request_id, "1");
}

}  // namespace
}  // namespace flotilla::server
