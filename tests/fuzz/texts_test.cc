// Fuzzes the text that people and their tools write: settings, arguments, files and HTTP.
#include <csignal>
#include <sstream>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/status_macros.h"
#include "cli/commands/txn_command.h"
#include "cli/io/duration_text.h"
#include "cli/io/text_encoding.h"
#include "cli/records/input_form.h"
#include "cli/records/record_writer.h"
#include "client/endpoints.h"
#include "server/config/configuration.h"
#include "server/config/settings.h"
#include "server/core/access/auth_context.h"
#include "server/core/codec/value_text.h"
#include "server/core/http/http_message.h"
#include "server/network/http/http_body.h"
#include "tests/fuzz/driver.h"
#include <gtest/gtest-spi.h>
#include <gtest/gtest.h>

namespace flotilla::fuzz {
namespace {

TEST(FuzzDriver, NamesTheInputThatEndedTheParser) {
  const Parser dies_of_nothing = [](std::string_view input) {
    return !input.empty() || std::raise(SIGKILL) == 0;
  };
  EXPECT_NONFATAL_FAILURE(Fuzz({"valid"}, dies_of_nothing), "input: \"\"\nagain: make fuzz");
}

TEST(Fuzz, AuthorizationHeader) {
  Fuzz({"Basic YWRhOnNlY3JldA==", "Bearer flt_abc"}, [](std::string_view input) {
    server::CallerCredentials credentials;
    credentials.TakeHeader(input);
    // A malformed header must not fall back to the certificate's user.
    EXPECT_EQ(credentials.secret.has_value(), !input.empty());
    return !credentials.secret.value_or("").empty();
  });
}

TEST(Fuzz, HttpRequest) {
  Fuzz({"GET /readyz?verbose=1 HTTP/1.1\r\nHost: node:6172\r\nAccept: */*\r\n\r\n",
        "HEAD /metrics HTTP/1.0\r\n\r\n"},
       [](std::string_view input) { return server::ParseHttpRequest(input).has_value(); });
}

TEST(Fuzz, HttpChunkedBody) {
  Fuzz({"3;x=y\r\nabc\r\nA\r\n0123456789\r\n0\r\nT: v\r\n\r\n"}, [](std::string_view bytes) {
    server::HttpBodyReader reader({.is_chunked = true}, 100);
    std::string input(bytes);
    std::string body;
    return !reader.Read(input, body).has_value() && reader.is_done();
  });
}

// A quantity is read through a double, which rounds from 8 PiB or 104 days on.
constexpr int64_t kExactBelow = int64_t{1} << 53;
bool IsExact(server::ByteSize size) { return size.bytes < kExactBelow; }
bool IsExact(Duration time) { return time.count() < kExactBelow; }
bool IsExact(const std::vector<server::Address>&) { return true; }

template <typename Value>
void FuzzValue(const Samples& samples) {
  const auto recode = [](std::string_view text) -> absl::StatusOr<std::string> {
    Value value{};
    FLOTILLA_RETURN_IF_ERROR(server::ParseValue(text, &value));
    if (!IsExact(value)) return absl::OutOfRangeError("rounded");
    return server::FormatValue(value);
  };
  Fuzz(samples, RoundTrip(recode, std::identity()));
}

TEST(Fuzz, ConfigSize) { FuzzValue<server::ByteSize>({"64MiB", "1GiB", "4096"}); }
TEST(Fuzz, ConfigDuration) { FuzzValue<Duration>({"250ms", "1.5s", "10m", "2h"}); }
TEST(Fuzz, ConfigAddresses) {
  FuzzValue<std::vector<server::Address>>({"a:6171,192.0.2.1:1", "[::1]:6170"});
}

// Returns whether the assignments could be read. Merging then parses their values.
bool ReadAndMerge(const absl::StatusOr<std::vector<server::Assignment>>& assignments) {
  if (!assignments.ok()) return false;
  const auto merged = server::Merge(*assignments);
  if (merged.ok()) server::PrintConfiguration(*merged);
  return true;
}

// Returns a sample for each setting that has a default.
Samples Defaults(std::string (*prefix)(const server::Setting&)) {
  Samples samples;
  for (const server::Setting& setting : server::AllSettings()) {
    const std::string value = setting.format({});
    if (!value.empty()) samples.push_back(prefix(setting) + value);
  }
  return samples;
}

TEST(Fuzz, ConfigFile) {
  Fuzz({server::PrintConfiguration({}),
        "---\ndata-dir: &a '/data' # note\njoin:\n  - a:1\n  - \"b:2\"\n",
        "{data-dir: d, join: [a:1, b:2]}"},
       [](std::string_view input) {
         return ReadAndMerge(server::ReadConfigText(std::string(input), "file"));
       },
       {.cost = 4});
}

TEST(Fuzz, ConfigFlags) {
  const auto flag = [](const server::Setting& setting) {
    return "--" + std::string(setting.name) + "=";
  };
  Fuzz(Defaults(flag),
       [](std::string_view input) {
         const auto line =
             server::ParseCommandLine(absl::StrSplit("--data-dir d " + std::string(input), ' '));
         return line.ok() && ReadAndMerge(line->flags);
       },
       {.cost = 4});
}

TEST(Fuzz, ConfigEnvironment) {
  const auto variable = [](const server::Setting& setting) {
    return server::EnvironmentNameOf(setting) + "=";
  };
  Fuzz(Defaults(variable),
       [](std::string_view input) {
         return ReadAndMerge(server::ReadEnvironment({std::string(input)}));
       },
       {.cost = 4});
}

TEST(Fuzz, Endpoints) {
  const auto join = [](const Samples& endpoints) { return absl::StrJoin(endpoints, ","); };
  Fuzz({"a:6170,b:6170", "[::1]:6170", "http://node:1/", "node"},
       RoundTrip(client::ParseEndpoints, join));
}

TEST(Fuzz, CliDuration) {
  Fuzz({"250ms", "5s", "10m", "2h", "7d"}, [](std::string_view input) {
    const std::chrono::milliseconds refused(1);
    EXPECT_GE(cli::ParseDuration(input).value_or(refused).count(), 0);
    EXPECT_GT(cli::ParseTtl(input).value_or(refused).count(), 0);
    return cli::ParseTtl(input).has_value();
  });
}

TEST(Fuzz, Base64AndEscapes) {
  Fuzz({cli::ToBase64("some bytes"), cli::EscapeField("a\tb\n\\\xff")}, [](std::string_view input) {
    ExpectSameBytes(cli::FromBase64(cli::ToBase64(input)).value(), input);
    ExpectSameBytes(cli::UnescapeField(cli::EscapeField(input)).value(), input);
    return cli::FromBase64(input).has_value() || cli::UnescapeField(input).has_value();
  });
}

TEST(Fuzz, TxnJson) {
  Fuzz({R"({"if":[{"key":"a","absent":true},{"key":"a","version":3}],"then":[{"delete":"a"}]})",
        R"({"then":[{"put":"a","value":{"base64":"/w=="},"ttl":"30s"},{"increment":"a","by":2}]})",
        R"({"if":[{"key":"a","value":"\u00e9"}],"else":[{"append":"a","value":"x"}]})"},
       [](std::string_view input) { return cli::ParseTransaction(input).ok(); });
}

// Returns the sound records of a file, whose form is detected as `flotilla import` does it.
std::vector<cli::Record> Import(std::string_view file) {
  std::istringstream in{std::string(file)};
  std::ostringstream out;
  cli::Environment environment{.in = in, .out = out, .err = out};
  cli::ByteSource bytes(environment, in);
  cli::InputForm form(bytes, {});
  if (form.Detect().has_value()) return {};
  cli::TextReader text(form.source(), cli::ByteSource::Pass::kFinal);
  const std::unique_ptr<cli::RecordReader> reader = form.NewReader(text);
  std::vector<cli::Record> records;
  for (cli::Record record; reader->Read(record);) {
    if (!record.flaw.has_value()) records.push_back(record);
  }
  return records;
}

std::string Export(cli::RecordFormat format, std::string_view value) {
  cli::RecordWriter writer(format, /*counted=*/true);
  std::string file = writer.Begin();
  file += writer.Add("k1", value, 0);
  file += writer.Add("k2", "expires", 4'000'000'000'000);
  return file + writer.End(/*whole=*/true);
}

TEST(Fuzz, ImportFile) {
  Fuzz({Export(cli::RecordFormat::kJson, "\xff"), Export(cli::RecordFormat::kTab, "a\tb"),
        "key,value\r\na,\"b,\"\"c\"\"\nd\"\r\n", "\xef\xbb\xbfsep=;\nkey;value\na;1\n",
        "a\t1\nb\t2\n", R"([{"key":"a","value":{"n":[1]}}, {"key":"b","value":2}])",
        std::string("\xff\xfek\0,\0x\0\n\0l\0,\0y\0\n\0", 18)},
       [](std::string_view input) { return !Import(input).empty(); }, {.cost = 2});
}

TEST(Fuzz, ImportOfExport) {
  Fuzz(
      {"a \"value\",\t\\ \xc3\xa9\r\n"},
      [](std::string_view value) {
        for (const cli::RecordFormat format : {cli::RecordFormat::kJson, cli::RecordFormat::kTab}) {
          ExpectSameBytes(Import(Export(format, value)).at(0).value, value);
        }
        return true;
      },
      {.cost = 10});
}

}  // namespace
}  // namespace flotilla::fuzz
