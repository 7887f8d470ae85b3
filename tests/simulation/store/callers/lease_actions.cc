#include "tests/simulation/store/callers/lease_actions.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "flotilla/v1/auth.pb.h"
#include "flotilla/v1/coordination_admin.pb.h"
#include "flotilla/v1/kv.pb.h"
#include "tests/simulation/store/model/native_model.h"

namespace flotilla::simulation::store {

using std::chrono::milliseconds;

namespace {

// A listing ignores locks, so it lacks the transactions that its shard has yet to finish.
void AddKeysOfLease(Request& request, const std::string& lease,
                    const std::vector<std::string>& keys) {
  const auto& all_keys = request.context().options.all_keys;
  for (const std::string& key : keys) request.Expect(std::ranges::count(all_keys, key) == 1);
  for (const std::string& name : all_keys) {
    Chain& chain = request.Add([=, times = std::ranges::count(keys, name)](StepRun& run) {
      if (times == 0 && IsPastDeadline(run, name)) return;
      const ModelKey* const key = run.Find(name);
      run.Expect(times == (key != nullptr && key->lease == lease ? 1 : 0));
    });
    chain.stale_key = name;
    chain.stale_since = request.sent().time;
  }
}

}  // namespace

LeaseActions::LeaseActions(CallerContext& context) : context_(context) {
  context.oracle.on_lease_expired = [this](const std::string& name) {
    const auto lease = std::ranges::find(leases_, name, &Lease::name);
    if (lease == leases_.end() || lease->keeper == nullptr || context_.time.drift_ppm() > 0) return;
    context_.run.record.Mark("lease.loss_checked");
    if (!lease->keeper->Lost()) context_.run.record.Fail("loss unnoticed: " + name);
  };
}

std::vector<Action> LeaseActions::Actions() {
  const auto on_lease = [this](void (LeaseActions::*action)(Caller&)) {
    return [this, action](Caller& caller) {
      (this->*(leases_.size() == first_used_ ? &LeaseActions::Grant : action))(caller);
    };
  };
  return {
      {"grant", Feature::kLeases, 5, on_lease(&LeaseActions::Grant)},
      {"use of a lease", Feature::kLeases, 25, on_lease(&LeaseActions::Use)},
      {"lock", Feature::kLeases, 10, on_lease(&LeaseActions::AwaitLock)},
      {"administration of leases", Feature::kLeases, 2, on_lease(&LeaseActions::Administer)},
  };
}

void LeaseActions::Stop() {
  for (Lease& lease : leases_) lease.keeper.reset();
}

LeaseActions::Lease& LeaseActions::RecentLease() {
  return leases_[leases_.size() - 1 -
                 random_.Below(std::min<size_t>(leases_.size() - first_used_, 6))];
}

void LeaseActions::CallAsHolder(const Lease& lease, const v1::PipelineOperation& operation,
                                const std::function<void(bool, const v1::PipelineResult&)>& done) {
  const auto holder = NewCaller(context_, lease.login);
  CallNative(*holder, operation, lease.name,
             [holder, done](bool is_served, const auto& result) { done(is_served, result); });
}

void LeaseActions::Grant(Caller& caller) {
  // Half of the leases compete for the locks of the first slot.
  const std::vector<std::string>& keys =
      random_.Chance(1, 2) ? context_.options.slots[0] : random_.Pick(context_.options.slots);
  const milliseconds ttl(random_.Between(1'000, 2'000));
  v1::PipelineOperation operation;
  operation.mutable_grant_lease()->set_key(random_.Pick(keys));
  operation.mutable_grant_lease()->set_ttl_ms(ttl.count());
  CallNative(caller, operation, "",
             [this, &caller, &keys, ttl, sent = clock_.Now()](bool is_served,
                                                              const v1::PipelineResult& result) {
               if (is_served) {
                 const std::string& id = result.grant_lease().lease_id();
                 leases_.push_back({id, NameOfLeaseId(caller, id), keys, caller.endpoint.login});
                 if (random_.Chance(1, 2)) Keep(leases_.back(), {id, ttl, sent});
               }
               caller.done(is_served);
             });
}

void LeaseActions::Keep(Lease& lease, const client::GrantedLease& granted) {
  ClusterRun& run = context_.run;
  lease.executor = std::make_unique<SimExecutor>(run.world, clock_, run.options.machines(),
                                                 SimExecutor::Options(), random_.Split());
  lease.keeper = std::make_unique<client::LeaseKeeper>(
      clock_, *lease.executor, [this, &lease](client::Call call) { Renew(lease, std::move(call)); },
      granted, [](const Status&) {});
  run.After(random_.Exponential(milliseconds(1'000)), [this, &lease, &run] {
    if (random_.Chance(1, 3))
      lease.executor->Stall(run.world.now() + milliseconds(random_.Between(300, 3'000)));
    run.After(random_.Exponential(milliseconds(500)), [&lease] { lease.is_cut_off = true; });
  });
}

void LeaseActions::Renew(Lease& lease, client::Call call) {
  if (lease.is_cut_off) return;
  v1::PipelineOperation operation;
  operation.mutable_renew_lease()->set_lease_id(lease.id);
  CallAsHolder(
      lease, operation,
      [this, &lease, pending = std::make_shared<client::Call>(std::move(call))](
          bool has_ended, const v1::PipelineResult& result) {
        // The keeper must not count from a late answer.
        const Duration delay = random_.Exponential(milliseconds(random_.Chance(1, 4) ? 300 : 1));
        lease.executor->PostAt(clock_.Now() + delay, [pending, has_ended, result] {
          if (!result.has_error())
            return pending->done(client::Result(RenewResult{.renewed = true}));
          pending->done(Status(static_cast<StatusCode>(result.error().code()),
                               result.error().message(), has_ended ? reason::kLeaseNotFound : ""));
        });
      });
}

void LeaseActions::Use(Caller& caller) {
  const Lease& lease = RecentLease();
  CommandDraws draws(context_, lease.keys, caller.hurries);
  v1::PipelineOperation operation;
  const uint64_t choice = random_.Below(12);
  if (choice == 0) {
    operation.mutable_revoke_lease()->set_lease_id(lease.id);
  } else if (choice < 3) {
    operation.mutable_get_lease()->set_lease_id(lease.id);
  } else if (choice < 5) {
    operation.mutable_renew_lease()->set_lease_id(lease.id);
    if (choice == 3) *operation.mutable_renew_lease()->mutable_condition() = draws.Condition();
  } else {
    operation.mutable_lease_put()->set_lease_id(lease.id);
    operation.mutable_lease_put()->set_key(draws.AnyKey());
    operation.mutable_lease_put()->set_value(draws.Value());
    if (choice < 7) *operation.mutable_lease_put()->mutable_condition() = draws.Condition();
  }
  CallAsHolder(lease, operation,
               [&caller](bool is_served, const auto&) { caller.done(is_served); });
}

// A request that may wait does so beside the caller's next actions.
void LeaseActions::AwaitLock(Caller& caller) {
  const Lease& lease = RecentLease();
  v1::PipelineOperation operation;
  operation.mutable_lock()->set_lease_id(lease.id);
  operation.mutable_lock()->set_key(random_.Chance(3, 4) ? lease.keys.back()
                                                         : random_.Pick(lease.keys));
  operation.mutable_lock()->set_value(std::to_string(random_.Below(1'000)));
  operation.mutable_lock()->set_wait_ms(random_.Pick<uint32_t>({0, 100, 1'000, 3'000}));
  const bool waits = operation.lock().wait_ms() > 0;
  CallAsHolder(lease, operation,
               [this, &caller, waits, sent = clock_.Now()](bool is_served,
                                                           const v1::PipelineResult& result) {
                 if (result.lock().acquired() && clock_.Now() - sent > milliseconds(500))
                   context_.run.record.Mark("lock.waiter_woken");
                 if (!waits) caller.done(is_served);
               });
  if (waits) caller.done(false);
}

void LeaseActions::GrantToFirstUser(const std::vector<std::string>& keys, milliseconds ttl,
                                    const std::function<void(const Lease&)>& then) {
  v1::PipelineOperation grant;
  grant.mutable_grant_lease()->set_key(keys[0]);
  grant.mutable_grant_lease()->set_ttl_ms(ttl.count());
  const auto add = [=, this](bool is_served, const v1::PipelineResult& result) {
    if (!is_served) return;
    const std::string& id = result.grant_lease().lease_id();
    leases_.push_back({id, NameOfLeaseId(Caller{context_}, id), keys, context_.logins[0]});
    then(leases_.back());
  };
  CallAsHolder({.login = context_.logins[0]}, grant, add);
}

void LeaseActions::LockAndRevoke(const Lease& lease, size_t place,
                                 const std::shared_ptr<LockQueue>& queue) {
  v1::PipelineOperation take;
  const auto fill = [&](auto& request) {
    request.set_lease_id(lease.id);
    request.set_key(queue->key);
  };
  // The first one replaces whatever the key is.
  place == 0 ? fill(*take.mutable_lease_put()) : fill(*take.mutable_lock());
  if (place > 0) take.mutable_lock()->set_wait_ms(3'000);
  CallAsHolder(lease, take, [=, this, &lease](bool, const v1::PipelineResult& result) {
    if (result.has_lease_put() || result.lock().acquired()) queue->holders.push_back(place);
    v1::PipelineOperation revoke;
    revoke.mutable_revoke_lease()->set_lease_id(lease.id);
    context_.run.After(
        std::max(queue->all_wait_at - context_.run.world.now(), Duration(milliseconds(20))),
        [=, this, &lease] { CallAsHolder(lease, revoke, [](bool, const auto&) {}); });
  });
}

// Each of the leases asks for the lock a while after the one before, and ends once it has had it.
std::string LeaseActions::AwaitLockInTurn(const std::function<void(Duration)>& run_for) {
  constexpr size_t kWaiters = 4;
  const std::vector<std::string>& keys = random_.Pick(context_.options.slots);
  const Duration all_wait_at = context_.run.world.now() + kWaiters * milliseconds(150);
  const auto queue = std::make_shared<LockQueue>(LockQueue{random_.Pick(keys), all_wait_at});
  for (size_t place = 0; place < kWaiters; ++place) {
    GrantToFirstUser(keys, milliseconds(2'000),
                     [=, this](const Lease& lease) { LockAndRevoke(lease, place, queue); });
    run_for(milliseconds(150));
  }
  const std::vector<size_t>& holders = queue->holders;
  for (int left = 20; left > 0 && holders.size() < kWaiters; --left) run_for(milliseconds(50));
  run_for(milliseconds(50));
  if (holders.size() < kWaiters) return "liveness: a free lock does not go to its next waiter";
  if (!std::ranges::is_sorted(holders)) return "liveness: waiters get a lock out of turn";
  context_.run.record.Mark("lock.served_in_order");
  return "";
}

void LeaseActions::EndLeaseAmongTransactions(const std::function<void(Duration)>& run_for) {
  constexpr milliseconds kTtl(1'000);
  constexpr milliseconds kPause(10);
  constexpr int kTransactions = 12;
  const std::vector<std::string>& keys = random_.Pick(context_.options.slots);
  GrantToFirstUser(keys, kTtl, [=, this](const Lease& lease) {
    v1::PipelineOperation operation;
    operation.mutable_lease_put()->set_lease_id(lease.id);
    operation.mutable_lease_put()->set_key(keys[0]);
    CallAsHolder(lease, operation, [](bool, const auto&) {});
    if (random_.Chance(1, 2)) return;
    operation.mutable_revoke_lease()->set_lease_id(lease.id);
    context_.run.After(kTtl - 2 * kPause, [=, this, &lease] {
      CallAsHolder(lease, operation, [](bool, const auto&) {});
    });
  });
  run_for(kTtl - kTransactions / 3 * kPause);
  for (int left = kTransactions; left > 0; --left) {
    v1::PipelineOperation operation = PutInEverySlot(context_);
    operation.mutable_txn()->add_then()->mutable_get()->set_key(keys[0]);
    CallAsHolder({.login = context_.logins[0]}, operation, [](bool, const auto&) {});
    run_for(kPause);
  }
}

void LeaseActions::Administer(Caller& caller) {
  const Lease& lease = RecentLease();
  const bool lists = random_.Chance(1, 2);
  const RequestPtr request = caller.Begin(lists ? "ListLeases" : "RevokeLeases " + lease.name);
  request->access().may_need = {{v1::PERMISSION_ADMINISTER, ""}};
  request->access().needs = request->access().may_need;
  if (lists) return List(caller, request, "", {});
  v1::RevokeLeasesRequest revoke;
  revoke.set_lease_id(lease.id);
  context_.ports.Call(
      caller.endpoint, "CoordinationAdminService/RevokeLeases", revoke,
      [&caller, &lease, request](const grpc::Status& status, const auto&) {
        v1::PipelineOperation operation;
        operation.mutable_revoke_lease();
        request->End(status.ok() ? Ending::kServed : Ending::kUnknown, status.error_message());
        request->Add([operation, name = lease.name](
                         StepRun& run) { RunNativeOperation(run, operation, nullptr, name); },
                     {lease.keys.begin(), lease.keys.end()});
        caller.done(status.ok());
      });
}

void LeaseActions::List(Caller& caller, const RequestPtr& request, const std::string& token,
                        std::map<std::string, std::vector<std::string>> listed) {
  v1::ListLeasesRequest list;
  list.set_page_token(token);
  context_.ports.Call(
      caller.endpoint, "CoordinationAdminService/ListLeases", list,
      [=, this, &caller, listed = std::move(listed)](
          const grpc::Status& status, const std::vector<std::string>& responses) mutable {
        v1::ListLeasesResponse page;
        if (status.ok()) page.ParseFromString(responses.at(0));
        for (const v1::ListedLease& lease : page.leases()) {
          std::vector<std::string>& keys = listed[NameOfLeaseId(caller, lease.lease_id())];
          for (const v1::ListedLease::Key& key : lease.keys()) keys.push_back(key.key());
        }
        if (!page.next_page_token().empty())
          return List(caller, request, page.next_page_token(), listed);
        request->End(status);
        for (const Lease& lease : leases_) {
          request->Add([name = lease.name, is_listed = listed.contains(lease.name)](StepRun& run) {
            run.Expect(is_listed == (run.Find(name) != nullptr));
          });
        }
        for (const auto& [name, keys] : listed) AddKeysOfLease(*request, name, keys);
        caller.done(status.ok());
      });
}

}  // namespace flotilla::simulation::store
