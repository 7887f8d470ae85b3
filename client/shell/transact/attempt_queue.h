// Orders the calls of Transact on one client that compete for the same keys.
//
// Backoff alone starves some callers: an attempt on keys in distant shards takes longer, and keeps
// losing to quicker ones. So a call that has lost takes a place here, and tries again once the
// earlier calls for its keys have ended. The queue decides only when an attempt runs; the commit's
// conditions alone make it correct.
#ifndef FLOTILLA_CLIENT_SHELL_TRANSACT_ATTEMPT_QUEUE_H_
#define FLOTILLA_CLIENT_SHELL_TRANSACT_ATTEMPT_QUEUE_H_

#include <chrono>
#include <cstddef>
#include <list>
#include <optional>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "client/shell/handles/forks.h"
#include "flotilla/types.h"

namespace flotilla {
inline namespace client_v1 {
namespace internal {

// What an attempt has used. The keys are sorted.
struct TxKeys {
  std::vector<std::string> read;
  std::vector<KeyRange> ranges;
  std::vector<std::string> written;
};

// Thread-safe.
class AttemptQueue {
 public:
  using Clock = std::chrono::steady_clock;

  // One call's place, which it keeps until it ends.
  class Place {
   public:
    Place(AttemptQueue& queue, TxKeys keys);
    Place(const Place&) = delete;
    Place& operator=(const Place&) = delete;
    ~Place();

    // Returns false if the deadline comes first.
    bool AwaitTurn(Clock::time_point deadline);

   private:
    friend class AttemptQueue;

    AttemptQueue& queue_;
    const TxKeys keys_;
    // The queue's mutex guards these.
    size_t ahead_ = 0;  // earlier places that compete with this one
    std::optional<Clock::time_point> turn_began_;
    CondVar is_first_;
  };

  // Whether a call in the queue competes for these keys.
  bool HasRivalOf(const TxKeys& keys);

  // Sleeps until `end`, or until Close.
  void PauseUntil(Clock::time_point end);
  void Close();
  bool IsClosed();
  // In the child of a fork, only this, HasRivalOf and the destructor of a Place may be called.
  bool is_inherited() const { return process_.is_inherited(); }

 private:
  void Remove(Place& place) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void RemoveOverdue() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const client::ForkMark process_{};
  Mutex mu_;
  std::list<Place*> places_ ABSL_GUARDED_BY(mu_);  // oldest first
  bool closed_ ABSL_GUARDED_BY(mu_) = false;
  CondVar has_closed_;
};

}  // namespace internal
}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_SHELL_TRANSACT_ATTEMPT_QUEUE_H_
