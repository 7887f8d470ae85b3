// Decides what follows a try: a result, a refusal, silence or a broken connection. So it alone
// determines whether a write may have been applied (PendingCall::ambiguous). ClientCore owns it.
#ifndef FLOTILLA_CLIENT_CALL_RETRIER_H_
#define FLOTILLA_CLIENT_CALL_RETRIER_H_

#include "base/clock.h"
#include "client/call_dispatcher.h"
#include "client/calls/pending_call.h"
#include "client/calls/server_error.h"
#include "client/core_state.h"
#include "client/routing/node_link.h"

namespace flotilla::client {

class CallRetrier {
 public:
  CallRetrier(CoreState& state, CallDispatcher& dispatcher)
      : state_(state), dispatcher_(dispatcher) {}

  // As in NodeLink::Owner.
  void OnLinkReply(NodeLink& link, PendingCall& call, Reply reply);
  void OnLinkLateRefusal(NodeLink& link, const ServerError& error);
  void OnLinkDown(NodeLink& link, const Status& why, CallQueue& sent, CallQueue& unsent);
  // The call's timer has run out.
  void OnDue(PendingCall& call, MonoTime now);

 private:
  void OnSilence(PendingCall& call, MonoTime now);
  void OnRefusal(NodeLink& link, PendingCall& call, const ServerError& error);
  void Retry(NodeLink& link, PendingCall& call, const ServerError& error);
  void AvoidNode(const NodeLink& link);
  void LeaveSession(PendingCall& call);
  void RecordFailedAttempt(PendingCall& call);
  void BackOff(PendingCall& call, Duration at_least);
  void FinishRefused(PendingCall& call, const ServerError& error);

  CoreState& state_;
  CallDispatcher& dispatcher_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_CALL_RETRIER_H_
