#include "kv/rows/leftovers.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/rows/key_rows.h"
#include "kv/rows/leases.h"
#include "kv/rows/rows.h"

namespace flotilla::kv {

namespace {

// A page ends early if its values are larger than this on average. The number is part of the log's
// meaning, so all replicas must agree on it.
FLOTILLA_LIMIT(uint64_t, kBytesPerCheck, 8 << 10, 16);

// One page of a pass.
class LeftoverSearch {
 public:
  LeftoverSearch(const CommandScope& scope, uint32_t checks)
      : scope_(scope), keys_(scope), checks_left_(checks), bytes_left_(checks * kBytesPerCheck) {}

  absl::StatusOr<uint64_t> Run() {
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> from, rows_.Get(PassRowKey()));
    position_ = from.value_or("");
    FLOTILLA_RETURN_IF_ERROR(Advance());
    if (stopped_) {
      rows_.Put(PassRowKey(), position_);
      return removed_;
    }
    if (from.has_value()) rows_.Delete(PassRowKey());
    --expiry_.passes_left;
    if (expiry_.has_owner_rows) {
      FLOTILLA_ASSIGN_OR_RETURN(expiry_.has_owner_rows, HasRows(OwnerRowKey(0), OwnerRowsEnd()));
    }
    return removed_;
  }

 private:
  using Check = absl::Status (LeftoverSearch::*)(const std::string&, const std::string&);

  absl::Status Advance() {
    if (expiry_.owning_keys > 0) {
      FLOTILLA_ASSIGN_OR_RETURN(const bool has_fields, HasRows(FieldRowKey({}), DroppedRowKey(0)));
      if (has_fields) {
        FLOTILLA_RETURN_IF_ERROR(
            CheckRange(AllDataRowsBegin(), AllDataRowsEnd(), &LeftoverSearch::RecordOwner));
      }
      if (stopped_) return absl::OkStatus();
      expiry_.owning_keys = 0;
    }
    if (expiry_.first_deadline_ms != 0) {
      FLOTILLA_RETURN_IF_ERROR(CheckRange(DeadlineRowKey({.due_ms = expiry_.first_deadline_ms}),
                                          DeadlineRowsEnd(), &LeftoverSearch::CheckDeadline));
    }
    if (stopped_ || !expiry_.has_owner_rows) return absl::OkStatus();
    return CheckRange(OwnerRowKey(0), OwnerRowsEnd(), &LeftoverSearch::CheckOwner);
  }

  // Checks those rows of [begin, end) that the pass has not reached yet.
  absl::Status CheckRange(const std::string& begin, const std::string& end, Check check) {
    if (position_ >= end) return absl::OkStatus();
    std::vector<std::pair<std::string, std::string>> page;
    uint64_t page_bytes = 0;
    const auto visit = [&](std::string_view key, std::string_view value) {
      stopped_ = page.size() == checks_left_ || page_bytes >= bytes_left_;
      if (stopped_) {
        position_ = key;
      } else {
        page.emplace_back(key, value);
        page_bytes += value.size();
      }
      return !stopped_;
    };
    scope_.budget.SpendOnWalk();
    const std::string from = std::max(begin, position_);
    FLOTILLA_RETURN_IF_ERROR(rows_.Walk(scope_.engine, from, end, visit));
    for (const auto& [key, value] : page) {
      if (bytes_left_ == 0) {
        stopped_ = true;
        position_ = key;
        break;
      }
      --checks_left_;
      Spend(value.size());
      FLOTILLA_RETURN_IF_ERROR((this->*check)(key, value));
    }
    return absl::OkStatus();
  }

  absl::Status RecordOwner(const std::string& row_key, const std::string& bytes) {
    FLOTILLA_ASSIGN_OR_RETURN(const DataRow row, DecodeDataRow(bytes));
    FLOTILLA_ASSIGN_OR_RETURN(const uint64_t hash, HashIdOf(row));
    if (row.is_collection()) keys_.RecordOwner(hash, row_key);
    return absl::OkStatus();
  }

  absl::Status CheckDeadline(const std::string& index_key, const std::string& value) {
    const DeadlineRowId id = DecodeDeadlineRowKey(index_key);
    if (IsLeaseRowKey(id.data_row_key)) return absl::OkStatus();
    FLOTILLA_ASSIGN_OR_RETURN(const uint64_t deadline, DecodeDeadlineRow(id, value));
    FLOTILLA_ASSIGN_OR_RETURN(const DataRow row, ReadDataRow(std::string(id.data_row_key)));
    if (row.expiry.deadline_ms == deadline) return absl::OkStatus();
    rows_.Delete(index_key);
    ++removed_;
    return absl::OkStatus();
  }

  absl::Status CheckOwner(const std::string& owner_key, const std::string& row_key) {
    const uint64_t hash = DecodeOwnerRowKey(owner_key);
    FLOTILLA_ASSIGN_OR_RETURN(const DataRow row, ReadDataRow(row_key));
    FLOTILLA_ASSIGN_OR_RETURN(const uint64_t present_hash, HashIdOf(row));
    if (row.is_collection() && present_hash == hash) return absl::OkStatus();
    keys_.DropHash(hash);
    ++removed_;
    return absl::OkStatus();
  }

  // An absent key reads as a row without deadline or hash. The value is valid until the next call.
  absl::StatusOr<DataRow> ReadDataRow(const std::string& row_key) {
    FLOTILLA_ASSIGN_OR_RETURN(read_, rows_.Get(row_key));
    if (!read_.has_value()) return DataRow();
    Spend(read_->size());
    return DecodeDataRow(*read_);
  }

  absl::StatusOr<bool> HasRows(const std::string& begin, const std::string& end) {
    scope_.budget.SpendOnWalk();
    return rows_.HasAny(scope_.engine, begin, end);
  }

  void Spend(uint64_t bytes) {
    scope_.budget.Spend(bytes);
    bytes_left_ -= std::min(bytes_left_, bytes);
  }

  const CommandScope& scope_;
  PendingRows& rows_ = scope_.rows;
  ExpiryState& expiry_ = scope_.expiry;
  KeyRows keys_;
  uint32_t checks_left_;
  uint64_t bytes_left_;
  std::string position_;  // the pass has checked the rows before this key
  bool stopped_ = false;  // the page is full, and rows are left
  uint64_t removed_ = 0;
  std::optional<std::string> read_;
};

}  // namespace

absl::StatusOr<uint64_t> RemoveLeftovers(const CommandScope& scope, uint32_t checks) {
  if (checks == 0 || scope.expiry.passes_left == 0) return 0;
  return LeftoverSearch(scope, checks).Run();
}

}  // namespace flotilla::kv
