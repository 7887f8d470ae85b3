#include "node/txn/txn_context.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "base/bytes.h"
#include "node/api/authorizer.h"

namespace flotilla::node {

namespace {

RequestContext NodeRequestUntil(MonoTime deadline) {
  return {.principal = std::string(kNodePrincipal), .deadline = deadline};
}

WriteRequest RequestForStep(kv::Operation step, MonoTime deadline, std::string user = {}) {
  return {.context = NodeRequestUntil(deadline),
          .target = {},
          .command = MakeBytes(
              kv::EncodeCommand({.operation = std::move(step), .user = std::move(user)}))};
}

}  // namespace

void TxnContext::ProposeStep(kv::Operation step, MonoTime deadline, WriteDone done) const {
  PendingWrite write{RequestForStep(std::move(step), deadline), std::move(done)};
  write.request.target = {.shard = applied.descriptor.shard, .forwarded = true};
  propose(std::move(write));
}

void TxnContext::SendStep(kv::Operation step, MonoTime deadline, WriteDone done,
                          std::string user) const {
  router.Write(RequestForStep(std::move(step), deadline, std::move(user)), std::move(done));
}

void TxnContext::SendRead(kv::ReadOperation read, MonoTime deadline, ReadDone done) const {
  router.Read({.context = NodeRequestUntil(deadline), .read = {.operation = std::move(read)}},
              std::move(done));
}

std::vector<sharding::Arc> ShardRouter::DivideByShard(
    const std::vector<sharding::Arc>& slots) const {
  std::vector<sharding::Arc> shards;
  for (const sharding::Arc& arc : slots) {
    while (shards.empty() || shards.back().last < arc.last) {
      sharding::Slot first = arc.first;
      if (!shards.empty() && first <= shards.back().last) {
        first.value = shards.back().last.value + 1;
      }
      const sharding::Arc* const known = ArcWith(first);
      // The map gives a parent's new arc for the slots of a child that has yet to report.
      const bool has_slot = known != nullptr && known->Contains(first);
      shards.push_back({first, (has_slot ? *known : sharding::Arc()).last});
    }
  }
  return shards;
}

PendingWrite AttemptOf(const PendingWrite& write, WriteDone done) {
  PendingWrite attempt{write.request, std::move(done)};
  attempt.request.target.forwarded = true;
  return attempt;
}

void RemoveSlots(std::vector<sharding::Arc>& slots, const sharding::Arc& removed) {
  std::vector<sharding::Arc> left;
  for (const sharding::Arc& arc : slots) {
    if (arc.first < removed.first) {
      const sharding::Slot before{static_cast<uint16_t>(removed.first.value - 1)};
      left.push_back({arc.first, std::min(arc.last, before)});
    }
    if (arc.last > removed.last) {
      const sharding::Slot after{static_cast<uint16_t>(removed.last.value + 1)};
      left.push_back({std::max(arc.first, after), arc.last});
    }
  }
  slots = std::move(left);
}

}  // namespace flotilla::node
