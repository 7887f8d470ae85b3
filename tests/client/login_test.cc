#include "client/shell/login.h"

#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>

#include <gtest/gtest.h>

namespace flotilla::client {
namespace {

TEST(Login, OnlyAnotherUsableTokenIsARenewal) {
  const std::string path = ::testing::TempDir() + "/token" + std::to_string(getpid());
  std::ofstream(path) << "first\n";
  const Login login = *Login::Of("localhost", {.token_file = path});
  const uint64_t used = login.generation();
  for (const char* content : {"\xef\xbb\xbf first\r\n", "", " \n", "two words"}) {
    std::ofstream(path) << content;
    EXPECT_FALSE(login.RenewSince(used)) << content;
  }
  std::ofstream(path) << "second";
  EXPECT_TRUE(Login(login).RenewSince(used));
  std::filesystem::remove(path);
  EXPECT_TRUE(login.RenewSince(used));
  EXPECT_FALSE(login.RenewSince(login.generation()));
  EXPECT_EQ(Login::Of("localhost", {.token_file = path}).status().code(),
            StatusCode::kInvalidArgument);
}

TEST(Login, AProgramsOwnLoginKeepsTheTlsSettingsOfTheEnvironment) {
  setenv("FLOTILLA_CA_FILE", "/no/such/ca.crt", /*overwrite=*/1);
  const Status with_password = Login::Of("localhost", {.user = "ada", .password = "p"}).status();
  const StatusOr<Login> of_another_cluster =
      Login::Of("localhost", {.token = "t", .ignore_environment = true});
  unsetenv("FLOTILLA_CA_FILE");
  EXPECT_NE(with_password.message().find("/no/such/ca.crt"), std::string::npos) << with_password;
  EXPECT_TRUE(of_another_cluster->has_plain_secret());
}

TEST(Login, AUserWithoutASecretDoesNotGetTheCertificateOfAnother) {
  setenv("FLOTILLA_CERT_FILE", "root.crt", /*overwrite=*/1);
  const Status refusal = Login::Of("localhost", {.user = "ada"}).status();
  unsetenv("FLOTILLA_CERT_FILE");
  EXPECT_NE(refusal.message().find("user ada needs a password"), std::string::npos) << refusal;
}

TEST(LoginDeathTest, APlainLoginToAnotherHostIsWarnedOfOnce) {
  const auto log_in = [] {
    WarnOfPlainLogin("near", "127.0.0.1");
    WarnOfPlainLogin("first", "192.0.2.1");
    WarnOfPlainLogin("second", "192.0.2.2");
    _exit(0);
  };
  EXPECT_EXIT(log_in(), ::testing::ExitedWithCode(0),
              "^flotilla: warning: the password or token goes to first without TLS[^\n]*\n$");
}

}  // namespace
}  // namespace flotilla::client
