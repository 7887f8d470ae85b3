#include "cli/io/text_encoding.h"

#include "base/random.h"
#include "cli/io/duration_text.h"
#include <gtest/gtest.h>

namespace flotilla::cli {
namespace {

using std::chrono::milliseconds;

TEST(TextEncoding, Utf8IsWhatRfc3629Says) {
  for (const char* good : {"", "plain", "käse", "\xe2\x82\xac", "\xf0\x9f\x9a\xa2"}) {
    EXPECT_TRUE(IsUtf8(good)) << good;
  }
  for (const char* bad :
       {"\xff", "\xc3", "\xc0\xaf", "\xed\xa0\x80", "\xf4\x90\x80\x80", "a\x80"}) {
    EXPECT_FALSE(IsUtf8(bad)) << ToBase64(bad);
  }
}

TEST(TextEncoding, Base64AgreesWithRfc4648) {
  EXPECT_EQ(ToBase64(""), "");
  EXPECT_EQ(ToBase64("f"), "Zg==");
  EXPECT_EQ(ToBase64("fo"), "Zm8=");
  EXPECT_EQ(ToBase64("foobar"), "Zm9vYmFy");
  EXPECT_EQ(FromBase64("Zm9vYg=="), "foob");
  EXPECT_EQ(FromBase64("Zh=="), "f") << "unused bits are ignored";
  for (const char* bad : {"Zg", "Z===", "Zg=a", "Z!==", "====", "Zg..", "Zm9v    ",
                          "Zm9v====", "Zg==Zg==", "Zm8\n", "-_-_"}) {
    EXPECT_FALSE(FromBase64(bad).has_value()) << bad;
  }
}

TEST(TextEncoding, JsonEscapesOnlyQuotesBackslashesAndControlCharacters) {
  EXPECT_EQ(ToJson("\"\\\n\r\t/\x7fä"), "\"\\\"\\\\\\n\\r\\t/\x7fä\"");
  EXPECT_EQ(ToJson("\b\f\x1f"), R"("\u0008\u000c\u001f")");
  EXPECT_EQ(ToJson("\\b\\\f"), R"("\\b\\\u000c")");
}

TEST(TextEncoding, EveryEncodingIsLossless) {
  Random random(7);
  for (int i = 0; i < 500; ++i) {
    std::string bytes(random.Below(20), '\0');
    for (char& c : bytes) c = static_cast<char>(random.Below(256));
    EXPECT_EQ(FromBase64(ToBase64(bytes)), bytes);
    EXPECT_EQ(UnescapeField(EscapeField(bytes)), bytes);
  }
}

TEST(TextEncoding, UnknownEscapesAreRefused) {
  EXPECT_FALSE(UnescapeField("a\\x").has_value());
  EXPECT_FALSE(UnescapeField("a\\").has_value());
}

TEST(DurationText, TakesANumberAndAUnit) {
  EXPECT_EQ(ParseDuration("250ms"), milliseconds(250));
  EXPECT_EQ(ParseDuration("5s"), milliseconds(5000));
  EXPECT_EQ(ParseDuration("2m"), milliseconds(120'000));
  EXPECT_EQ(ParseDuration("1h"), milliseconds(3'600'000));
  for (const char* bad : {"", "5", "s", "0s", "-1s", "1.5s", "5 s", "5sec", "99999999999h", "1.0s",
                          "5us", "7d", "8761h", "+5s"}) {
    EXPECT_FALSE(ParseDuration(bad).has_value()) << bad;
  }
}

TEST(DurationText, ATtlMayBeInDaysAndOnlyAValidityEndsAtACentury) {
  EXPECT_EQ(ParseTtl("7d"), std::chrono::days(7));
  EXPECT_EQ(ParseTtl("3155759999999ms"), std::chrono::days(36'525) - milliseconds(1));
  EXPECT_EQ(ParseTtl("36525d"), std::chrono::days(36'525));
  EXPECT_EQ(ParseTtl("3000000d"), std::chrono::days(3'000'000));
  EXPECT_EQ(ParseValidity("36525d"), std::chrono::days(36'525));
  EXPECT_FALSE(ParseValidity("3155760000001ms").has_value());
}

}  // namespace
}  // namespace flotilla::cli
