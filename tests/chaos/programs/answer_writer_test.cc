#include "chaos/programs/answer_writer.h"

#include <cstdio>
#include <memory>
#include <string>
#include <thread>

#include <gtest/gtest.h>

namespace flotilla::chaos {
namespace {

std::string ContentOf(std::FILE* file) {
  std::rewind(file);
  std::string content(100, '\0');
  content.resize(std::fread(content.data(), 1, content.size(), file));
  return content;
}

TEST(AnswerWriter, EndsWhenAllExpectedLinesAreWritten) {
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::tmpfile(), std::fclose);
  std::thread late;
  {
    AnswerWriter answers(file.get());
    answers.Expect();
    answers.Expect();
    answers.Write("one");
    late = std::thread([&answers] { answers.Write("two"); });
  }
  EXPECT_EQ(ContentOf(file.get()), "one\ntwo\n");
  late.join();
}

TEST(AnswerWriter, WithoutQuestionsEndsAtOnce) {
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::tmpfile(), std::fclose);
  { const AnswerWriter answers(file.get()); }
  EXPECT_EQ(ContentOf(file.get()), "");
}

}  // namespace
}  // namespace flotilla::chaos
