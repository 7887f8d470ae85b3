#include "kv/apply/intents.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/status_macros.h"
#include "kv/rows/key_rows.h"
#include "kv/rows/rows.h"
#include "sharding/slot.h"

namespace flotilla::kv {

namespace {

using ChangedRows = std::map<std::string_view, const std::optional<std::string>*>;

std::vector<FieldIntent> ChangedFieldsOf(uint64_t hash, const ChangedRows& changed,
                                         uint64_t& bytes) {
  std::vector<FieldIntent> fields;
  const std::string prefix = FieldRowsPrefix(hash);
  for (auto row = changed.lower_bound(prefix);
       row != changed.end() && row->first.starts_with(prefix); ++row) {
    fields.push_back({std::string(row->first), *row->second});
    bytes += row->first.size() + (row->second->has_value() ? (*row->second)->size() : 0);
  }
  return fields;
}

// By collection. A whole collection needs no such intent, because the commit drops it again.
std::map<uint64_t, std::vector<FieldIntent>> DroppedPagesIn(const ChangedRows& changed) {
  std::map<uint64_t, std::vector<FieldIntent>> dropped;
  const auto end = changed.lower_bound(OwnerRowKey(0));
  for (auto row = changed.lower_bound(DroppedRowKey(0)); row != end; ++row) {
    if (const auto pages = DecodeDroppedPages(row->second->value_or("")))
      dropped[pages->collection].push_back({.row = *row->second});
  }
  return dropped;
}

// `owners` has the key of each hash that the intents leave.
absl::Status MarkHandovers(const std::map<uint64_t, std::string_view>& owners,
                           const CommandScope& before, std::vector<Intent>& intents) {
  if (owners.empty()) return absl::OkStatus();
  std::set<sharding::Slot> slots;
  for (const auto& [hash, key] : owners) slots.insert(sharding::SlotOf(key));
  for (Intent& intent : intents) {
    if (!slots.contains(sharding::SlotOf(intent.key))) continue;
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> bytes,
                              before.rows.Get(DataRowKey(before.keyspace, intent.key)));
    if (!bytes.has_value()) continue;
    FLOTILLA_ASSIGN_OR_RETURN(const DataRow row, DecodeDataRow(*bytes));
    FLOTILLA_ASSIGN_OR_RETURN(const uint64_t hash, HashIdOf(row));
    const auto owner = owners.find(hash);
    intent.hands_over_hash = owner != owners.end() && owner->second != intent.key;
  }
  return absl::OkStatus();
}

void ApplyFields(std::vector<FieldIntent> fields, PendingRows& rows, KeyRows& keys) {
  for (FieldIntent& field : fields) {
    if (field.row_key.empty()) {
      keys.QueueForReaper(std::move(field.row).value_or(""));
    } else if (field.row.has_value()) {
      rows.Put(std::move(field.row_key), *std::move(field.row));
    } else {
      rows.Delete(std::move(field.row_key));
    }
  }
}

// By key, whether the last recorded intent has left a row. Only in a shared commit does another
// follow.
using RecordedKeys = std::map<std::string_view, bool>;

absl::Status RecordIntent(const TxnPart& part, const Intent& intent, RecordedKeys& recorded,
                          KeyRows& keys) {
  const auto [earlier, is_first] = recorded.try_emplace(intent.key);
  const bool had_row = std::exchange(earlier->second, intent.row.has_value());
  if (!is_first && !had_row && !intent.row.has_value()) return absl::OkStatus();
  // The lock has the deadline only of a key that was live at the prepare. Nothing expires between
  // two intents.
  const bool was_live =
      !is_first ||
      std::ranges::lower_bound(part.keys, intent.key, {}, &KeyLock::key)->deadline_ms != 0;
  if (!intent.row.has_value()) {
    return keys.RecordPreparedDelete(intent.key, intent.deleted_version, was_live);
  }
  FLOTILLA_ASSIGN_OR_RETURN(const DataRow row, DecodeDataRow(*intent.row));
  return keys.RecordPreparedWrite(intent.key, row, was_live);
}

}  // namespace

absl::StatusOr<CollectedIntents> CollectIntents(std::span<const std::string_view> writes,
                                                const storage::WriteBatch& changes,
                                                const CommandScope& before) {
  ChangedRows changed;
  for (const auto& [row_key, row] : changes.operations()) changed[row_key] = &row;
  auto dropped = DroppedPagesIn(changed);
  CollectedIntents collected;
  std::map<uint64_t, std::string_view> owners;
  for (auto key = writes.rbegin(); key != writes.rend(); ++key) {
    const auto change = changed.extract(DataRowKey(before.keyspace, *key));
    if (change.empty()) continue;
    Intent& intent = collected.intents.emplace_back(Intent{std::string(*key), *change.mapped()});
    collected.bytes += key->size();
    if (!intent.row.has_value()) continue;
    FLOTILLA_ASSIGN_OR_RETURN(const DataRow row, DecodeDataRow(*intent.row));
    collected.bytes += row.value.size();
    if (!row.is_collection()) continue;
    FLOTILLA_ASSIGN_OR_RETURN(const uint64_t hash, HashIdOf(row));
    owners[hash] = *key;
    intent.fields = ChangedFieldsOf(hash, changed, collected.bytes);
    for (FieldIntent& pages : dropped[hash]) intent.fields->push_back(std::move(pages));
  }
  std::ranges::reverse(collected.intents);
  FLOTILLA_RETURN_IF_ERROR(MarkHandovers(owners, before, collected.intents));
  return collected;
}

absl::Status RecordChangesOf(const TxnPart& part, const TxnRows& txns, const CommandScope& scope) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<Intent> intents, txns.IntentsOf(part, scope.rows));
  scope.budget.Spend(part.bytes);
  KeyRows keys(scope);
  RecordedKeys recorded;
  for (const Intent& intent : intents) {
    if (!scope.slot_range.Contains(sharding::SlotOf(intent.key))) continue;
    FLOTILLA_RETURN_IF_ERROR(RecordIntent(part, intent, recorded, keys));
  }
  return absl::OkStatus();
}

absl::Status ApplyIntents(const TxnPart& part, const TxnRows& txns, const CommandScope& scope) {
  FLOTILLA_ASSIGN_OR_RETURN(std::vector<Intent> intents, txns.IntentsOf(part, scope.rows));
  scope.budget.Spend(part.bytes);
  KeyRows keys(scope);
  RecordedKeys recorded;
  for (Intent& intent : intents) {
    if (!scope.slot_range.Contains(sharding::SlotOf(intent.key))) continue;
    if (!part.is_recorded()) FLOTILLA_RETURN_IF_ERROR(RecordIntent(part, intent, recorded, keys));
    if (intent.hands_over_hash) FLOTILLA_RETURN_IF_ERROR(keys.DetachHash(intent.key));
    if (intent.fields.has_value()) ApplyFields(*std::move(intent.fields), scope.rows, keys);
    if (intent.row.has_value()) {
      FLOTILLA_ASSIGN_OR_RETURN(const DataRow row, DecodeDataRow(*intent.row));
      FLOTILLA_RETURN_IF_ERROR(keys.WritePrepared(intent.key, row));
    } else {
      FLOTILLA_RETURN_IF_ERROR(keys.DeletePrepared(intent.key));
    }
  }
  return absl::OkStatus();
}

}  // namespace flotilla::kv
