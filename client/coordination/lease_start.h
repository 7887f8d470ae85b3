// The two ways to get a lease that a LeaseKeeper can take over: a grant, or a renewal by id.
//
// A call that has waited for an election returns a lease of which little time is certain. So both
// functions renew until an answer comes before the next renewal is due.
#ifndef FLOTILLA_CLIENT_COORDINATION_LEASE_START_H_
#define FLOTILLA_CLIENT_COORDINATION_LEASE_START_H_

#include <string>

#include "absl/functional/any_invocable.h"
#include "base/clock.h"
#include "client/coordination/call_runner.h"
#include "client/coordination/lease_keeper.h"

namespace flotilla::client {

struct LeaseStart {
  const Clock* clock = nullptr;  // outlives the calls
  CallRunner run;
  MonoTime deadline;
  std::string traceparent;
  // Runs once, possibly before the function returns.
  absl::AnyInvocable<void(StatusOr<GrantedLease>)> done;
};

void StartByGrant(GrantLease grant, LeaseStart start);
void StartByRenewal(std::string lease_id, LeaseStart start);

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_COORDINATION_LEASE_START_H_
