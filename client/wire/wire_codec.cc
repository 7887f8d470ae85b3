#include "client/wire/wire_codec.h"

#include <algorithm>
#include <string>
#include <utility>

#include "flotilla/v1/kv.pb.h"

namespace flotilla::client {

namespace {

uint32_t MillisecondsOf(Duration timeout) {
  // Rounded up: 0 would mean the server's default.
  const auto ms = std::chrono::ceil<std::chrono::milliseconds>(timeout).count();
  return static_cast<uint32_t>(ms < 1 ? 1 : ms);
}

uint64_t TtlOf(std::chrono::milliseconds ttl) { return static_cast<uint64_t>(ttl.count()); }

v1::ReadConsistency ConsistencyOf(ReadLevel level) {
  return level == ReadLevel::kStale ? v1::READ_CONSISTENCY_STALE
                                    : v1::READ_CONSISTENCY_LINEARIZABLE;
}

v1::Comparison& ComparisonOf(const Condition& condition, v1::Condition& message) {
  v1::Comparison& comparison = *message.mutable_compare();
  comparison.set_relation(static_cast<v1::Comparison::Relation>(condition.relation));
  return comparison;
}

void Encode(const Condition& condition, v1::Condition& message) {
  message.set_key(condition.key);
  switch (condition.kind) {
    case Condition::Kind::kAbsent:
      message.set_absent(true);
      break;
    case Condition::Kind::kExists:
      message.set_exists(true);
      break;
    case Condition::Kind::kVersion:
      message.set_version(condition.version);
      break;
    case Condition::Kind::kValue:
      message.set_value(condition.value);
      break;
    case Condition::Kind::kCompareVersion:
      ComparisonOf(condition, message).set_version(condition.version);
      break;
    case Condition::Kind::kCompareValue:
      ComparisonOf(condition, message).set_value(condition.value);
      break;
    case Condition::Kind::kCompareNumber:
      ComparisonOf(condition, message).set_number(condition.number);
      break;
    case Condition::Kind::kCreatedVersion:
      message.set_created_version(condition.version);
      break;
    case Condition::Kind::kRangeCount:
      message.clear_key();
      message.mutable_range_count()->set_start_key(condition.key);
      message.mutable_range_count()->set_end_key(condition.end_key);
      message.mutable_range_count()->set_count(condition.count);
      break;
  }
}

void Encode(const Mutation& mutation, v1::WriteOperation& message) {
  switch (mutation.kind) {
    case Mutation::Kind::kPut:
      message.mutable_put()->set_key(mutation.key);
      message.mutable_put()->set_value(mutation.value);
      message.mutable_put()->set_ttl_ms(TtlOf(mutation.ttl));
      break;
    case Mutation::Kind::kDelete:
      message.mutable_delete_()->set_key(mutation.key);
      break;
    case Mutation::Kind::kIncrement:
      message.mutable_increment()->set_key(mutation.key);
      message.mutable_increment()->set_delta(mutation.delta);
      break;
    case Mutation::Kind::kAppend:
      message.mutable_append()->set_key(mutation.key);
      message.mutable_append()->set_value(mutation.value);
      break;
    case Mutation::Kind::kGet:
      message.mutable_get()->set_key(mutation.key);
      break;
    case Mutation::Kind::kExpire:
      message.mutable_expire()->set_key(mutation.key);
      message.mutable_expire()->set_ttl_ms(TtlOf(mutation.ttl));
      break;
    case Mutation::Kind::kSetValue:
      message.mutable_set_value()->set_key(mutation.key);
      message.mutable_set_value()->set_value(mutation.value);
      break;
  }
}

bool AnyHasTtl(const std::vector<Mutation>& mutations) {
  return std::ranges::any_of(mutations, [](const Mutation& one) { return one.ttl.count() != 0; });
}

bool HasTtl(const Operation& operation) {
  if (const auto* put = std::get_if<Put>(&operation)) return put->ttl.count() != 0;
  if (const auto* cas = std::get_if<CompareAndSwap>(&operation)) return cas->ttl.count() != 0;
  if (const auto* batch = std::get_if<Batch>(&operation)) return AnyHasTtl(batch->mutations);
  const auto* txn = std::get_if<Txn>(&operation);
  return txn != nullptr &&
         (AnyHasTtl(txn->transaction.then) || AnyHasTtl(txn->transaction.otherwise));
}

// Writes one operation; returns its request, whose header the caller may need.
class OperationWriter {
 public:
  OperationWriter(v1::PipelineOperation& message, const OutgoingOperation& out)
      : message_(message), level_(out.level), wait_(out.wait) {}

  v1::RequestHeader* operator()(const Get& get) {
    auto& request = *message_.mutable_get();
    request.set_key(get.key);
    request.set_consistency(ConsistencyOf(level_));
    return HeaderOf(request);
  }
  v1::RequestHeader* operator()(const BatchGet& get) {
    auto& request = get.snapshot ? *message_.mutable_snapshot_get() : *message_.mutable_batch_get();
    for (const std::string& key : get.keys) request.add_keys(key);
    request.set_consistency(ConsistencyOf(level_));
    return HeaderOf(request);
  }
  v1::RequestHeader* operator()(const Scan& scan) {
    auto& request = scan.closes_snapshot ? *message_.mutable_close_snapshot()
                    : scan.snapshot      ? *message_.mutable_snapshot_scan()
                                         : *message_.mutable_scan();
    request.set_start_key(scan.range.from);
    request.set_end_key(scan.range.to);
    request.set_consistency(ConsistencyOf(level_));
    request.set_reverse(scan.reverse);
    request.set_keys_only(scan.keys_only);
    request.set_count_only(scan.count_only);
    request.set_limit(scan.limit);
    request.set_page_size(scan.page_size);
    request.set_page_token(scan.page_token);
    request.set_page_bytes(scan.page_bytes);
    request.set_keep_snapshot(scan.keeps_snapshot);
    for (const sharding::SlotRange& slots : scan.merge_slots) {
      v1::SlotRange& added = *request.add_merge_slots();
      added.set_first_slot(slots.first.value);
      added.set_last_slot(slots.last.value);
    }
    if (scan.slots.has_value()) {
      request.mutable_slots()->set_first_slot(scan.slots->first.value);
      request.mutable_slots()->set_last_slot(scan.slots->last.value);
    }
    return HeaderOf(request);
  }
  v1::RequestHeader* operator()(const Put& put) {
    auto& request = *message_.mutable_put();
    request.set_key(put.key);
    request.set_value(put.value);
    request.set_ttl_ms(TtlOf(put.ttl));
    return HeaderOf(request);
  }
  v1::RequestHeader* operator()(const Delete& del) {
    auto& request = *message_.mutable_delete_();
    request.set_key(del.key);
    return HeaderOf(request);
  }
  v1::RequestHeader* operator()(const CompareAndSwap& cas) {
    auto& request = *message_.mutable_compare_and_swap();
    Encode(cas.condition, *request.mutable_condition());
    request.set_value(cas.value);
    request.set_ttl_ms(TtlOf(cas.ttl));
    return HeaderOf(request);
  }
  v1::RequestHeader* operator()(const Increment& increment) {
    auto& request = *message_.mutable_increment();
    request.set_key(increment.key);
    request.set_delta(increment.delta);
    return HeaderOf(request);
  }
  v1::RequestHeader* operator()(const Append& append) {
    auto& request = *message_.mutable_append();
    request.set_key(append.key);
    request.set_value(append.value);
    return HeaderOf(request);
  }
  v1::RequestHeader* operator()(const DeleteRange& range) {
    auto& request = *message_.mutable_delete_range();
    request.set_start_key(range.range.from);
    request.set_end_key(range.range.to);
    request.set_page_size(range.page_size);
    request.set_page_token(range.page_token);
    return HeaderOf(request);
  }
  v1::RequestHeader* operator()(const Batch& batch) {
    auto& request = *message_.mutable_batch();
    for (const Mutation& mutation : batch.mutations) Encode(mutation, *request.add_operations());
    return HeaderOf(request);
  }
  v1::RequestHeader* operator()(const Txn& txn) {
    auto& request = *message_.mutable_txn();
    const Transaction& transaction = txn.transaction;
    for (const Condition& condition : transaction.conditions) {
      Encode(condition, *request.add_conditions());
    }
    for (const Mutation& mutation : transaction.then) Encode(mutation, *request.add_then());
    for (const Mutation& mutation : transaction.otherwise) {
      Encode(mutation, *request.add_otherwise());
    }
    return HeaderOf(request);
  }
  v1::RequestHeader* operator()(const OpenSession&) {
    return HeaderOf(*message_.mutable_open_session());
  }
  v1::RequestHeader* operator()(const Redis& redis) {
    const auto with_commands = [&](auto& request) {
      for (const std::vector<std::string>& words : redis.call.commands) {
        request.add_commands()->mutable_words()->Add(words.begin(), words.end());
      }
      return HeaderOf(request);
    };
    if (redis.call.read_only) {
      message_.mutable_redis_read()->set_consistency(ConsistencyOf(level_));
      message_.mutable_redis_read()->set_snapshot_token(redis.snapshot_token);
      return with_commands(*message_.mutable_redis_read());
    }
    for (const WatchedKey& key : redis.call.watched) {
      auto& watched = *message_.mutable_redis_write()->add_watched();
      watched.set_key(key.key);
      watched.set_version(key.version);
    }
    return with_commands(*message_.mutable_redis_write());
  }
  v1::RequestHeader* operator()(const GrantLease& grant) {
    auto& request = *message_.mutable_grant_lease();
    request.set_key(grant.key);
    request.set_ttl_ms(TtlOf(grant.ttl));
    return HeaderOf(request);
  }
  v1::RequestHeader* operator()(const RenewLease& renew) {
    auto& request = *message_.mutable_renew_lease();
    request.set_lease_id(renew.lease_id);
    if (renew.condition.has_value()) Encode(*renew.condition, *request.mutable_condition());
    return HeaderOf(request);
  }
  v1::RequestHeader* operator()(const LeasePut& put) {
    auto& request = *message_.mutable_lease_put();
    request.set_lease_id(put.lease_id);
    request.set_key(put.key);
    request.set_value(put.value);
    if (put.condition.has_value()) Encode(*put.condition, *request.mutable_condition());
    return HeaderOf(request);
  }
  v1::RequestHeader* operator()(const RevokeLease& revoke) {
    auto& request = *message_.mutable_revoke_lease();
    request.set_lease_id(revoke.lease_id);
    return HeaderOf(request);
  }
  v1::RequestHeader* operator()(const GetLease& get) {
    auto& request = *message_.mutable_get_lease();
    request.set_lease_id(get.lease_id);
    request.set_consistency(ConsistencyOf(level_));
    return HeaderOf(request);
  }
  v1::RequestHeader* operator()(const AcquireLock& lock) {
    auto& request = *message_.mutable_lock();
    request.set_lease_id(lock.lease_id);
    request.set_key(lock.key);
    request.set_value(lock.value);
    if (wait_ > Duration(0)) request.set_wait_ms(MillisecondsOf(wait_));
    return HeaderOf(request);
  }

  // Whether the operation needs fields of its own.
  bool needs_header = false;

 private:
  template <typename Request>
  v1::RequestHeader* HeaderOf(Request& request) {
    return needs_header ? request.mutable_header() : nullptr;
  }

  v1::PipelineOperation& message_;
  const ReadLevel level_;
  const Duration wait_;
};

void WriteHeader(const OutgoingOperation& out, v1::RequestHeader& header) {
  header.set_shard_id(out.shard.value());
  header.set_shard_version(out.shard_version);
  if (!out.session_token.empty()) {
    header.set_session_token(out.session_token.data(), out.session_token.size());
    header.set_acknowledged_below(out.acknowledged_below);
    header.set_first_try(out.first_try);
  }
  header.set_timeout_ms(MillisecondsOf(out.timeout));
  if (!out.traceparent.empty()) {
    header.set_traceparent(out.traceparent.data(), out.traceparent.size());
  }
}

// A header says for how long the caller waits; a little too long does no harm, as the client keeps
// its deadlines itself.
bool SameTimeout(Duration shared, Duration own) {
  return own <= shared && shared - own <= std::chrono::milliseconds(100);
}

bool Fits(const OutgoingOperation& shared, const OutgoingOperation& own) {
  const bool same_session =
      own.session_token.empty() ||
      (own.session_token == shared.session_token && own.first_try == shared.first_try);
  return same_session && own.shard == shared.shard && own.shard_version == shared.shard_version &&
         own.traceparent == shared.traceparent && SameTimeout(shared.timeout, own.timeout);
}

// Picks the shared header, preferring a write's because it has a session. An operation cannot unset
// a shared field, so the header omits the shard or its version if any operation does.
OutgoingOperation Typical(std::span<const OutgoingOperation> batch) {
  const auto write = std::find_if(batch.begin(), batch.end(), [](const OutgoingOperation& out) {
    return !out.session_token.empty();
  });
  OutgoingOperation typical = write == batch.end() ? batch.front() : *write;
  const bool any_version = std::any_of(
      batch.begin(), batch.end(), [](const OutgoingOperation& o) { return o.shard_version == 0; });
  if (any_version) typical.shard_version = 0;
  if (std::ranges::any_of(batch, [](const OutgoingOperation& o) { return o.shard.is_none(); })) {
    typical.shard = ShardId();
  }
  // Most writes are first tries, even if the chosen write is a retry.
  typical.first_try = true;
  return typical;
}

}  // namespace

void EncodeBatch(std::span<const OutgoingOperation> batch, v1::PipelineRequest& message,
                 uint32_t database) {
  const OutgoingOperation typical = Typical(batch);
  WriteHeader(typical, *message.mutable_header());
  if (database != 0) message.mutable_header()->set_keyspace(std::to_string(database));
  message.mutable_operations()->Reserve(static_cast<int>(batch.size()));
  for (const OutgoingOperation& out : batch) {
    v1::PipelineOperation& operation = *message.add_operations();
    operation.set_id(out.id);
    operation.set_sequence(out.sequence);
    OperationWriter writer(operation, out);
    const bool fits = Fits(typical, out);
    const bool expires = HasTtl(*out.operation);
    writer.needs_header = !fits || expires;
    v1::RequestHeader* header = std::visit(writer, *out.operation);
    if (!fits) WriteHeader(out, *header);
    // A release without times to live would keep the key for ever, but it refuses this name.
    if (expires && database == 0) header->set_keyspace("default");
  }
}

}  // namespace flotilla::client
