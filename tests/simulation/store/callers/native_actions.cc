// The atomic operations of the gRPC API, with and without sessions.
#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "flotilla/v1/auth.pb.h"
#include "flotilla/v1/kv.pb.h"
#include "tests/simulation/store/callers/caller.h"
#include "tests/simulation/store/model/native_model.h"

namespace flotilla::simulation::store {

namespace {

using NativeDone = std::function<void(bool, const v1::PipelineResult&)>;

// Every request has its header in field 1.
v1::RequestHeader& HeaderOf(v1::PipelineOperation& operation) {
  google::protobuf::Message* message = &operation;
  for (const int field : {static_cast<int>(operation.operation_case()), 1}) {
    message = message->GetReflection()->MutableMessage(
        message, message->GetDescriptor()->FindFieldByNumber(field));
  }
  return static_cast<v1::RequestHeader&>(*message);
}

// These have the same names alone and in a batch.
void DeclareWrite(Request& request, const auto& write) {
  if (write.has_put()) request.Uses(Request::kWrites, write.put().key());
  if (write.has_delete_()) request.Uses(Request::kWrites, write.delete_().key());
  if (write.has_append()) request.Uses(Request::kWrites, write.append().key());
  if (write.has_increment()) request.Uses(Request::kReadsAndWrites, write.increment().key());
  if (write.has_expire()) request.Uses(Request::kWritesAndMayRead, write.expire().key());
  if (write.has_get()) request.Uses(Request::kReads, write.get().key());
}

void DeclareCondition(Request& request, const v1::Condition& condition,
                      Request::Use use = Request::kReads) {
  if (condition.has_range_count())
    request.Uses(use,
                 KeyRange{condition.range_count().start_key(), condition.range_count().end_key()});
  if (!condition.key().empty()) request.Uses(use, condition.key());
}

// One operation with all its attempts.
class NativeCall : public std::enable_shared_from_this<NativeCall> {
 public:
  NativeCall(Caller& caller, v1::PipelineOperation operation, std::string lease, NativeDone done)
      : caller_(caller),
        to_(caller.endpoint),
        operation_(std::move(operation)),
        lease_(std::move(lease)),
        done_(std::move(done)),
        request_(caller.Begin(operation_.ShortDebugString() + " " + lease_)) {
    DeclareKeys(*request_, operation_);
    caller_.FillHeader(HeaderOf(operation_));
    HeaderOf(operation_)
        .set_timeout_ms(HeaderOf(operation_).timeout_ms() + operation_.lock().wait_ms());
  }

  void Start() {
    const std::string home = HomeKey();
    if (home.empty() || caller_.random.Chance(1, 2)) return Attempt();
    session_ = &caller_.sessions[is_cluster_wide_ ? sharding::Slot{0} : sharding::SlotOf(home)];
    if (!session_->token.empty()) return StartInSession();
    v1::PipelineOperation open;
    open.mutable_open_session()->set_all_shards(is_cluster_wide_);
    if (!is_cluster_wide_ || caller_.random.Chance(1, 2))
      open.mutable_open_session()->set_key(home);
    caller_.FillHeader(HeaderOf(open));
    caller_.context.ports.Send(to_, open,
                               [this, self = shared_from_this()](const v1::PipelineResult& result) {
                                 *session_ = {result.open_session().session_token()};
                                 if (!result.has_error()) return StartInSession();
                                 session_ = nullptr;
                                 Attempt();
                               });
  }

 private:
  // Returns the key of the lowest slot, or an empty text if the call takes no session.
  std::string HomeKey() const {
    const auto& conditions = operation_.txn().conditions();
    if (Writable().empty() || operation_.has_lock() || operation_.has_renew_lease() ||
        (!is_cluster_wide_ && std::ranges::any_of(conditions, &v1::Condition::has_range_count)))
      return "";
    std::map<sharding::Slot, std::string> keys;
    for (const auto& [permission, key] : request_->access().needs)
      keys[sharding::SlotOf(key)] = key;
    return keys.empty() ? *Writable().begin() : keys.begin()->second;
  }

  std::set<std::string> Writable() const {
    std::set<std::string> keys;
    for (const auto& [permission, key] : request_->access().needs) {
      if (permission == v1::PERMISSION_WRITE) keys.insert(key);
    }
    if (!operation_.has_renew_lease() && !operation_.has_revoke_lease()) return keys;
    for (const std::vector<std::string>& slot : caller_.context.options.slots) {
      if (sharding::SlotOf(slot[0]) == sharding::SlotOf(lease_))
        keys.insert(slot.begin(), slot.end());
    }
    return keys;
  }

  // An impatient caller retries while its first attempt is still under way.
  void StartInSession() {
    v1::RequestHeader& header = HeaderOf(operation_);
    header.set_session_token(session_->token);
    header.set_sequence(++session_->sequence);
    header.set_acknowledged_below(session_->sequence);
    const bool is_impatient = caller_.random.Chance(1, 4);
    header.set_first_try(!is_impatient);
    Attempt();
    if (is_impatient) Retry();
  }

  void Attempt() {
    ++pending_;
    caller_.context.ports.Send(to_, operation_,
                               std::bind_front(&NativeCall::OnResult, shared_from_this()));
  }

  void Retry() {
    --retries_left_;
    to_.node = caller_.AnyNode();
    Attempt();
  }

  void OnResult(const v1::PipelineResult& result) {
    --pending_;
    if (done_ == nullptr) return;
    const v1::Error& error = result.error();
    if (session_ == nullptr) return Finish(result);
    if (error.outcome() != v1::OUTCOME_NOT_APPLIED || IsAnswer(error))
      HeaderOf(operation_).set_first_try(false);
    if (!result.has_error() || IsAnswer(error)) {
      if (is_cluster_wide_) caller_.context.run.record.Mark("call.in_cluster_wide_session");
      // The answer is lost on its way.
      if (caller_.context.run.safety_phase && retries_left_ > 0 && caller_.random.Chance(1, 10))
        return Retry();
      if (pending_ > 0 && !is_cluster_wide_) Acknowledge();
      return Finish(result);
    }
    if (pending_ > 0) return;
    if (error.reason() == v1::REASON_SESSION_UNKNOWN ||
        error.reason() == v1::REASON_SESSION_OF_PARENT) {
      *session_ = {};
    } else if (retries_left_ > 0) {
      return Retry();
    }
    Finish(result);
  }

  // The session drops the answer, and must still refuse the attempt that is under way.
  void Acknowledge() {
    v1::PipelineOperation operation;
    v1::RequestHeader& header = *operation.mutable_keep_session_alive()->mutable_header();
    header.set_session_token(session_->token);
    header.set_acknowledged_below(session_->sequence + 1);
    caller_.context.ports.Send(to_, operation, [](const v1::PipelineResult&) {});
  }

  void Finish(const v1::PipelineResult& result) {
    const bool is_served = result.has_error()
                               ? request_->End(result.error())
                               : request_->End(Ending::kServed, result.ShortDebugString());
    if (result.has_grant_lease()) lease_ = NameOfLeaseId(caller_, result.grant_lease().lease_id());
    if (result.error().failed_operation() > 0) caller_.context.run.record.Mark("call.batch_undone");
    request_->AddAtomic(
        [operation = operation_, result, is_served, lease = lease_](StepRun& run) {
          RunNativeOperation(run, operation, is_served ? &result : nullptr, lease);
        },
        Writable());
    std::exchange(done_, nullptr)(is_served, result);
  }

  Caller& caller_;
  Endpoint to_;
  v1::PipelineOperation operation_;
  std::string lease_;
  NativeDone done_;  // null once it has run
  const RequestPtr request_;
  const bool is_cluster_wide_ = caller_.context.options.has_cluster_wide_sessions;
  Caller::Session* session_ = nullptr;
  int pending_ = 0;
  int retries_left_ = 2;
};

void Perform(Caller& caller, const v1::PipelineOperation& operation) {
  CallNative(caller, operation, "",
             [&caller](bool is_served, const auto&) { caller.done(is_served); });
}

void WriteKey(Caller& caller) { Perform(caller, caller.DrawInSlot().Write()); }
void TransactInSlot(Caller& caller) { Perform(caller, caller.DrawInSlot().Transaction(false)); }
void TransactAcrossSlots(Caller& caller) {
  Perform(caller, caller.DrawAcrossSlots().Transaction(true));
}

void TransactOnCommonKeys(Caller& caller) {
  CommandDraws draws(caller.context, caller.common_keys, caller.hurries);
  v1::PipelineOperation operation;
  while (!operation.has_txn()) operation = draws.Transaction(true);
  operation.mutable_txn()->clear_conditions();
  for (const std::string& key : draws.keys())
    operation.mutable_txn()->add_then()->mutable_get()->set_key(key);
  Perform(caller, operation);
}

// Each transaction requires the value that the one before has written, and writes in another slot.
// It follows at once, through any node, so it meets the locks that its predecessors still hold.
void ContinueChain(Caller& caller, const v1::PutRequest& last, int links, int links_max) {
  v1::PipelineOperation operation;
  v1::TxnRequest& txn = *operation.mutable_txn();
  if (!last.key().empty()) {
    txn.add_conditions()->set_key(last.key());
    txn.mutable_conditions(0)->set_value(last.value());
    txn.add_then()->mutable_delete_()->set_key(last.key());
  }
  const auto& slots = caller.context.options.slots;
  CommandDraws draws(caller.context, slots[static_cast<size_t>(links) % slots.size()], false);
  v1::PutRequest next;
  next.set_key(draws.AnyKey());
  next.set_value(draws.Value());
  auto& put = *txn.add_then()->mutable_put();
  put.set_key(next.key());
  put.set_value(next.value());
  CallNative(caller, operation, "", [=, &caller](bool is_served, const v1::PipelineResult& result) {
    if (links == 16) caller.context.run.record.Mark("txn.long_chain");
    if (!is_served || links + 1 == links_max) return caller.done(is_served);
    caller.endpoint.node = caller.AnyNode();
    // If another caller has changed the key, the chain begins anew.
    ContinueChain(caller, result.txn().succeeded() ? next : v1::PutRequest(), links + 1, links_max);
  });
}

void TransactInChain(Caller& caller) {
  const uint64_t links_max = caller.random.Between(2, caller.context.run.safety_phase ? 64 : 6);
  ContinueChain(caller, {}, 0, static_cast<int>(links_max));
}

void UseRedisOverGrpc(Caller& caller) {
  CommandDraws draws = caller.DrawInSlot();
  const std::vector<Words> commands = draws.Commands();
  v1::PipelineOperation operation;
  const bool writes = std::ranges::any_of(commands, CommandWrites);
  for (const Words& words : commands) {
    v1::RedisCommand* const command = writes ? operation.mutable_redis_write()->add_commands()
                                             : operation.mutable_redis_read()->add_commands();
    command->mutable_words()->Add(words.begin(), words.end());
  }
  if (writes && caller.random.Chance(1, 3)) {
    auto& watched = *operation.mutable_redis_write()->add_watched();
    watched.set_key(draws.AnyKey());
    watched.set_version(draws.RecentState(watched.key()).version);
  }
  Perform(caller, operation);
}

void ReadKeys(Caller& caller, bool is_snapshot, bool is_stale) {
  std::vector<std::string> keys =
      (caller.random.Chance(1, 4) ? caller.DrawInSlot() : caller.DrawAcrossSlots()).keys();
  caller.random.Shuffle(keys);
  const v1::ReadConsistency level =
      is_stale ? v1::READ_CONSISTENCY_STALE : v1::READ_CONSISTENCY_UNSPECIFIED;
  v1::PipelineOperation operation;
  if (!is_snapshot && caller.random.Chance(2, 3)) {
    keys.resize(1);
    operation.mutable_get()->set_key(keys[0]);
    operation.mutable_get()->set_consistency(level);
  } else {
    v1::BatchGetRequest& batch =
        is_snapshot ? *operation.mutable_snapshot_get() : *operation.mutable_batch_get();
    batch.mutable_keys()->Add(keys.begin(), keys.end());
    batch.set_consistency(level);
  }
  const RequestPtr request = caller.Begin(operation.ShortDebugString());
  for (const std::string& key : keys) request->Uses(Request::kReads, key);
  caller.FillHeader(HeaderOf(operation));
  caller.context.ports.Send(
      caller.endpoint, operation, [=, &caller](const v1::PipelineResult& result) {
        if (result.has_error()) return caller.done(request->End(result.error()));
        request->End(Ending::kServed, result.ShortDebugString());
        const v1::BatchGetResponse& batch =
            is_snapshot ? result.snapshot_get() : result.batch_get();
        SeenRows rows;
        for (int i = 0; i < std::ssize(keys); ++i)
          rows[keys[i]] = std::make_shared<v1::KeyValue>(
              result.has_get() ? result.get().row() : batch.items().at(i).row());
        if (is_stale) {
          AddStaleRows(*request, rows, result.get().state().lag_ms() + batch.state().lag_ms());
        } else if (is_snapshot) {
          request->AddAtomic(SeeRows(rows), {});
        } else {
          AddForEachSlot(*request, rows);
        }
        caller.done(true);
      });
}

// Opens a session, and renews or closes it. With users, a stranger may try that.
void ManageSession(Caller& caller) {
  v1::PipelineOperation open;
  open.mutable_open_session()->set_key(caller.DrawInSlot().AnyKey());
  const RequestPtr opening = caller.Begin(open.ShortDebugString());
  opening->access().may_need = {{v1::PERMISSION_WRITE, open.open_session().key()}};
  caller.context.ports.Send(
      caller.endpoint, open, [&caller, opening](const v1::PipelineResult& opened) {
        if (opened.has_error()) return caller.done(opening->End(opened.error()));
        opening->End(Ending::kServed, "");
        v1::PipelineOperation use;
        v1::RequestHeader& header = caller.random.Chance(1, 2)
                                        ? *use.mutable_close_session()->mutable_header()
                                        : *use.mutable_keep_session_alive()->mutable_header();
        header.set_session_token(opened.open_session().session_token());
        Endpoint to{caller.AnyNode(), caller.endpoint.login};
        if (caller.context.run.safety_phase) to.login = caller.random.Pick(caller.context.logins);
        const auto request = std::make_shared<Request>(caller.context, to, use.ShortDebugString());
        request->access().uses_foreign_session = to.login.user != caller.endpoint.login.user;
        caller.context.ports.Send(to, use, [&caller, request](const v1::PipelineResult& result) {
          caller.done(result.has_error() ? request->End(result.error())
                                         : request->End(Ending::kServed, ""));
        });
      });
}

}  // namespace

void DeclareKeys(Request& request, const v1::PipelineOperation& operation) {
  DeclareWrite(request, operation);
  DeclareCondition(request, operation.compare_and_swap().condition(), Request::kReadsAndWrites);
  DeclareCondition(request, operation.compare_and_delete().condition(), Request::kReadsAndWrites);
  DeclareCondition(request, operation.renew_lease().condition());
  DeclareCondition(request, operation.lease_put().condition());
  for (const v1::Condition& condition : operation.txn().conditions())
    DeclareCondition(request, condition);
  for (const auto* writes :
       {&operation.batch().operations(), &operation.txn().then(), &operation.txn().otherwise()}) {
    for (const v1::WriteOperation& write : *writes) {
      DeclareWrite(request, write);
      if (write.has_set_value()) request.Uses(Request::kWritesAndMayRead, write.set_value().key());
    }
  }
  for (const auto* commands :
       {&operation.redis_read().commands(), &operation.redis_write().commands()}) {
    for (const v1::RedisCommand& command : *commands)
      request.Uses(Words(command.words().begin(), command.words().end()));
  }
  for (const auto& watched : operation.redis_write().watched())
    request.Uses(Request::kReads, watched.key());
  if (operation.has_grant_lease()) request.Uses(Request::kWrites, operation.grant_lease().key());
  if (operation.has_lease_put()) request.Uses(Request::kWrites, operation.lease_put().key());
  if (operation.has_lock()) request.Uses(Request::kReadsAndWrites, operation.lock().key());
}

v1::PipelineOperation PutInEverySlot(CallerContext& context) {
  v1::PipelineOperation operation;
  for (const std::vector<std::string>& keys : context.options.slots) {
    CommandDraws draws(context, keys, /*hurries=*/false);
    auto& put = *operation.mutable_txn()->add_then()->mutable_put();
    put.set_key(keys[context.random.Between(1, keys.size() - 1)]);
    put.set_value(draws.Value());
  }
  return operation;
}

// An id ends with the lease's number and its slot.
std::string NameOfLeaseId(const Caller& caller, const std::string& id) {
  Decoder in(std::string_view(id).substr(id.size() - 10));
  const uint64_t number = in.Fixed64();
  const int high = in.Fixed8();
  const int slot = high << 8 | in.Fixed8();
  for (const std::vector<std::string>& keys : caller.context.options.slots) {
    if (sharding::SlotOf(keys[0]).value == slot) return LeaseName(keys[0], number);
  }
  return "a lease of no key";
}

void CallNative(Caller& caller, const v1::PipelineOperation& operation, const std::string& lease,
                NativeDone done) {
  std::make_shared<NativeCall>(caller, operation, lease, std::move(done))->Start();
}

std::vector<Action> NativeActions() {
  using enum Feature;
  return {
      {"get", kKeys, 20, [](Caller& caller) { ReadKeys(caller, false, false); }},
      {"stale get", kKeys, 5, [](Caller& caller) { ReadKeys(caller, false, true); }},
      {"snapshot get", kSnapshotReads, 5, [](Caller& caller) { ReadKeys(caller, true, false); }},
      {"write", kKeys, 30, WriteKey},
      {"transaction in a slot", kKeys, 12, TransactInSlot},
      {"transaction across slots", kTransactions, 30, TransactAcrossSlots},
      {"transactions on the same keys", kTransactions, 2, Concurrently(TransactOnCommonKeys)},
      {"chain of transactions", kTransactions, 1, TransactInChain},
      {"Redis commands over gRPC", kRedis, 5, UseRedisOverGrpc},
      {"session", kUsers, 8, ManageSession},
  };
}

}  // namespace flotilla::simulation::store
