#include "absl/strings/match.h"
#include "backup/resp_reader.h"
#include "cli/copy/copy_state.h"
#include "cli/copy/source_url.h"
#include <gtest/gtest.h>

namespace flotilla::cli::copy {
namespace {

using backup::ParseReply;
using backup::Reply;
using backup::RespReader;

TEST(ParseSourceUrl, AddsPortsAndSeparatesTheLogin) {
  const SourceUrl url = ParseSourceUrl("REDIS://:p@s/s%3a%@a,[::1],b:7/2", {}).value();
  EXPECT_EQ(url.name, "redis://a:6379,[::1]:6379,b:7/2");
  EXPECT_EQ(url.credentials.user, "");
  EXPECT_EQ(url.credentials.password, "p@s/s:%");
}

TEST(ParseSourceUrl, TakesTheZoneOfAnIPv6Address) {
  EXPECT_EQ(ParseSourceUrl("etcd://[fe80::1%eth0],[fe80::2%25eth0.7]:7,[fe80::3%25]", {})
                .value_or(SourceUrl())
                .name,
            "etcd://[fe80::1%eth0]:2379,[fe80::2%eth0.7]:7,[fe80::3%25]:2379");
}

TEST(ParseSourceUrl, RefusesMistakesWithoutQuotingThem) {
  for (const char* text :
       {"secret", "http://u:secret@a", "redis://u:secret", "redis://", "etcd://a/0",
        "redis://a/0?password=secret", "rediss://:secret@a", "etcd://:secret@a",
        "redis://a:1,password=secret", "redis://a?password=x@secret", "redis://a:1,Pass=x@secret",
        "redis://u%3Asecret%40a", "redis://a#secret", "flotilla://secret@a",
        "flotilla://u%3Asecret@a", "redis://[u:secret%40a]", "redis://[::1%3Asecret%40a]",
        "redis://[::1%eth0]secret%40a"}) {
    const absl::Status status = ParseSourceUrl(text, {}).status();
    EXPECT_TRUE(absl::IsInvalidArgument(status)) << text;
    EXPECT_FALSE(absl::StrContains(status.message(), "secret")) << text;
  }
}

TEST(RespReaderTest, TakesAReplyByteByByte) {
  const std::string text = "*3\r\n$4\r\na\r\nb\r\n$-1\r\n:-2\r\n";
  size_t next = 0;
  RespReader reader([&](std::string& buffer) {
    buffer += text.at(next++);
    return absl::OkStatus();
  });
  const Reply reply = reader.Next().value();
  EXPECT_EQ(reply.elements.at(0).text, "a\r\nb");
  EXPECT_EQ(reply.elements.at(1).kind, Reply::Kind::kNull);
  EXPECT_EQ(reply.elements.at(2).number, -2);
}

TEST(RespReaderTest, RefusesMalformedHugeAndDeepReplies) {
  for (const char* text : {"HTTP/1.1 400\r\n", "\r\n", "$1\r\nab\r\n", "*9223372036854775807\r\n",
                           "$9223372036854775807\r\nx"}) {
    EXPECT_FALSE(ParseReply(text).ok()) << text;
  }
  std::string deep;
  for (int i = 0; i < 100; ++i) deep += "*1\r\n";
  EXPECT_FALSE(ParseReply(deep + ":1\r\n").ok());
}

TEST(CopyStateTest, KeepsItsFormat) {
  const std::string stored =
      R"({"answered_request":1,"complete_unix_ms":2,"cursor":"/w==","error":"e",)"
      R"("format":1,"must_scan_target":true,"phase":2,"position":"AA==","run":3,"scanned_keys":4,)"
      R"("skipped":{"why":1},"skipped_keys":{"/w==":"why"},"source":"s","update":5})";
  EXPECT_EQ(EncodeState(DecodeState(stored).value()), stored);
  const CopyState refused{.checkpoint = {.target_id = UINT64_MAX, .refusal = "why"}};
  EXPECT_EQ(DecodeState(EncodeState(refused))->checkpoint.target_id, UINT64_MAX);
  EXPECT_EQ(DecodeState(EncodeState(refused))->checkpoint.refusal, "why");
  for (const char* damaged : {"", "[]", R"({"position":"?"})"})
    EXPECT_FALSE(DecodeState(damaged).ok());
}

}  // namespace
}  // namespace flotilla::cli::copy
