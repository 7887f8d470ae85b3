#include "cli/io/terminal_filter.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <sstream>
#include <string>
#include <vector>

#include "cli/io/output_file.h"
#include "tests/cli/cli_fixture.h"
#include <gmock/gmock.h>

namespace flotilla::cli {

namespace {

// CSI as a C1 control, then a right-to-left override and its end.
constexpr const char* kControls = "a\u009b\u202ez\u202c";
constexpr const char* kControlsShown = R"(a\u009b\u202ez\u202c)";

TEST(TerminalFilter, EscapesWhatATerminalWouldObey) {
  EXPECT_EQ(EscapeForTerminal("\x1b]0;x\x07\b\x7f"), R"(\u001b]0;x\u0007\u0008\u007f)");
  EXPECT_EQ(EscapeForTerminal(kControls), kControlsShown);
  EXPECT_EQ(EscapeForTerminal("\u2067x\u2069"), R"(\u2067x\u2069)");
  EXPECT_EQ(EscapeForTerminal("paid\rfree"), R"(paid\u000dfree)");
  // A lone C1 byte, an overlong ESC, and an ESC inside a broken character.
  EXPECT_EQ(EscapeForTerminal("\x9b \xc0\x9b \xe2\x1b"), R"(\x9b \xc0\x9b \xe2\u001b)");
}

TEST(TerminalFilter, KeepsOrdinaryTextInAnyScript) {
  const std::string text = "Straße\tЛодка\r\n船 שלום\u200f می\u200cروم 👩\u200d🚀 C:\\x\n";
  EXPECT_EQ(EscapeForTerminal(text), text);
}

TEST(TerminalFilter, TheResultIsTheSameWhereverAWriteEnds) {
  const std::string bytes = std::string(kControls) + "🚀\r\n\r\xf0\x9f";
  for (size_t cut = 0; cut <= bytes.size(); ++cut) {
    std::ostringstream out;
    {
      const TerminalFilter filter(out);
      out << bytes.substr(0, cut) << std::flush;
      for (const char c : bytes.substr(cut)) out.put(c);
    }
    EXPECT_EQ(out.str(), EscapeForTerminal(bytes)) << cut;
  }
}

TEST(TerminalFilter, AFileThatIsATerminalGetsText) {
  const int terminal = posix_openpt(O_RDWR | O_NOCTTY);
  ASSERT_GE(terminal, 0);
  std::array<char, 64> name{};
  ASSERT_EQ(unlockpt(terminal), 0);
  ASSERT_EQ(ptsname_r(terminal, name.data(), name.size()), 0);
  {
    OutputFile file;
    ASSERT_TRUE(file.Open(name.data()) && file.Write("\x1b.") && file.Commit());
    std::string shown;
    for (char c = 0; c != '.' && read(terminal, &c, 1) == 1;) shown += c;
    EXPECT_EQ(shown, R"(\u001b.)");
  }
  close(terminal);
}

TEST_F(CliTest, EveryCommandShowsControlsAsTextOnATerminalOnly) {
  const std::string missing = std::string(kControls) + "?";
  ASSERT_EQ(Run({"put", kControls, kControls}).code, 0);
  cluster_.nodes.emplace_back().version = kControls;
  const std::vector<std::vector<std::string>> commands = {
      {"get", kControls}, {"get", missing},        {"mget", kControls},
      {"scan"},           {"scan", "-o", "plain"}, {"scan", "-o", "json"},
      {"export"},         {"import", missing},     {"cluster", "status"},
      {missing}};
  for (const auto& command : commands) {
    SCOPED_TRACE(::testing::PrintToString(command));
    terminal_ = true;
    const Ran shown = Run(command);
    EXPECT_THAT(shown.out + shown.err, ::testing::HasSubstr(kControlsShown));
    EXPECT_THAT(shown.out + shown.err, ::testing::Not(::testing::HasSubstr("\u009b")));
    terminal_ = false;
    const Ran piped = Run(command);
    EXPECT_THAT(piped.out + piped.err, ::testing::HasSubstr(kControls));
  }
}

TEST_F(CliTest, RawOutputKeepsTheBytesOnATerminal) {
  terminal_ = true;
  ASSERT_EQ(Run({"put", "k", "\x1b[2J\xff"}).code, 0);
  EXPECT_EQ(Run({"get", "k", "-o", "raw"}).out, "\x1b[2J\xff");
  EXPECT_EQ(Run({"get", "k"}).out, "\\u001b[2J\\xff\n");
}

TEST_F(CliTest, EscapesKeepTheColumnsOfATable) {
  terminal_ = true;
  ASSERT_EQ(Run({"put", "\u009b", "v"}).code, 0);
  EXPECT_EQ(Run({"scan"}).out, "KEY     VALUE  VERSION\n\\u009b  v      1\n");
}

TEST_F(CliTest, ATerminalThatCannotBeWrittenIsAnError) {
  terminal_ = out_fails_ = true;
  EXPECT_EQ(Run({"put", "k", "v"}).code, 1);
}

}  // namespace

}  // namespace flotilla::cli
