#include "node/recovery/open_txns.h"

#include <map>
#include <utility>

namespace flotilla::node {

std::vector<OpenTxn> OpenTxnsIn(const kv::AppliedState& state) {
  const sharding::SlotRange& slot_range = state.descriptor.slot_range;
  std::map<kv::TxnId, OpenTxn> by_id;
  const auto note = [&](const kv::TxnId& id) -> OpenTxn& {
    return by_id.try_emplace(id, OpenTxn{state.descriptor.shard, id}).first->second;
  };
  for (const auto& record : state.txns.records) {
    if (!slot_range.Contains(record->id.home)) continue;
    note(record->id).outcome =
        record->is_committed() ? OpenTxn::Outcome::kCommit : OpenTxn::Outcome::kAbort;
  }
  for (const auto& part : state.txns.parts) {
    for (const kv::KeyLock& lock : part->keys) {
      if (!lock.has_intent || !slot_range.Contains(lock.slot)) continue;
      OpenTxn& txn = note(part->id);
      txn.keys.push_back(lock.key);
      txn.database = part->keyspace;
    }
  }
  std::vector<OpenTxn> open;
  open.reserve(by_id.size());
  for (auto& [id, txn] : by_id) open.push_back(std::move(txn));
  return open;
}

}  // namespace flotilla::node
