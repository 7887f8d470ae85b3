// Limits the requests that all watches of a node have under way, so that ten thousand of them can
// start or catch up at once without flooding the shards or the node's memory.
#ifndef FLOTILLA_SERVER_CORE_WATCH_REQUEST_QUEUE_H_
#define FLOTILLA_SERVER_CORE_WATCH_REQUEST_QUEUE_H_

#include <cstddef>
#include <deque>
#include <utility>

#include "base/check.h"
#include "base/executor.h"
#include "base/limit.h"

namespace flotilla::server {

// Lives on the node's executor.
class RequestQueue {
 public:
  // The weights of requests. A read brings a page of rows, and a write only a number.
  static constexpr size_t kWrite = 1;
  static constexpr size_t kRead = 8;

  bool has_room() const { return weight_ + kRead <= kMaxWeight; }
  // `start` runs once there is room, in the order of the calls.
  void Await(Task start) { waiting_.push_back(std::move(start)); }

  void OnSent(size_t weight) { weight_ += weight; }
  void OnAnswered(size_t weight) {
    FLOTILLA_CHECK_LE(weight, weight_);
    weight_ -= weight;
    while (has_room() && !waiting_.empty()) {
      Task start = std::move(waiting_.front());
      waiting_.pop_front();
      start();
    }
  }

 private:
  FLOTILLA_LIMIT(size_t, kMaxWeight, 512, 16);

  size_t weight_ = 0;
  std::deque<Task> waiting_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_WATCH_REQUEST_QUEUE_H_
