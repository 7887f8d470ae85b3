#include "sharding/session_window.h"

#include "base/check.h"

namespace flotilla::sharding {

uint64_t SessionWindow::Admit(uint64_t sequence) {
  FLOTILLA_CHECK(HasRoom());
  FLOTILLA_CHECK_GE(sequence, next_sequence_);
  next_sequence_ = sequence + 1;
  writes_.push_back({sequence, /*ended=*/false});
  ++unanswered_;
  return first_position_ + writes_.size() - 1;
}

void SessionWindow::End(uint64_t position) {
  FLOTILLA_CHECK_GE(position, first_position_);
  Write& write = writes_.at(position - first_position_);
  FLOTILLA_CHECK(!write.ended);
  write.ended = true;
  --unanswered_;
  while (!writes_.empty() && writes_.front().ended) {
    writes_.pop_front();
    ++first_position_;
  }
}

uint64_t SessionWindow::acknowledged_below() const {
  return writes_.empty() ? next_sequence_ : writes_.front().sequence;
}

}  // namespace flotilla::sharding
