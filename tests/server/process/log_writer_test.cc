// Lines on their way to a reader that is slow, hangs, or is gone.
#include "server/process/logging/log_writer.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <csignal>
#include <memory>
#include <sstream>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "server/process/logging/log_queue.h"

namespace flotilla::server {
namespace {

using testing::ElementsAre;

constexpr size_t kPlenty = size_t{1} << 20;

TEST(LogQueue, GivesWholeLinesInTheirOrder) {
  LogQueue queue(kPlenty);
  for (const char* line : {"one\n", "two\n", "three\n", "a longer line\n", "four\n"}) {
    EXPECT_EQ(queue.Add(line), 0);
  }
  EXPECT_EQ(queue.Take(8).text, "one\ntwo\n");
  EXPECT_EQ(queue.Take(8).text, "three\n");
  const LogQueue::Piece longer = queue.Take(8);
  EXPECT_EQ(longer.text, "a longer line\n") << "it comes alone, and undivided";
  EXPECT_EQ(longer.lines, 1);
  EXPECT_EQ(queue.Take(8).text, "four\n");
  EXPECT_TRUE(queue.empty());
}

TEST(LogQueue, LosesTheOldestBeyondItsBudgetAndCountsThem) {
  const std::string line(1000, 'x');
  LogQueue queue(5000);
  uint64_t lost = 0;
  for (int i = 0; i < 10; ++i) lost += queue.Add(std::to_string(i) + line + "\n");
  EXPECT_GT(lost, 4);
  const LogQueue::Piece rest = queue.Take(kPlenty);
  EXPECT_EQ(rest.lost, lost);
  EXPECT_EQ(rest.lost + rest.lines, 10);
  EXPECT_EQ(rest.text[0], static_cast<char>('0' + lost)) << "what is left are the last ones";
  queue.Add("next\n");
  EXPECT_EQ(queue.Take(kPlenty).lost, 0) << "each loss is told once";
}

TEST(LogQueue, TellsOfALineThatIsLargerThanTheWholeBudget) {
  LogQueue queue(100);
  EXPECT_EQ(queue.Add(std::string(200, 'x')), 1);
  EXPECT_FALSE(queue.empty());
  const LogQueue::Piece piece = queue.Take(kPlenty);
  EXPECT_EQ(piece.lost, 1);
  EXPECT_EQ(piece.text, "");
}

class LogWriterTest : public testing::Test {
 protected:
  LogWriterTest() {
    std::signal(SIGPIPE, SIG_IGN);
    EXPECT_EQ(::pipe(pipe_), 0);
  }
  ~LogWriterTest() override {
    CloseReader();
    if (pipe_[1] >= 0) ::close(pipe_[1]);
  }

  void CloseReader() {
    if (pipe_[0] >= 0) ::close(pipe_[0]);
    pipe_[0] = -1;
  }

  // With empty lines, until nothing more goes in.
  void FillPipe() {
    const int flags = ::fcntl(pipe_[1], F_GETFL);
    ::fcntl(pipe_[1], F_SETFL, flags | O_NONBLOCK);
    while (::write(pipe_[1], "\n", 1) == 1) {
    }
    ::fcntl(pipe_[1], F_SETFL, flags);
  }

  // Until `last` has come; without empty ones.
  std::vector<std::string> ReadLines(const std::string& last) {
    std::string text;
    while (!text.ends_with(last + "\n")) {
      char bytes[4096];
      const ssize_t size = ::read(pipe_[0], bytes, sizeof(bytes));
      if (size <= 0) break;
      text.append(bytes, static_cast<size_t>(size));
    }
    std::vector<std::string> lines;
    std::istringstream stream(text);
    for (std::string line; std::getline(stream, line);) {
      if (!line.empty()) lines.push_back(line);
    }
    return lines;
  }

  static LogWriter::Options Small() {
    return {.describe_loss = [](uint64_t lines) { return "lost " + std::to_string(lines) + "\n"; },
            .max_bytes = 10'000,
            .last_words = std::chrono::milliseconds(50)};
  }

  int pipe_[2] = {-1, -1};
};

TEST_F(LogWriterTest, NobodyWaitsForAReaderThatHangsAndItLearnsWhatItMissed) {
  constexpr int kLines = 5000;
  FillPipe();
  LogWriter writer(pipe_[1], Small());
  for (int i = 0; i < kLines; ++i) writer.Write("line " + std::to_string(i) + "\n");
  writer.Flush();
  EXPECT_GT(writer.lost(), 0);

  const std::string last = "line " + std::to_string(kLines - 1);
  int next = 0;
  int told = 0;
  for (const std::string& line : ReadLines(last)) {
    if (line.starts_with("lost ")) {
      told += std::stoi(line.substr(5));
      next += std::stoi(line.substr(5));
    } else {
      ASSERT_EQ(line, "line " + std::to_string(next++)) << "each gap is where it says";
    }
  }
  EXPECT_EQ(next, kLines);
  EXPECT_EQ(told, writer.lost());
}

TEST_F(LogWriterTest, TheLastWordsComeOutBeforeTheWriterGoes) {
  std::vector<std::string> lines;
  std::thread reader([&] { lines = ReadLines("goodbye"); });
  LogWriter(pipe_[1]).Write("three\nlines\ngoodbye\n");
  // Whoever missed the end would read for ever: now it gets an end of file.
  ::close(std::exchange(pipe_[1], -1));
  reader.join();
  EXPECT_THAT(lines, ElementsAre("three", "lines", "goodbye"));
}

TEST_F(LogWriterTest, TheLastWordsWaitForNobodyForEver) {
  FillPipe();
  auto writer = std::make_unique<LogWriter>(pipe_[1], Small());
  writer->Write("nobody reads this\n");
  writer.reset();
  // Its thread still hangs in a write, to a descriptor that must stay; it ends with the reader.
  CloseReader();
  pipe_[1] = -1;
}

TEST_F(LogWriterTest, AReaderThatComesBackGetsWhatWasSaidMeanwhile) {
  const std::string path = testing::TempDir() + "log_writer_test." + std::to_string(::getpid());
  ASSERT_EQ(::mkfifo(path.c_str(), 0600), 0);
  const int first_reader = ::open(path.c_str(), O_RDONLY | O_NONBLOCK);
  const int descriptor = ::open(path.c_str(), O_WRONLY);
  {
    LogWriter writer(descriptor, Small());
    ::close(first_reader);
    writer.Write("nobody is there\n");
    writer.Flush();
    EXPECT_EQ(writer.lost(), 0);
    ::close(pipe_[0]);
    pipe_[0] = ::open(path.c_str(), O_RDONLY);
    writer.Write("back again\n");
    writer.Flush();
    EXPECT_THAT(ReadLines("back again"), ElementsAre("nobody is there", "back again"));
  }
  ::close(descriptor);
  ::unlink(path.c_str());
}

TEST_F(LogWriterTest, APipeThatSomebodyMadeNonBlockingLosesNothing) {
  ::fcntl(pipe_[1], F_SETFL, ::fcntl(pipe_[1], F_GETFL) | O_NONBLOCK);
  LogWriter writer(pipe_[1]);
  constexpr int kLines = 5000;
  for (int i = 0; i < kLines; ++i) writer.Write("a line of some twenty bytes\n");
  writer.Write("end\n");
  EXPECT_EQ(ReadLines("end").size(), kLines + 1);
}

}  // namespace
}  // namespace flotilla::server
