// Sequences that do their work at once on the caller's thread, and tell the test beforehand.
#ifndef FLOTILLA_TESTS_SERVER_INLINE_SEQUENCES_H_
#define FLOTILLA_TESTS_SERVER_INLINE_SEQUENCES_H_

#include <memory>
#include <utility>

#include "base/executor.h"
#include "base/lifetime.h"

namespace flotilla::server {

// It outlives its sequences.
class InlineSequences final : public SequenceSource {
 public:
  std::unique_ptr<Sequence> NewSequence(Use /*use*/, Executor& home) override {
    return std::make_unique<Inline>(before_work, home);
  }

  Task before_work = [] {};

 private:
  class Inline final : public Sequence {
   public:
    Inline(Task& before, Executor& home) : before_(before), home_(home) {}

    void Run(Task work, Task done) override {
      before_();
      work();
      home_.Post(lifetime_.Guard(std::move(done)));
    }

   private:
    Task& before_;
    Executor& home_;
    Lifetime lifetime_;
  };
};

}  // namespace flotilla::server

#endif  // FLOTILLA_TESTS_SERVER_INLINE_SEQUENCES_H_
