#include "tests/simulation/store/oracle/row_audit.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string_view>

#include "base/coding.h"
#include "kv/applied_state.h"
#include "kv/redis/tree_pages.h"
#include "kv/rows/rows.h"
#include "tests/simulation/backup/stored_tree.h"

namespace flotilla::simulation::store {

namespace {

class RowAudit {
 public:
  RowAudit(const kv::AppliedState& applied, absl::FunctionRef<bool(uint64_t)> was_hash)
      : applied_(applied), was_hash_(was_hash) {}

  // Takes the rows in their order. Each of these returns the misfit, or null.
  const char* Take(std::string_view key, std::string_view value) {
    if (key < data_end_) return TakeKey(key, value);
    if (key.front() == lease_deadlines_begin_.front()) return TakeDeadline(key, value);
    // These are the rows of leases and watches.
    if (key < deadlines_begin_ || key >= owners_end_) return nullptr;
    if (key < deadlines_end_) return TakeDeadline(key, value);
    if (key < dropped_begin_) return TakeField(key, value);
    if (key >= owners_begin_) return TakeOwner(key, value);
    if (key != kv::DroppedRowKey(applied_.expiry.dropped_begin + dropped_++))
      return "a dropped hash out of turn";
    if (const auto pages = kv::DecodeDroppedPages(value)) return TakeDroppedPages(*pages);
    const uint64_t hash = kv::DecodeFieldRowKey(value).hash;
    if (hashes_.contains(hash)) return "a hash that is both dropped and in use";
    dropped_hashes_.insert(hash);
    std::erase_if(fields_[hash],
                  [&](const auto& field) { return kv::FieldRowKey(hash, field.first) >= value; });
    return nullptr;
  }

  const char* Finish() {
    const kv::ExpiryState& expiry = applied_.expiry;
    if (!unindexed_.empty()) return "a key whose deadline is not in the index";
    for (const auto& [id, fields] : fields_) {
      if (!fields.empty() && !hashes_.contains(id)) return "fields that nothing will reap";
    }
    // From cluster version 3 on, the count only tells whether hashes may lack owner rows.
    const bool counts = expiry.owning_keys > 0 && expiry.passes_left == 0;
    if (counts && owning_keys_ != expiry.owning_keys)
      return "a wrong count of the keys that own rows";
    if (has_leftovers_ && expiry.passes_left == 0) return "leftovers that no search will find";
    if (dropped_ != expiry.dropped_end - expiry.dropped_begin)
      return "a wrong count of dropped hashes";
    for (const auto& [id, hash] : hashes_) {
      if (!hash.has_owner_row && expiry.owning_keys == 0) return "a hash without an owner row";
      if (kv::IsTreeType(hash.head.type)) {
        const StoredTree tree(hash.value, fields_[id]);
        if (!tree.error.empty()) return "a tree that is broken, or that the reaper will break";
        if (tree.has_unused_fields) return "pages that nothing will reap";
        continue;
      }
      if (hash.orders.size() != hash.head.fields) return "a hash with a wrong count of fields";
      if (hash.bytes != hash.head.bytes) return "a hash with a wrong count of bytes";
    }
    return nullptr;
  }

 private:
  struct Hash {
    kv::redis::CollectionHead head;
    std::string key;
    std::string value;
    bool has_owner_row = false;
    std::set<uint64_t> orders;
    uint64_t bytes = 0;
  };

  const char* TakeKey(std::string_view key, std::string_view value) {
    const absl::StatusOr<kv::DataRow> row = kv::DecodeDataRow(value);
    if (!row.ok()) return "a row that cannot be read";
    if ((kv::IsOtherDatabase(kv::KeyspaceOfRow(key)) || kv::IsTreeType(row->type)) &&
        !applied_.expiry.has_version4_keys)
      return "a key that release 0.3.0 would restore wrongly";
    if (row->expiry.is_set() || row->is_collection()) ++owning_keys_;
    if (row->expiry.is_set()) {
      deadlines_.emplace(key, row->expiry.deadline_ms);
      unindexed_.emplace(key);
    }
    if (!row->is_collection()) return nullptr;
    const auto head = kv::DecodeCollectionHead(row->value).value_or(kv::redis::CollectionHead());
    if (head.fields == 0 && head.type != kv::ValueType::kStream) return "an empty collection";
    if (head.id > applied_.revision) return "a hash whose id is still to be given out";
    const bool is_new =
        hashes_
            .emplace(head.id,
                     Hash{.head = head, .key = std::string(key), .value = std::string(row->value)})
            .second;
    return is_new ? nullptr : "two keys of one hash";
  }

  const char* TakeDeadline(std::string_view key, std::string_view value) {
    const kv::DeadlineRowId id = kv::DecodeDeadlineRowKey(key);
    const uint64_t first = kv::ExpiryState(applied_.expiry).FirstDeadlineIn(id.index);
    if (first == 0 || id.due_ms < first) return "a deadline before the first one";
    const absl::StatusOr<uint64_t> deadline = kv::DecodeDeadlineRow(id, value);
    if (!deadline.ok()) return "an index row that cannot be read";
    if (id.data_row_key >= data_end_) return nullptr;  // of a lease
    const auto found = deadlines_.find(std::string(id.data_row_key));
    if (found != deadlines_.end() && found->second == *deadline) {
      unindexed_.erase(found->first);
    } else if (!kv::Expiry{id.due_ms}.HasPassed(applied_.expiry.clock_ms)) {
      has_leftovers_ = true;
    }
    return nullptr;
  }

  const char* TakeOwner(std::string_view key, std::string_view value) {
    if (!applied_.expiry.has_owner_rows) return "an owner row that the shard does not know of";
    const uint64_t id = kv::DecodeOwnerRowKey(key);
    if (dropped_hashes_.contains(id)) return "the owner row of a dropped hash";
    const auto found = hashes_.find(id);
    if (found == hashes_.end()) {
      has_leftovers_ = true;
      // A small tree is stored in its key's row alone.
      return fields_.erase(id) == 0 && was_hash_(id) ? "an owner row without fields" : nullptr;
    }
    found->second.has_owner_row = true;
    return found->second.key == value ? nullptr : "an owner row that names another key";
  }

  // Removes what the reaper is going to, so that exactly the rows of the tree must remain.
  const char* TakeDroppedPages(kv::DroppedPagesRow row) {
    std::map<std::string, std::string>& fields = fields_[row.collection];
    const auto drop_member = [&](std::string_view element) {
      if (row.dropped.stamp == 0) return;
      const auto member = fields.find(kv::redis::MemberFieldOf(element));
      if (member != fields.end() &&
          kv::redis::DecodeMemberRow(member->second).stamp < row.dropped.stamp)
        fields.erase(member);
    };
    for (std::vector<uint64_t>& pages = row.dropped.pages; !pages.empty();) {
      const uint64_t number = pages.back();
      pages.pop_back();
      const auto page = fields.extract(kv::redis::PageField(number));
      if (!page.empty() && !kv::redis::ExpandPage(number, page.mapped(), pages, drop_member))
        return "a dropped page that cannot be read";
    }
    return nullptr;
  }

  const char* TakeField(std::string_view key, std::string_view value) {
    const uint64_t id = kv::DecodeFieldRowKey(key).hash;
    const auto found = hashes_.find(id);
    if (found == hashes_.end() || kv::IsTreeType(found->second.head.type)) {
      fields_[id].emplace(kv::DecodeFieldRowKey(key).field, kv::DecodeFieldRow(value).value);
      return nullptr;
    }
    Hash& hash = found->second;
    hash.bytes += key.size() + value.size();
    const uint64_t order = Decoder(value).Varint();
    return order < hash.head.added && hash.orders.insert(order).second ? nullptr
                                                                       : "a field out of order";
  }

  const kv::AppliedState& applied_;
  const absl::FunctionRef<bool(uint64_t)> was_hash_;
  const std::string data_end_ = kv::AllDataRowsEnd();
  const std::string deadlines_begin_ = kv::DeadlineRowKey({});
  const std::string deadlines_end_ = kv::DeadlineRowsEnd();
  const std::string lease_deadlines_begin_ =
      kv::DeadlineRowKey({.index = kv::DeadlineIndex::kLeases});
  const std::string dropped_begin_ = kv::DroppedRowKey(0);
  const std::string owners_begin_ = kv::OwnerRowKey(0);
  const std::string owners_end_ = kv::OwnerRowsEnd();
  std::map<std::string, uint64_t> deadlines_;  // of the keys
  std::set<std::string> unindexed_;            // the keys whose index row is still to come
  std::set<uint64_t> dropped_hashes_;
  bool has_leftovers_ = false;
  std::map<uint64_t, Hash> hashes_;
  // Of the trees, and of the collections without a key.
  std::map<uint64_t, std::map<std::string, std::string>> fields_;
  uint64_t owning_keys_ = 0;
  uint64_t dropped_ = 0;
};

}  // namespace

std::string AuditRows(const storage::StateReader& state, ShardId shard,
                      absl::FunctionRef<bool(uint64_t id)> was_hash) {
  const absl::StatusOr<kv::AppliedState> applied = kv::LoadApplied(state, shard);
  // The draft of a split's child still holds its parent's state.
  if (!applied.ok()) return "";
  RowAudit audit(*applied, was_hash);
  const auto rows = state.NewIterator();
  for (rows->Seek(kv::AllDataRowsBegin()); rows->Valid(); rows->Next()) {
    if (const char* const misfit = audit.Take(rows->key(), rows->value())) return misfit;
  }
  const char* const misfit = rows->status().ok() ? audit.Finish() : nullptr;
  return misfit == nullptr ? "" : misfit;
}

}  // namespace flotilla::simulation::store
