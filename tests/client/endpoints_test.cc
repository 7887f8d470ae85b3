#include "client/endpoints.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::client {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

TEST(Endpoints, AreHostAndPortSeparatedByCommas) {
  EXPECT_THAT(*ParseEndpoints("a:1"), ElementsAre("a:1"));
  EXPECT_THAT(*ParseEndpoints(" a:1, b:2 ,"), ElementsAre("a:1", "b:2"));
}

TEST(Endpoints, HaveADefaultPort) {
  EXPECT_THAT(*ParseEndpoints("host"), ElementsAre("host:6170"));
  EXPECT_THAT(*ParseEndpoints("[::1]"), ElementsAre("[::1]:6170"));
}

TEST(Endpoints, MayBeIpv6InBrackets) {
  EXPECT_THAT(*ParseEndpoints("[fe80::1]:7"), ElementsAre("[fe80::1]:7"));
}

TEST(Endpoints, MayBeUrlsAndLines) {
  EXPECT_THAT(*ParseEndpoints("http://a:1/,HTTP://b\r\ngrpc://[::1]:2\r\n"),
              ElementsAre("a:1", "b:6170", "[::1]:2"));
  EXPECT_THAT(*ParseEndpoints("https://a:1/,grpcs://b"), ElementsAre("a:1", "b:6170"));
}

TEST(Endpoints, MalformedOnesAreNamed) {
  for (const char* bad :
       {"", " , ", ":1", "a:", "a:b", "a:0", "a:70000", "fe80::1", "a b:1", "ftp://a:1",
        "http://a:1/v1", "http://", "me@a", "a;b", "\"a\"", "[]:1", "http://\r:1"}) {
    auto parsed = ParseEndpoints(bad);
    EXPECT_EQ(parsed.status().code(), StatusCode::kInvalidArgument) << bad;
    EXPECT_THAT(parsed.status().message(), HasSubstr("expected host:port"));
  }
}

TEST(Endpoints, APasswordIsNotEchoed) {
  const Status refused = ParseEndpoints("http://ada:secret,@secret@a:1").status();
  EXPECT_THAT(refused.message(), HasSubstr("\"***@a:1\""));
}

}  // namespace
}  // namespace flotilla::client
