#include "node/txn/txn_context.h"

#include <string>
#include <utility>

#include "base/bytes.h"

namespace flotilla::node {

namespace {

WriteRequest RequestForStep(kv::Operation step, MonoTime deadline, std::string user = {},
                            uint32_t keyspace = 0) {
  return {.context = NodeRequestUntil(deadline),
          .target = {},
          .command = MakeBytes(kv::EncodeCommand(
              {.keyspace = keyspace, .operation = std::move(step), .user = std::move(user)}))};
}

}  // namespace

void TxnContext::ProposeStep(kv::Operation step, MonoTime deadline, WriteDone done) const {
  PendingWrite write{RequestForStep(std::move(step), deadline), std::move(done)};
  write.request.target = {.shard = applied.descriptor.shard, .forwarded = true};
  propose(std::move(write));
}

void TxnContext::SendStep(kv::Operation step, MonoTime deadline, WriteDone done) const {
  router.Write(RequestForStep(std::move(step), deadline), std::move(done));
}

void TxnContext::SendPrepare(kv::PrepareTxn prepare, MonoTime deadline, WriteDone done,
                             const WriteRequest& begin) const {
  const RequestContext& caller = begin.context;
  WriteRequest request = RequestForStep(std::move(prepare), deadline, caller.principal,
                                        kv::KeyspaceOf(View(begin.command)));
  if (env.tracer != nullptr && caller.sampled) {
    request.context.sampled = true;
    request.context.traceparent = caller.traceparent;
    env.tracer->Continue(kv::PrepareTxn::kName, request.context, done);
  }
  router.Write(std::move(request), std::move(done));
}

void TxnContext::SendRead(kv::ReadOperation read, MonoTime deadline, ReadDone done) const {
  router.Read({.context = NodeRequestUntil(deadline), .read = {.operation = std::move(read)}},
              std::move(done));
}

std::vector<sharding::SlotRange> ShardRouter::DivideByShard(
    const std::vector<sharding::SlotRange>& slots) const {
  std::vector<sharding::SlotRange> shards;
  for (const sharding::SlotRange& slot_range : slots) {
    while (shards.empty() || shards.back().last < slot_range.last) {
      sharding::Slot first = slot_range.first;
      if (!shards.empty() && first <= shards.back().last) {
        first.value = shards.back().last.value + 1;
      }
      const sharding::SlotRange* const known = SlotRangeWith(first);
      // The map gives a parent's new slot range for the slots of a child that has yet to report.
      const bool has_slot = known != nullptr && known->Contains(first);
      shards.push_back({first, (has_slot ? *known : sharding::SlotRange()).last});
    }
  }
  return shards;
}

PendingWrite AttemptOf(const PendingWrite& write, WriteDone done) {
  PendingWrite attempt{write.request, std::move(done)};
  attempt.request.target.forwarded = true;
  return attempt;
}

}  // namespace flotilla::node
