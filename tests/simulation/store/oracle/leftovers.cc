#include "tests/simulation/store/oracle/leftovers.h"

#include <cstdint>
#include <set>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "kv/rows/history_rows.h"
#include "kv/rows/leases.h"
#include "kv/rows/rows.h"
#include "kv/state_machine.h"

namespace flotilla::simulation::store {

namespace {

std::string LeftoverOfReplica(const node::ReplicaStatus& replica, KeptState kept) {
  if (replica.txn_locks > 0) return "locks";
  if (replica.txn_records > 0) return "a record";
  if (replica.is_held) return "a hold";
  if (replica.lock_waiters > 0) return "a waiter";
  if (replica.pinned_views > 0 && !kept.views) return "a view";
  return replica.leases > 0 ? "a lease" : "";
}

std::string LeftoverInRows(const storage::Engine& engine, ShardId shard, KeptState kept) {
  const auto state = kv::LoadApplied(engine, shard);
  if (!state.ok()) return "a state that cannot be read";
  uint64_t hashes = 0;
  uint64_t fields = 0;
  std::set<uint64_t> trees;  // the audit of the rows looks at their pages
  const auto rows = engine.NewIterator();
  for (rows->Seek(kv::AllDataRowsBegin()); rows->Valid(); rows->Next()) {
    const auto is_like = [&rows](const std::string& key) { return rows->key()[0] == key[0]; };
    if (rows->key() < kv::AllDataRowsEnd()) {
      const kv::DataRow row = kv::DecodeDataRow(rows->value()).value();
      if (row.expiry.is_set() || row.lease != 0) return "the row of an expired key";
      if (!row.is_collection()) continue;
      ++hashes;
      const kv::redis::CollectionHead head = kv::DecodeCollectionHead(row.value).value();
      if (kv::IsTreeType(head.type)) trees.insert(head.id);
      if (head.type == kv::ValueType::kHash) fields += head.fields;
    } else if (is_like(kv::FieldRowsPrefix(0))) {
      if (!trees.contains(kv::DecodeFieldRowKey(rows->key()).hash)) --fields;
    } else if (is_like(kv::OwnerRowKey(0))) {
      --hashes;
    } else if (!kept.history || !(is_like(kv::ChangeRowKey(0)) || is_like(kv::RangeRowKey({})) ||
                                  is_like(kv::SavedChangeRowKey({}, 0)))) {
      return "the row " + absl::CHexEscape(std::string(rows->key()));
    }
  }
  if (fields != 0) return "other fields than its hashes have";
  if (hashes != 0) return "other owner rows than it has hashes";
  if (state->expiry.passes_left != 0) return "a search for leftovers";
  if (state->expiry.HasDeadlines()) return "a running clock";
  return kept.history || state->history.empty() ? "" : "a count of changes or ranges";
}

}  // namespace

std::string FindLeftover(const ClusterRun& run, KeptState kept) {
  for (NodeIndex node = 0; node < run.host->size(); ++node) {
    if (run.host->node(node) == nullptr) return "liveness: a node stays down";
    const auto describe = [node](ShardId shard, const std::string& left) {
      return absl::StrCat("leftover: shard ", shard.value(), " of node ", node, " keeps ", left);
    };
    for (const node::ReplicaStatus& replica : run.host->node(node)->Status().replicas) {
      const std::string left = LeftoverOfReplica(replica, kept);
      if (!left.empty()) return describe(replica.shard, left);
    }
    for (const auto& [dir, engine] : run.host->engines(node).open()) {
      const std::string left = LeftoverInRows(*engine, ShardOfState(dir), kept);
      if (!left.empty()) return describe(ShardOfState(dir), left);
    }
  }
  return "";
}

}  // namespace flotilla::simulation::store
