#include <string>

#include "cli/io/json_values.h"
#include "tests/cli/cli_fixture.h"
#include <gmock/gmock.h>

namespace flotilla::cli {

namespace {

std::string ListOfCopies(const std::string& element, int count) {
  std::string list = "[" + element;
  while (--count > 0) list += "," + element;
  return list + "]";
}

TEST(JsonLimits, AreExact) {
  const JsonLimits limits{.depth = 2, .values = 4};
  EXPECT_TRUE(CheckJsonLimits(R"({"a":[1,2],"b":3})", limits).ok());
  EXPECT_FALSE(CheckJsonLimits(R"({"a":[1,2,3],"b":3})", limits).ok());
  EXPECT_FALSE(CheckJsonLimits(R"({"a":[[1]]})", limits).ok());
}

TEST(JsonLimits, IgnoreTheContentOfStrings) {
  const JsonLimits limits{.depth = 1, .values = 2};
  EXPECT_TRUE(CheckJsonLimits(R"(["[[\"{{,,","\\"])", limits).ok());
  EXPECT_TRUE(CheckJsonLimits('"' + std::string(2 << 20, ' ') + '"', limits).ok());
  EXPECT_FALSE(CheckJsonLimits(R"(["]\\",[]])", limits).ok());
}

// No text here has an end, so a parser that ran first would report that.
TEST_F(CliTest, ATransactionBeyondALimitIsRefusedBeforeItIsParsed) {
  EXPECT_THAT(Run({"txn"}, std::string(17, '[')).err, ::testing::HasSubstr("16 levels"));
  EXPECT_THAT(Run({"txn"}, "[" + ListOfCopies("{}", 100'000)).err,
              ::testing::HasSubstr("too many elements and fields: the limit is 100000"));
  EXPECT_THAT(Run({"txn"}, "[" + std::string(2 << 20, '\n')).err,
              ::testing::HasSubstr("between two strings"));
}

TEST_F(CliTest, TheLargestTransactionIsWithinTheLimits) {
  const std::string put = R"({"put":{"base64":"YQ=="},"value":{"base64":"YQ=="},"ttl":"1h"})";
  const std::string test = R"({"key":{"base64":"YQ=="},"op":">","value":{"base64":"YQ=="}})";
  Run({"put", "a", "b"});
  const Ran ran = Run({"txn"}, R"({"if":)" + ListOfCopies(test, 4096) + R"(,"then":)" +
                                   ListOfCopies(put, 4096) + "}");
  EXPECT_EQ(ran.code, 0) << ran.err;
}

TEST_F(CliTest, ImportRefusesARecordBeyondALimitInEitherLayout) {
  const auto record = [](const std::string& other) {
    return R"({"key":"a","value":"1","other":)" + other + "}";
  };
  const std::string deep = record(std::string(1000, '[') + std::string(1000, ']'));
  const std::string wide = record(ListOfCopies("0", 200'000));
  EXPECT_THAT(Run({"import"}, deep + "\n").err, ::testing::HasSubstr("1000 levels"));
  EXPECT_THAT(Run({"import"}, "[" + wide + "]").err, ::testing::HasSubstr("limit is 200000"));
  EXPECT_EQ(Run({"get", "a"}).code, 3);
  EXPECT_EQ(Run({"import"}, record(ListOfCopies("[[0]]", 1000)) + "\n").code, 0);
}

}  // namespace

}  // namespace flotilla::cli
