#include "client/coordination/lease_start.h"

#include <utility>

#include "client/calls/result_as.h"

namespace flotilla::client {

namespace {

void DeliverIfRecent(GrantedLease lease, LeaseStart start) {
  if (start.clock->Now() < lease.renew_at()) {
    start.done(std::move(lease));
  } else {
    StartByRenewal(std::move(lease.lease_id), std::move(start));
  }
}

// `complete` fills in what the answer adds to `lease`.
template <typename Answer, typename Complete>
void AskForLease(Operation operation, GrantedLease lease, LeaseStart start, Complete complete) {
  const CallRunner run = start.run;
  lease.granted_at = start.clock->Now();
  Call call;
  call.operation = std::move(operation);
  call.deadline = start.deadline;
  call.traceparent = start.traceparent;
  call.done = [lease = std::move(lease), start = std::move(start),
               complete](StatusOr<Result> result) mutable {
    StatusOr<Answer> answer = ResultAs<Answer>(std::move(result));
    if (!answer.ok()) return start.done(answer.status());
    complete(*answer, lease);
    DeliverIfRecent(std::move(lease), std::move(start));
  };
  run(std::move(call));
}

}  // namespace

void StartByGrant(GrantLease grant, LeaseStart start) {
  GrantedLease lease{.lease_id = {}, .ttl = grant.ttl};
  AskForLease<GrantResult>(
      std::move(grant), std::move(lease), std::move(start),
      [](GrantResult& answer, GrantedLease& into) { into.lease_id = std::move(answer.lease_id); });
}

void StartByRenewal(std::string lease_id, LeaseStart start) {
  RenewLease renewal{lease_id};
  AskForLease<RenewResult>(std::move(renewal), {.lease_id = std::move(lease_id)}, std::move(start),
                           [](RenewResult& answer, GrantedLease& into) { into.ttl = answer.ttl; });
}

}  // namespace flotilla::client
