// Calls that wait for room, in a session or on a link.
//
// They leave in the order of their arrival. If more keep coming than can leave, each would then
// leave just before its deadline, and none would be answered in time. So in a congested backlog the
// calls that are unlikely to succeed go last, and of those the newest goes first (decision 60).
#ifndef FLOTILLA_CLIENT_CALLS_CALL_BACKLOG_H_
#define FLOTILLA_CLIENT_CALLS_CALL_BACKLOG_H_

#include "base/clock.h"
#include "client/calls/pending_call.h"

namespace flotilla::client {

class CallBacklog {
 public:
  bool empty() const { return timely_.empty() && late_.empty(); }

  void PushBack(PendingCall& call) {
    if (empty()) is_congested_ = false;
    timely_.PushBack(call);
  }
  // The calls wait because others have taken all the room. This lasts until the backlog is empty.
  void MarkCongested() { is_congested_ = true; }

  // Returns the call that should leave next, which stays in the backlog; null if there is none. A
  // call whose deadline is before `late_before` is unlikely to succeed.
  PendingCall* Next(MonoTime late_before) {
    while (PendingCall* call = timely_.front()) {
      if (!is_congested_ || call->call.deadline >= late_before) return call;
      call->was_overtaken = true;
      late_.PushBack(*call);
    }
    return late_.back();
  }

  void MoveAllTo(CallQueue& queue) {
    queue.TakeAll(late_);
    queue.TakeAll(timely_);
  }

 private:
  CallQueue timely_;
  CallQueue late_;
  bool is_congested_ = false;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_CALLS_CALL_BACKLOG_H_
