#include "client/shell/login.h"

#include <unistd.h>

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

}  // namespace
}  // namespace flotilla::client
