#include "tests/simulation/coordination/lease_holders.h"

#include <chrono>
#include <utility>

#include "base/coding.h"
#include "flotilla/v1/kv.pb.h"
#include "tests/simulation/coordination/command_effects.h"
#include "tests/simulation/coordination/key_writers.h"

namespace flotilla::simulation {

namespace {

using std::chrono::milliseconds;

// The number follows a mark and the cluster's id.
std::string NameOfLeaseId(std::string_view id, const std::string& tag) {
  return NameOfLease({sharding::SlotOf(tag), Decoder(id.substr(9)).Fixed64()});
}

v1::RequestHeader HeaderWithTimeout(uint64_t timeout_ms) {
  v1::RequestHeader header;
  header.set_timeout_ms(static_cast<uint32_t>(timeout_ms));
  return header;
}

void SetFence(v1::Condition& condition, const std::string& key, uint64_t token) {
  condition.set_key(key);
  condition.set_created_version(token);
}

}  // namespace

LeaseHolders::LeaseHolders(ClusterRun& run, CoordinationPorts& ports, CoordinationOracle& oracle)
    : run_(run), ports_(ports), oracle_(oracle), random_(run.world.Stream("lease holders")) {
  oracle_.on_lease_end = [this](const std::string& name) { OnLeaseEnd(name); };
}

void LeaseHolders::Start() {
  for (auto left = static_cast<NodeIndex>(random_.Between(1, 5)); left > 0; --left) {
    Grant(executors_.emplace_back(run_.world, clock_, run_.options.machines() + left,
                                  SimExecutor::Options(), random_.Split()));
  }
}

void LeaseHolders::Stop() {
  is_stopped_ = true;
  for (auto& [name, tenure] : tenures_) {
    tenure.keeper.reset();
    tenure.is_over = true;
  }
}

void LeaseHolders::Grant(SimExecutor& executor) {
  if (is_stopped_) return;
  // Half of the holders compete for the first lock.
  const std::string& tag =
      random_.Chance(1, 2) ? run_.options.client.workload.groups[0].tag : DrawTag(random_, run_);
  const milliseconds ttl(random_.Between(1'000, 2'000));
  v1::PipelineOperation operation;
  operation.mutable_grant_lease()->set_key(DrawKey(random_, KeyFamily::kService, tag));
  operation.mutable_grant_lease()->set_ttl_ms(ttl.count());
  const auto done = [this, &executor, tag, ttl, sent = run_.world.now(),
                     granted_at = clock_.Now()](const v1::PipelineResult& result) {
    if (result.has_error() || is_stopped_) {
      return run_.After(milliseconds(100), [this, &executor] { Grant(executor); });
    }
    const std::string& id = result.grant_lease().lease_id();
    const std::string name = NameOfLeaseId(id, tag);
    oracle_.Require(oracle_.leases().OnRenewed(name, sent));
    Tenure& tenure = tenures_[name] = {&executor, tag, id, name, random_.Chance(2, 3)};
    Begin(tenure, {id, ttl, granted_at});
  };
  ports_.Call(HeaderWithTimeout(1'000), operation, done);
}

void LeaseHolders::Begin(Tenure& tenure, const client::GrantedLease& lease) {
  tenure.keeper = std::make_unique<client::LeaseKeeper>(
      clock_, *tenure.executor,
      [this, &tenure](client::Call call) { Renew(tenure, std::move(call)); }, lease,
      [this](const Status&) { run_.record.Mark("lease.loss_noticed"); });
  ActLater(tenure);
  run_.After(random_.Exponential(milliseconds(1'000)), [this, &tenure] { End(tenure); });
}

void LeaseHolders::Renew(Tenure& tenure, client::Call call) {
  if (tenure.is_cut_off) return;
  const auto& renew = std::get<client::RenewLease>(call.operation);
  v1::PipelineOperation operation;
  operation.mutable_renew_lease()->set_lease_id(renew.lease_id);
  if (renew.condition.has_value()) {
    SetFence(*operation.mutable_renew_lease()->mutable_condition(), renew.condition->key,
             renew.condition->version);
  }
  const auto pending = std::make_shared<client::Call>(std::move(call));
  Call(tenure, operation, [pending](const v1::PipelineResult& result) {
    if (!result.has_error()) {
      return pending->done(
          client::Result(RenewResult{.renewed = result.renew_lease().succeeded()}));
    }
    const bool has_ended = result.error().reason() == v1::REASON_LEASE_NOT_FOUND;
    pending->done(Status(static_cast<StatusCode>(result.error().code()), result.error().message(),
                         has_ended ? reason::kLeaseNotFound : ""));
  });
}

void LeaseHolders::ActLater(Tenure& tenure) {
  tenure.executor->PostAt(clock_.Now() + random_.Exponential(milliseconds(200)), [this, &tenure] {
    if (tenure.is_over) return;
    if (!tenure.is_cut_off) Act(tenure);
    ActLater(tenure);
  });
}

// A holder does not ask whether it has lost its lease, so only the store can stop it.
void LeaseHolders::Act(Tenure& tenure) {
  const uint64_t choice = random_.Below(10);
  if (tenure.wants_lock && !tenure.is_waiting && (tenure.token == 0 || choice == 0)) {
    return AwaitLock(tenure);
  }
  const std::string lock = DrawKey(random_, KeyFamily::kLock, tenure.tag);
  v1::PipelineOperation operation;
  if (choice == 1) {
    operation.mutable_get_lease()->set_lease_id(tenure.id);
  } else if (choice == 2 && tenure.keeper == nullptr) {
    operation.mutable_renew_lease()->set_lease_id(tenure.id);
  } else if (tenure.token != 0 && choice > 4) {
    SetFence(*operation.mutable_txn()->add_conditions(), lock, tenure.token);
    v1::WriteOperation::Put& put = *operation.mutable_txn()->add_then()->mutable_put();
    put.set_key(DrawKey(random_, KeyFamily::kResource, tenure.tag));
    put.set_value(tenure.name);
  } else {
    v1::LeasePutRequest& put = *operation.mutable_lease_put();
    put.set_lease_id(tenure.id);
    put.set_key(DrawKey(random_, KeyFamily::kService, tenure.tag));
    put.set_value(std::to_string(choice));
    if (tenure.token != 0 && choice == 3) {
      // This is how an elected leader proclaims a value.
      put.set_key(lock);
      SetFence(*put.mutable_condition(), lock, tenure.token);
    }
  }
  Call(tenure, operation, [](const auto&) {});
}

void LeaseHolders::AwaitLock(Tenure& tenure) {
  const std::string key = DrawKey(random_, KeyFamily::kLock, tenure.tag);
  v1::PipelineOperation operation;
  operation.mutable_lock()->set_lease_id(tenure.id);
  operation.mutable_lock()->set_key(key);
  operation.mutable_lock()->set_wait_ms(random_.Pick<uint32_t>({0, 100, 1'000, 3'000}));
  tenure.is_waiting = true;
  Call(tenure, operation, [this, &tenure, key, sent = run_.world.now()](const auto& result) {
    tenure.is_waiting = false;
    if (!result.lock().acquired()) return;
    tenure.token = result.lock().fencing_token();
    oracle_.Require(oracle_.leases().OnAcquired(tenure.name, key, tenure.token));
    if (!run_.safety_phase && run_.world.now() - sent > milliseconds(500)) {
      run_.record.Mark("lock.waiter_woken");
    }
    if (tenure.keeper == nullptr) return;
    tenure.keeper->SetFence(Condition::CreatedVersionIs(key, tenure.token));
  });
}

void LeaseHolders::End(Tenure& tenure) {
  Duration afterlife = random_.Exponential(milliseconds(500));
  const uint64_t choice = random_.Below(6);
  if (choice == 0) {
    tenure.keeper.reset();
  } else if (choice == 1) {
    tenure.is_cut_off = true;
    afterlife += milliseconds(2'000);
  } else if (choice == 2) {
    const milliseconds pause(random_.Between(300, 3'000));
    tenure.executor->Stall(run_.world.now() + pause);
    afterlife += pause;
  } else {
    tenure.keeper.reset();
    v1::PipelineOperation operation;
    operation.mutable_revoke_lease()->set_lease_id(tenure.id);
    Call(tenure, operation, [](const auto&) {});
  }
  run_.After(afterlife, [this, &tenure] {
    tenure.keeper.reset();
    tenure.is_over = true;
    Grant(*tenure.executor);
  });
}

void LeaseHolders::Call(Tenure& tenure, const v1::PipelineOperation& operation,
                        CoordinationPorts::OnResult done) {
  const auto check = [this, &tenure, done = std::move(done),
                      sent = run_.world.now()](const v1::PipelineResult& result) {
    LeaseJudge& judge = oracle_.leases();
    if (result.renew_lease().succeeded()) oracle_.Require(judge.OnRenewed(tenure.name, sent));
    if (result.error().reason() == v1::REASON_LEASE_NOT_FOUND ||
        (result.has_revoke_lease() && !result.revoke_lease().found())) {
      oracle_.Require(judge.OnNotFound(tenure.name));
    }
    tenure.executor->Post([done, result] { done(result); });
  };
  const uint64_t timeout_ms = random_.Between(100, 1'000) + operation.lock().wait_ms();
  ports_.Call(HeaderWithTimeout(timeout_ms), operation, check);
}

void LeaseHolders::OnLeaseEnd(const std::string& name) {
  const auto tenure = tenures_.find(name);
  if (tenure == tenures_.end() || tenure->second.keeper == nullptr) return;
  if (!oracle_.has_sound_clocks()) return;
  run_.record.Mark("lease.loss_checked");
  if (!tenure->second.keeper->Lost()) oracle_.Require(oracle_.leases().OnTrusted(name));
}

}  // namespace flotilla::simulation
