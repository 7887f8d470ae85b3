// A sequence that knows when it has no jobs. Its home executor may then touch what the jobs own.
#ifndef FLOTILLA_NODE_STATE_COUNTED_SEQUENCE_H_
#define FLOTILLA_NODE_STATE_COUNTED_SEQUENCE_H_

#include <memory>
#include <utility>

#include "base/executor.h"

namespace flotilla::node {

class CountedSequence final : public Sequence {
 public:
  explicit CountedSequence(std::unique_ptr<Sequence> sequence) : sequence_(std::move(sequence)) {}

  void Run(Task work, Task done) override {
    ++jobs_;
    sequence_->Run(std::move(work), [this, done = std::move(done)]() mutable {
      --jobs_;
      done();
    });
  }
  bool idle() const { return jobs_ == 0; }

 private:
  size_t jobs_ = 0;
  const std::unique_ptr<Sequence> sequence_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_STATE_COUNTED_SEQUENCE_H_
