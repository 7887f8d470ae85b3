// Counts the calls that refer to an owner, so that the owner can wait for the last. Thread-safe.
#ifndef FLOTILLA_SERVER_NETWORK_RPC_OUTSTANDING_H_
#define FLOTILLA_SERVER_NETWORK_RPC_OUTSTANDING_H_

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"

namespace flotilla::server {

class Outstanding {
 public:
  // Counts while it lives. Declare it as a call's first member, so that it goes last.
  class Ticket {
   public:
    explicit Ticket(Outstanding& calls) : calls_(calls) { calls_.Add(1); }
    ~Ticket() { calls_.Add(-1); }
    Ticket(const Ticket&) = delete;
    Ticket& operator=(const Ticket&) = delete;

   private:
    Outstanding& calls_;
  };

  void WaitForNone() {
    MutexLock lock(mu_);
    while (count_ > 0) none_.Wait(mu_);
  }

 private:
  void Add(int change) {
    MutexLock lock(mu_);
    count_ += change;
    if (count_ == 0) none_.NotifyAll();
  }

  Mutex mu_;
  CondVar none_;
  int count_ ABSL_GUARDED_BY(mu_) = 0;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_RPC_OUTSTANDING_H_
