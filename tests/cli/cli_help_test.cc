// Help pages, their examples, the generated reference, and suggestions for unknown words.
#include <fstream>
#include <set>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cli/command_line.h"
#include "cli/examples.h"
#include "tests/cli/cli_fixture.h"
#include "tests/support/source_path.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::cli {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

// Splits at spaces outside single quotes, as a shell does.
std::vector<std::string> ShellWords(std::string_view line) {
  std::vector<std::string> words(line.empty() ? 0 : 1);
  bool quoted = false;
  for (const char c : line) {
    if (c == '\'') {
      quoted = !quoted;
    } else if (c == ' ' && !quoted) {
      words.emplace_back();
    } else {
      words.back() += c;
    }
  }
  return words;
}

// The arguments that `flotilla` gets from a line with pipes and redirections.
std::vector<std::string> ArgumentsIn(std::string_view line) {
  std::vector<std::string> arguments;
  for (const std::string& word : ShellWords(line.substr(line.find("flotilla ") + 9))) {
    if (word == "|" || word == "<" || word == ">") break;
    arguments.push_back(word);
  }
  return arguments;
}

class CliHelpTest : public CliTest {
 protected:
  Ran RunLine(std::string_view line) { return Run(ShellWords(line)); }

  // Finds the commands as the Bash completion does. Each path ends with a space.
  std::vector<std::string> PathsFrom(const std::string& path) {
    std::vector<std::string> paths = {path};
    const std::string page = RunLine(path + "--help").out;
    if (page.find("SUBCOMMAND") == std::string::npos) return paths;
    std::istringstream lines(page);
    for (std::string line; std::getline(lines, line);) {
      const size_t end = line.find(' ', 2);
      const bool is_command = line.starts_with("  ") && line[2] >= 'a' && line[2] <= 'z' &&
                              end != std::string::npos && line[end + 1] == ' ';
      if (!is_command) continue;
      for (const std::string& below : PathsFrom(path + line.substr(2, end - 1))) {
        paths.push_back(below);
      }
    }
    return paths;
  }
};

TEST_F(CliHelpTest, WithoutArgumentsTheHelpIsPrintedAndScriptsStillFail) {
  const Ran bare = Run({});
  EXPECT_EQ(bare.out, Run({"--help"}).out);
  EXPECT_EQ(bare.err, "");
  EXPECT_EQ(bare.code, 2);
  EXPECT_THAT(bare.out,
              HasSubstr("\nRead keys:\n  get                   Print the value of a key\n"));
  EXPECT_THAT(bare.out, HasSubstr("\nGlobal options:\n"));
  EXPECT_THAT(bare.out, HasSubstr("\nExit codes: 0 "));
}

TEST_F(CliHelpTest, APageHasUsageArgumentsOptionsAndExamples) {
  EXPECT_EQ(RunLine("help incr").out, R"(Add to an integer value; a missing key counts as 0.

Usage: flotilla incr [OPTIONS] KEY [AMOUNT]

Arguments:
  KEY                   The key
  AMOUNT                The amount to add, which may be negative

Options:
  -h,--help             Print this help and exit
  --json                Short for -o json
  --by N                The amount to add, which may be negative (default: 1)

Examples:
  flotilla incr visits
  flotilla incr stock --by -3

See flotilla --help for the global options and the exit codes.
)");
}

TEST_F(CliHelpTest, EveryPageHasAnExampleAndHelpShowsIt) {
  const std::vector<std::string> paths = PathsFrom("");
  EXPECT_THAT(paths, ::testing::IsSupersetOf({"put ", "user token revoke ", "backup restore "}));
  for (const std::string& path : paths) {
    const Ran page = RunLine(path + "--help");
    EXPECT_EQ(page.code, 0) << path;
    EXPECT_THAT(page.out, HasSubstr("\nUsage: flotilla " + path + "[OPTIONS]"));
    EXPECT_THAT(page.out, HasSubstr("\nExamples:\n  ")) << "add a row to cli/examples.cc";
    const std::string words = "help " + path;
    EXPECT_EQ(RunLine(words.substr(0, words.size() - 1)).out, page.out) << path;
  }
}

TEST_F(CliHelpTest, EveryExampleParsesAsItsCommand) {
  for (const Example& example : AllExamples()) {
    const StatusOr<std::string> command = ParseCommandLine(ArgumentsIn(example.line));
    ASSERT_TRUE(command.ok()) << example.line << ": " << command.status();
    EXPECT_TRUE(example.path.empty() || example.path == *command) << example.line;
  }
  EXPECT_FALSE(ParseCommandLine({"put", "k", "v", "--ttl", "soon"}).ok());
}

TEST_F(CliHelpTest, TheExampleOfATransactionRuns) {
  for (const Example& example : AllExamples()) {
    if (example.path != "txn") continue;
    const Ran ran = Run(ArgumentsIn(example.line));
    EXPECT_EQ(ran.err, "") << example.line;
  }
  EXPECT_EQ(Run({"get", "{job}runs"}).out, "1\n");
}

TEST_F(CliHelpTest, TheReferenceIsUpToDate) {
  std::ostringstream page;
  page << std::ifstream(tests::SourcePath("docs/cli-reference.md")).rdbuf();
  EXPECT_EQ(page.str(), RunLine("help --markdown").out)
      << "run: build/release/bin/flotilla help --markdown > docs/cli-reference.md";
}

TEST_F(CliHelpTest, EveryCommandWithAResultTakesJson) {
  const std::set<std::string> without = {"import ", "export ", "help "};
  for (const std::string& path : PathsFrom("")) {
    const std::string page = RunLine(path + "--help").out;
    if (page.find("SUBCOMMAND") != std::string::npos || without.contains(path)) continue;
    EXPECT_THAT(page, HasSubstr("\n  --json "));
  }
  EXPECT_EQ(RunLine("put k v --json").out, "{\"key\":\"k\",\"version\":1}\n");
}

TEST_F(CliHelpTest, VersionIsACommandToo) {
  EXPECT_THAT(RunLine("version").out, StartsWith("flotilla 0."));
  EXPECT_EQ(RunLine("version").out, RunLine("--version").out);
  EXPECT_THAT(RunLine("version --json").out, StartsWith("{\"version\":\"0."));
}

TEST_F(CliHelpTest, TheNamesOfCommandsAreOrdinaryKeysAndValues) {
  EXPECT_EQ(RunLine("put help version").code, 0);
  EXPECT_EQ(RunLine("get help").out, "version\n");
  EXPECT_EQ(RunLine("scan help").out, "help\tversion\n");
}

TEST_F(CliHelpTest, ScanTakesAPrefixAsDelAndExportDo) {
  for (const char* key : {"a/1", "b/1"}) (void)Run({"put", key, "v"});
  EXPECT_EQ(RunLine("scan --prefix a/").out, "a/1\tv\n");
  EXPECT_EQ(RunLine("scan a/").out, "a/1\tv\n");
  for (const char* line :
       {"scan a/ --prefix b/", "scan --prefix b/ a/", "scan --prefix a --to b"}) {
    EXPECT_EQ(RunLine(line).code, 2) << line;
  }
}

TEST_F(CliHelpTest, RelatedCommandsShareTheirOptions) {
  for (const char* line : {"cluster upgrade --dry-run", "cluster upgrade --check",
                           "node drain 4 --no-wait", "node remove 4 --wait"}) {
    EXPECT_TRUE(ParseCommandLine(ShellWords(line)).ok()) << line;
  }
  EXPECT_FALSE(ParseCommandLine(ShellWords("node remove 4 --wait --no-wait")).ok());
}

TEST_F(CliHelpTest, AnUnknownWordGetsASuggestion) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"set k v", "put"},
      {"SET k v", "put"},
      {"delete k", "del"},
      {"status", "cluster status"},
      {"ls", "scan"},
      {"keys", "scan --keys-only"},
      {"gte k", "get"},
      {"clutser helth", "cluster health"},
      {"member list", "node list"},
      {"snapshot save file", "backup create"},
      {"endpoint health", "cluster health"},
      {"drain 4", "node drain"},
      {"cluster nodes", "node list"},
      {"shard lst", "shard list"},
      {"user delete ada", "user remove"},
      {"user token rm ada 1", "user token revoke"},
      {"help set", "put"},
      {"set --help", "put"},
      {"--endpoints a:1 -o json set k v", "put"},
      {"scan --prefx a", "--prefix"},
      {"put k v -ttl 1s", "--ttl"},
      {"put k v --ex 10", "--ttl"},
      {"--endpoint a:1 get k", "--endpoints"},
      {"get k --cacert=ca.crt", "--ca-file"},
      {"get k --password x", "--password-file"},
      {"get k -w json", "--output"},
      {"cluster health -w", "--watch"},
      {"get --prefix a", "scan --prefix"},
      {"put k v --nx", "cas --if-absent"},
      {"put k v --lease=1f", "lease put"},
      {"lease timetolive 1f", "lease ttl"},
      {"elect --listen scheduler", "observe"},
      {"subscribe k", "watch"},
  };
  for (const auto& [line, meant] : cases) {
    const Ran ran = RunLine(line);
    EXPECT_EQ(ran.code, 2) << line;
    EXPECT_THAT(ran.err, HasSubstr("; did you mean \"" + meant + "\"?\n")) << line;
  }
  EXPECT_EQ(RunLine("scan").out, "");
  EXPECT_THAT(RunLine("set").err, HasSubstr("try:   flotilla put --help\n"));
}

TEST_F(CliHelpTest, AFarFetchedGuessIsNotOffered) {
  for (const char* line : {"frobnicate", "flushall", "node xyz", "get k --all", "''"}) {
    const Ran ran = RunLine(line);
    EXPECT_EQ(ran.code, 2) << line;
    EXPECT_THAT(ran.err, Not(HasSubstr("did you mean"))) << line;
  }
}

TEST_F(CliHelpTest, TheValueOfAnUnknownOptionIsNotRepeated) {
  EXPECT_THAT(RunLine("get k --password=secret").err, Not(HasSubstr("secret")));
}

TEST_F(CliHelpTest, AUsageErrorSaysWhatIsMissing) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"cluster", "flotilla cluster needs one of these commands: status, health,"},
      {"cas k v", "flotilla cas needs one of: --if-absent, --if-exists,"},
      {"cas k v --if-absent --if-exists", "flotilla cas takes only one of: --if-absent,"},
      {"del", "flotilla del needs one of: KEY, --from,"},
      {"del k --prefix", "--prefix needs a value"},
      {"--json node list", "--json must come after the command"},
      {"put k -rf", "write -- before an argument that begins with a dash"},
  };
  for (const auto& [line, why] : cases) EXPECT_THAT(RunLine(line).err, HasSubstr(why)) << line;
}

}  // namespace
}  // namespace flotilla::cli
