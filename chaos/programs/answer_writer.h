// Writes lines to a file from a thread of its own, so that whoever reads them slowly holds up
// nobody else. Knows how many are still to come.
#ifndef FLOTILLA_CHAOS_PROGRAMS_ANSWER_WRITER_H_
#define FLOTILLA_CHAOS_PROGRAMS_ANSWER_WRITER_H_

#include <cstddef>
#include <cstdio>
#include <string>
#include <thread>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"

namespace flotilla::chaos {

// Thread-safe.
class AnswerWriter {
 public:
  // `out` outlives this.
  explicit AnswerWriter(std::FILE* out) : thread_([this, out] { Run(out); }) {}
  // Waits until everything that was expected is written.
  ~AnswerWriter();

  // One more line will come.
  void Expect();
  void Write(const std::string& line);

 private:
  void Run(std::FILE* out);

  Mutex mu_;
  CondVar changed_;
  std::string waiting_ ABSL_GUARDED_BY(mu_);
  size_t expected_ ABSL_GUARDED_BY(mu_) = 0;
  bool closed_ ABSL_GUARDED_BY(mu_) = false;
  std::thread thread_;  // the last: it uses the others
};

}  // namespace flotilla::chaos

#endif  // FLOTILLA_CHAOS_PROGRAMS_ANSWER_WRITER_H_
