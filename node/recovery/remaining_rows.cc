#include "node/recovery/remaining_rows.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "base/status_macros.h"
#include "kv/rows/history_rows.h"
#include "kv/rows/leases.h"
#include "kv/rows/txn_rows.h"
#include "kv/state_machine.h"

namespace flotilla::node {

namespace {

using storage::KeyAfter;
using storage::KeyRanges;

KeyRanges RowsOfKinds(std::initializer_list<std::string> row_keys) {
  KeyRanges rows;
  for (const std::string& row_key : row_keys) rows.Add(RowsOfKind(row_key));
  return rows;
}

KeyRanges RowsOfTxns() { return {KeyAfter(kv::AppliedRowKey()), kv::PassRowKey()}; }
KeyRanges RowsOfDeadlines() { return RowsOfKind(kv::DeadlineRowKey({})); }

}  // namespace

KeyRanges LockedRows(const kv::TxnState& txns) {
  KeyRanges rows;
  for (const auto& part : txns.parts) {
    for (const kv::KeyLock& lock : part->keys) {
      const std::string row_key = kv::DataRowKey(part->keyspace, lock.key);
      if (lock.has_intent) rows.Add(row_key, KeyAfter(row_key));
    }
  }
  return rows;
}

absl::StatusOr<RemainingRows> RemainingRows::Find(const AssembledRows& rows,
                                                  kv::AppliedState applied, bool has_counters) {
  RemainingRows remaining(rows, std::move(applied), has_counters);
  remaining.missing_ = rows.unknown().Within(kv::AllDataRowsBegin(), kv::AllDataRowsEnd());
  remaining.DropIncompleteKinds();
  FLOTILLA_RETURN_IF_ERROR(remaining.ExamineKeys());
  FLOTILLA_RETURN_IF_ERROR(remaining.ExamineTxns());
  FLOTILLA_RETURN_IF_ERROR(remaining.NameMissingKeys());
  return remaining;
}

void RemainingRows::DropIncompleteKinds() {
  dropped_ = RowsOfKinds({kv::AppliedRowKey(), kv::OwnerRowKey(0)});
  dropped_.Remove(RowsOfTxns());
  const KeyRanges sessions(kv::SessionRowsBegin(), kv::WatermarkRowsEnd());
  loss_.sessions = Lacks(sessions);
  if (loss_.sessions) dropped_.Add(sessions);

  // Below cluster version 4, the deadlines of leases are among those of the keys.
  kv::ExpiryState& expiry = applied_.expiry;
  const KeyRanges leases = RowsOfKinds({kv::LeaseRowKey({}), kv::LeaseUsageRowKey(std::nullopt),
                                        kv::DeadlineRowKey({.index = kv::DeadlineIndex::kLeases})});
  if (Lacks(leases) || Lacks(RowsOfDeadlines())) {
    loss_.leases = expiry.leases > 0 || !has_counters_;
    dropped_.Add(leases);
    expiry.leases = expiry.first_lease_deadline_ms = 0;
  }
  // A recovery ends all watches, and the reaper's queue has only garbage, so these are no loss.
  const KeyRanges history =
      RowsOfKinds({kv::ChangeRowKey(0), kv::RangeRowKey({}), kv::SavedChangeRowKey({}, 0)});
  if (Lacks(history)) {
    dropped_.Add(history);
    applied_.history = {.floor = applied_.history.newest, .newest = applied_.history.newest};
  }
  if (Lacks(RowsOfKind(kv::DroppedRowKey(0)))) {
    dropped_.Add(RowsOfKind(kv::DroppedRowKey(0)));
    expiry.dropped_begin = expiry.dropped_end;
  }
}

absl::Status RemainingRows::ExamineKeys() {
  const std::unique_ptr<storage::RowIterator> rows = rows_->NewIterator();
  for (rows->SeekWithin(kv::AllDataRowsBegin(), kv::AllDataRowsEnd()); rows->Valid();
       rows->Next()) {
    FLOTILLA_ASSIGN_OR_RETURN(const kv::DataRow row, kv::DecodeDataRow(rows->value()));
    FLOTILLA_RETURN_IF_ERROR(ExamineKey(rows->key(), row));
  }
  std::ranges::sort(collections_);
  return rows->status();
}

absl::Status RemainingRows::ExamineKey(std::string_view row_key, kv::DataRow row) {
  bool stays = row.lease == 0 || !loss_.leases;
  if (row.is_collection()) {
    FLOTILLA_ASSIGN_OR_RETURN(const kv::redis::CollectionHead head,
                              kv::DecodeCollectionHead(row.value));
    const bool has_only_root = kv::IsTreeType(row.type) && head.added == 0;
    stays = has_only_root || !rows_->unknown().Overlaps(kv::FieldRowsPrefix(head.id),
                                                        kv::FieldRowsPrefix(head.id + 1));
    if (stays) collections_.push_back(head.id);
    if (!has_counters_) applied_.revision = std::max(applied_.revision, head.id);
  }
  if (!stays) {
    dropped_.Add(std::string(row_key), KeyAfter(row_key));
    missing_.Add(std::string(row_key), KeyAfter(row_key));
    return absl::OkStatus();
  }
  RestartTtl(row);
  if (row.expiry.is_set()) applied_.expiry.NoteDue(row.expiry.deadline_ms);
  if (has_counters_) return absl::OkStatus();
  const uint32_t keyspace = kv::KeyspaceOfRow(row_key);
  if (keyspace != kv::kSystemKeyspace) applied_.revision = std::max(applied_.revision, row.version);
  // The leader then gives the collections their owner rows, as it does after an upgrade.
  applied_.expiry.owning_keys += row.expiry.is_set() || row.is_collection();
  applied_.expiry.has_version4_keys |= kv::IsOtherDatabase(keyspace) || kv::IsTreeType(row.type);
  return absl::OkStatus();
}

// A commit changes only some fields of a collection, so it cannot go on without the others.
absl::Status RemainingRows::ExamineTxns() {
  const auto load = [this]() -> absl::Status {
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> row,
                              rows_->Get(kv::AppliedRowKey()));
    kv::AppliedState unused;
    bool has_txns = true;
    if (row.has_value()) FLOTILLA_RETURN_IF_ERROR(kv::DecodeAppliedRow(*row, &unused, &has_txns));
    if (!has_txns) return absl::OkStatus();
    FLOTILLA_ASSIGN_OR_RETURN(applied_.txns, kv::LoadTxns(*rows_));
    locked_rows_ = LockedRows(applied_.txns);
    for (const auto& part : applied_.txns.parts) {
      FLOTILLA_ASSIGN_OR_RETURN(
          const std::vector<kv::Intent> intents,
          kv::TxnRows(applied_.txns).IntentsOf(*part, kv::EngineRows(*rows_)));
      for (const kv::Intent& intent : intents) {
        const bool needs_key = intent.fields.has_value() || intent.hands_over_hash;
        if (needs_key && missing_.Contains(kv::DataRowKey(part->keyspace, intent.key))) {
          return absl::DataLossError("a locked collection is lost");
        }
      }
    }
    return absl::OkStatus();
  };
  absl::Status loaded = load();
  if (!absl::IsDataLoss(loaded)) return loaded;
  loss_.txns = true;
  applied_.txns = {};
  dropped_.Add(RowsOfTxns());
  return absl::OkStatus();
}

absl::Status RemainingRows::NameMissingKeys() {
  const sharding::SlotRange& slots = applied_.descriptor.slot_range;
  KeyRanges named;
  for (const auto& [from, to] : missing_) {
    if (to == KeyAfter(from) && kv::IsRowOfDatabase(from)) {
      FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> row, rows_->Get(from));
      const bool is_there = row.has_value() && !dropped_.Contains(from);
      if (is_there || !slots.Contains(sharding::SlotOf(kv::UserKey(from)))) continue;
    }
    named.Add(from, to);
  }
  if (has_counters_ && !applied_.expiry.has_version4_keys) {
    named.Remove(kv::DataRowsEnd(0), kv::DataRowKey(kv::kSystemKeyspace, ""));
  }
  if (!slots.Contains(sharding::SlotOf("{system}"))) {
    named.Remove(kv::DataRowKey(kv::kSystemKeyspace, ""), kv::AllDataRowsEnd());
  }
  loss_.missing = KeysOfRows(named);
  return absl::OkStatus();
}

// Without the shard's clock, a deadline says nothing, and the wall time beside it has to do.
void RemainingRows::RestartTtl(kv::DataRow& row) const {
  if (has_counters_ || !row.expiry.is_set()) return;
  const uint64_t start_ms = kv::UnixMillis(applied_.log_time);
  row.expiry.deadline_ms = std::max(row.expiry.unix_ms, start_ms + 1) - start_ms;
}

absl::Status RemainingRows::CopyKey(std::string_view row_key, std::string_view value,
                                    Put put) const {
  FLOTILLA_ASSIGN_OR_RETURN(kv::DataRow row, kv::DecodeDataRow(value));
  RestartTtl(row);
  if (row.expiry.is_set() && Lacks(RowsOfDeadlines())) {
    const kv::DeadlineRowId id{row.expiry.deadline_ms, row_key};
    FLOTILLA_RETURN_IF_ERROR(put(kv::DeadlineRowKey(id), kv::EncodeDeadlineRow(id, id.due_ms)));
  }
  if (row.is_collection() && applied_.expiry.has_owner_rows) {
    FLOTILLA_ASSIGN_OR_RETURN(const uint64_t id, kv::HashIdOf(row));
    FLOTILLA_RETURN_IF_ERROR(put(kv::OwnerRowKey(id), row_key));
  }
  return put(row_key, kv::EncodeDataRow(row));
}

absl::Status RemainingRows::CopyTo(Put put) const {
  const KeyRanges keys = RowsOfKind(kv::AllDataRowsBegin());
  const KeyRanges fields = RowsOfKind(kv::FieldRowsPrefix(0));
  const std::unique_ptr<storage::RowIterator> rows = rows_->NewIterator();
  for (rows->Seek(""); rows->Valid(); rows->Next()) {
    const std::string_view key = rows->key();
    const bool is_orphan =
        fields.Contains(key) &&
        !std::ranges::binary_search(collections_, kv::DecodeFieldRowKey(key).hash);
    if (is_orphan || dropped_.Contains(key)) continue;
    FLOTILLA_RETURN_IF_ERROR(keys.Contains(key) ? CopyKey(key, rows->value(), put)
                                                : put(key, rows->value()));
  }
  FLOTILLA_RETURN_IF_ERROR(rows->status());
  FLOTILLA_RETURN_IF_ERROR(put(kv::ShardRowKey(), kv::EncodeShardRow(applied_)));
  return put(kv::AppliedRowKey(), kv::EncodeAppliedRow(applied_));
}

}  // namespace flotilla::node
