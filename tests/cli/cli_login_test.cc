// Which credentials log in when the options and the environment both name some.
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "cli/io/exit_code.h"
#include "tests/cli/cli_fixture.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::cli {
namespace {

class CliLoginTest : public CliTest {
 protected:
  CliLoginTest() {
    std::filesystem::create_directories(dir_);
    std::ofstream(dir_ + "/client-ada.crt") << "a certificate";
    std::ofstream(secret_file_) << "from-file\n";
  }
  ~CliLoginTest() override { std::filesystem::remove_all(dir_); }

  // Returns what the client logs in with, while FLOTILLA_TOKEN is "inherited".
  std::string LoginOf(Credentials environment, std::vector<std::string> options) {
    credentials_ = std::move(environment);
    credentials_.token = "inherited";
    options.insert(options.end(), {"put", "k", "v"});
    const Ran ran = Run(std::move(options));
    EXPECT_EQ(ran.code, 0) << ran.err;
    err_ = ran.err;
    if (!token_.empty()) return "token " + token_;
    return password_.empty() ? "certificate" : "password " + password_;
  }

  const std::string dir_ = ::testing::TempDir() + "/login_" +
                           ::testing::UnitTest::GetInstance()->current_test_info()->name();
  const std::string secret_file_ = dir_ + "/secret";
  std::string err_;
};

TEST_F(CliLoginTest, OptionsWinOverATokenInTheEnvironment) {
  EXPECT_EQ(LoginOf({.password = "p"}, {"--user", "ada"}), "password p");
  EXPECT_EQ(LoginOf({.certs_folder = dir_}, {"--user", "ada"}), "certificate");
  EXPECT_EQ(LoginOf({}, {"--user", "bob", "--cert-file", "c"}), "certificate");
  EXPECT_EQ(LoginOf({.user = "ada"}, {"--password-file", secret_file_}), "password from-file");
  EXPECT_EQ(LoginOf({.user = "bob"}, {"--user", "ada", "--password-file", secret_file_}),
            "password from-file");
  EXPECT_EQ(LoginOf({.certs_folder = dir_, .user = "bob", .password = "of-bob"}, {"--user", "ada"}),
            "certificate");
  EXPECT_EQ(err_, "");
}

TEST_F(CliLoginTest, ATokenWinsAmongEquals) {
  EXPECT_EQ(LoginOf({.user = "ada", .password = "p"}, {}), "token inherited");
  EXPECT_EQ(LoginOf({.user = "ada"}, {"--certs", dir_}), "token inherited");
  EXPECT_EQ(err_, "");
  EXPECT_EQ(LoginOf({.password = "p"}, {"--user", "ada", "--token-file", secret_file_}),
            "token from-file");
  EXPECT_EQ(err_, "");
}

TEST_F(CliLoginTest, AUserWithNothingElseKeepsTheTokenAndIsWarned) {
  for (const Credentials& environment : std::vector<Credentials>{
           {}, {.certs_folder = dir_}, {.cert_file = "c"}, {.user = "ada", .password = "of-ada"}}) {
    EXPECT_EQ(LoginOf(environment, {"--user", "bob"}), "token inherited");
    EXPECT_EQ(err_,
              "warning: logging in with FLOTILLA_TOKEN, because --user bob has no password or "
              "certificate; give one, or unset FLOTILLA_TOKEN\n");
  }
  EXPECT_EQ(Run({"--user", "bob", "version"}).err, "");
}

TEST(ReportError, QuotesAKeyThatLooksLikeAUrlUnchanged) {
  const std::string why = R"("https://example.org/@ada" holds a Redis list)";
  std::ostringstream err;
  EXPECT_NE(ReportError(err, "get", Status(StatusCode::kInvalidArgument, why)), kExitOk);
  EXPECT_NE(err.str().find(why), std::string::npos) << err.str();
}

TEST_F(CliTest, NeverEchoesThePasswordOfAMisplacedUrl) {
  const std::string url = "redis://ada:secret @secret@127.0.0.1:1";
  const std::vector<std::vector<std::string>> lines = {
      {"copy", url},
      {"copy", "ada:secret@127.0.0.1:1"},
      {"copy", "--timeout", url},
      {url},
      {"backup", "list", url},
      {"backup", "prune", url, "--keep-last", "1"}};
  for (const std::vector<std::string>& words : lines) {
    const Ran ran = Run(words);
    EXPECT_EQ(ran.code, 2);
    EXPECT_EQ(ran.err.find("secret"), std::string::npos) << ran.err;
  }
}

}  // namespace
}  // namespace flotilla::cli
