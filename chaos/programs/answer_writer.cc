#include "chaos/programs/answer_writer.h"

#include <utility>

namespace flotilla::chaos {

AnswerWriter::~AnswerWriter() {
  {
    MutexLock lock(mu_);
    closed_ = true;
    changed_.NotifyAll();
  }
  thread_.join();
}

void AnswerWriter::Expect() {
  MutexLock lock(mu_);
  ++expected_;
}

void AnswerWriter::Write(const std::string& line) {
  MutexLock lock(mu_);
  waiting_ += line;
  waiting_ += '\n';
  --expected_;
  changed_.NotifyAll();
}

void AnswerWriter::Run(std::FILE* out) {
  while (true) {
    std::string lines;
    {
      MutexLock lock(mu_);
      while (waiting_.empty() && !(closed_ && expected_ == 0)) changed_.Wait(mu_);
      lines = std::exchange(waiting_, {});
    }
    if (lines.empty()) return;
    std::fwrite(lines.data(), 1, lines.size(), out);
    std::fflush(out);
  }
}

}  // namespace flotilla::chaos
