// What the CLI does for a person at a terminal, and never for a script.
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "tests/cli/cli_fixture.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::cli {
namespace {

struct LabelledResult {
  std::vector<std::string> args;
  std::string piped;
  std::string on_terminal;
};

std::vector<LabelledResult> LabelledResults() {
  const std::string txn = R"({"if":[{"key":"t","absent":true}],"then":[{"put":"t","value":"1"}]})";
  return {
      {{"scan"}, "", "No keys found\n"},
      {{"put", "k", "v"}, "1\n", "OK (version 1)\n"},
      {{"append", "k", "w"}, "2\n", "OK (version 2)\n"},
      {{"cas", "k", "x", "--if-exists"}, "true\t3\n", "OK (version 3)\n"},
      {{"incr", "n", "--by", "7"}, "7\n", "OK (value 7, version 4)\n"},
      {{"cas", "k", "y", "--if-absent"},
       "false\t3\n",
       "Not written: the condition does not hold; \"k\" has version 3 and the value \"x\"\n"},
      {{"cas", "none", "y", "--if-exists"},
       "false\t0\n",
       "Not written: the condition does not hold; \"none\" does not exist\n"},
      {{"get", "k"}, "x\n", "x\n"},
      {{"get", "k", "--expiry"}, "never\n", "No TTL: the key does not expire\n"},
      {{"txn", txn}, "true\n", "OK: the \"then\" branch was applied\n"},
      {{"txn", txn}, "false\n", "Not written: a condition does not hold\n"},
      {{"scan", "--count"}, "3\n", "3 keys\n"},
      {{"del", "k"}, "1\n", "Deleted 1 key\n"},
      {{"del", "k"}, "0\n", "Deleted 0 keys\n"},
      {{"del", "n", "-o", "plain"}, "1\n", "1\n"},
  };
}

TEST_F(CliTest, APipeGetsBareResults) {
  for (const LabelledResult& each : LabelledResults()) EXPECT_EQ(Run(each.args).out, each.piped);
}

TEST_F(CliTest, ATerminalGetsLabelledResults) {
  terminal_ = true;
  for (const LabelledResult& each : LabelledResults()) {
    EXPECT_EQ(Run(each.args).out, each.on_terminal);
  }
}

class CliPromptTest : public CliTest {
 protected:
  CliPromptTest() {
    terminal_ = true;
    ask_secret_ = [this](const std::string& prompt) {
      prompts_.push_back(prompt);
      return "typed";
    };
  }

  std::vector<std::string> prompts_;
};

TEST_F(CliPromptTest, AUserWithoutCredentialsIsAskedForThePassword) {
  EXPECT_EQ(Run({"--user", "ada", "put", "k", "v"}).code, 0);
  EXPECT_THAT(prompts_, ::testing::ElementsAre("Password for ada: "));
  EXPECT_EQ(password_, "typed");
}

TEST_F(CliPromptTest, EveryCommandThatDescribesTheClusterAsksOnce) {
  credentials_.user = "ada";
  for (const std::vector<std::string>& args :
       std::vector<std::vector<std::string>>{{"cluster", "status"},
                                             {"cluster", "health"},
                                             {"node", "list"},
                                             {"shard", "list"},
                                             {"op", "list"},
                                             {"locate", "k"}}) {
    prompts_.clear();
    (void)Run(args);
    EXPECT_EQ(prompts_.size(), 1U) << ::testing::PrintToString(args);
  }
}

TEST_F(CliPromptTest, OtherCredentialsNeedNoPrompt) {
  const std::string certs = ::testing::TempDir() + "/prompt_certs";
  std::filesystem::create_directories(certs);
  std::ofstream(certs + "/client-ada.crt") << "a certificate";
  for (const Credentials& given :
       std::vector<Credentials>{{},
                                {.user = "ada", .password = "p"},
                                {.user = "ada", .token = "t"},
                                {.cert_file = "c", .user = "ada"},
                                {.certs_folder = certs, .user = "ada"}}) {
    credentials_ = given;
    (void)Run({"get", "k"});
  }
  EXPECT_THAT(prompts_, ::testing::IsEmpty());
  (void)Run({"--user", "bob", "get", "k"});
  EXPECT_THAT(prompts_, ::testing::ElementsAre("Password for bob: "));
  std::filesystem::remove_all(certs);
}

TEST_F(CliPromptTest, ACommandThatDoesNotConnectAsksNothing) {
  credentials_.user = "ada";
  for (const std::vector<std::string>& args : std::vector<std::vector<std::string>>{
           {"version"}, {"get", "--help"}, {"get"}, {"debug", "wal", "dump", "/does/not/exist"}}) {
    (void)Run(args);
  }
  EXPECT_THAT(prompts_, ::testing::IsEmpty());
}

TEST_F(CliPromptTest, APromptThatNobodyWouldSeeIsLeftOut) {
  terminal_ = false;
  (void)Run({"--user", "ada", "get", "k"});
  EXPECT_THAT(prompts_, ::testing::IsEmpty());
}

TEST_F(CliPromptTest, ACommandThatWaitsForAValueSaysSo) {
  EXPECT_THAT(Run({"put", "k"}, "v").err, ::testing::HasSubstr("press Ctrl-D"));
  ask_secret_ = nullptr;
  EXPECT_EQ(Run({"put", "k"}, "v").err, "");
}

}  // namespace
}  // namespace flotilla::cli
