#include "server/core/scripts/script_thread.h"

#include <algorithm>

namespace flotilla::server::scripts {

ScriptThread::ScriptThread(SequenceSource* sequences, Executor& executor, const Clock& clock)
    : executor_(executor),
      clock_(clock),
      sequence_(sequences == nullptr
                    ? nullptr
                    : sequences->NewSequence(SequenceSource::Use::kScript, executor)) {}

void ScriptThread::Run(std::string user, Task work, Task done) {
  arrived_.emplace_back(std::move(user), Item{std::move(work), std::move(done)});
  // The work that arrives in this turn joins the slice.
  if (!std::exchange(is_busy_, true)) executor_.Post(lifetime_.Guard([this] { StartSlice(); }));
}

void ScriptThread::StartSlice() {
  for (auto& [user, item] : arrived_) {
    auto queue = std::ranges::find(queues_, user, &UserQueue::user);
    if (queue == queues_.end()) queue = queues_.insert(queue, UserQueue{std::move(user)});
    queue->items.push_back(std::move(item));
  }
  arrived_.clear();
  // The user who has used up a slice goes behind those who have arrived meanwhile.
  if (std::exchange(has_timed_out_, false)) queues_.splice(queues_.end(), queues_, queues_.begin());
  queues_.remove_if([](const UserQueue& queue) { return queue.items.empty(); });
  is_busy_ = !queues_.empty();
  if (!is_busy_) return;
  if (sequence_ != nullptr)
    return sequence_->Run([this] { RunSlice(); }, [this] { OnSliceDone(); });
  RunSlice();
  executor_.Post(lifetime_.Guard([this] { OnSliceDone(); }));
}

void ScriptThread::RunSlice() {
  const MonoTime end = clock_.Now() + kTimeSlice;
  for (; !queues_.empty(); queues_.pop_front()) {
    UserQueue& queue = queues_.front();
    // What is finished must not wait for a script that is likely to be slow.
    if (queue.is_slow && !finished_.empty()) return;
    while (!queue.items.empty()) {
      queue.items.front().work();
      finished_.push_back(std::move(queue.items.front().done));
      queue.items.pop_front();
      if (clock_.Now() < end) continue;
      queue.is_slow = has_timed_out_ = true;
      return;
    }
  }
}

void ScriptThread::OnSliceDone() {
  for (Task& done : finished_) done();
  finished_.clear();
  StartSlice();
}

}  // namespace flotilla::server::scripts
