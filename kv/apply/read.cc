#include "kv/read.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/check.h"
#include "base/status_macros.h"
#include "kv/apply/redis_calls.h"
#include "kv/lock_table.h"
#include "kv/rows/change_log.h"
#include "kv/rows/key_rows.h"
#include "kv/rows/leases.h"
#include "kv/rows/rows.h"
#include "kv/shared_scan.h"
#include "kv/typed_results.h"

namespace flotilla::kv {

namespace {

// Fills in the result of one read. It has an overload for every kind, or this file does not
// compile. Each checks that the state owns what it reads.
class Reader {
 public:
  Reader(const storage::StateReader& state, const AppliedState& as_of, uint32_t keyspace,
         const LockTable* locks, ReadResult& result)
      : state_(state), as_of_(as_of), keyspace_(keyspace), locks_(locks), result_(result) {}

  absl::Status operator()(const Get& get) {
    if (!Owns(get.key)) return WrongShard();
    FLOTILLA_ASSIGN_OR_RETURN(std::optional<Row> row, Find(get.key));
    if (row.has_value()) result_.rows.push_back(std::move(row));
    return absl::OkStatus();
  }

  absl::Status operator()(const BatchGet& get) {
    for (const std::string& key : get.keys) {
      if (!Owns(key)) return WrongShard();
      FLOTILLA_ASSIGN_OR_RETURN(std::optional<Row> row, Find(key));
      if (row.has_value()) bytes_ += key.size() + row->value.size();
      if (bytes_ > as_of_.limits.max_command_bytes) return TooLarge();
      result_.rows.push_back(std::move(row));
    }
    return absl::OkStatus();
  }

  absl::Status operator()(const ScanPage& page) {
    if (locks_ == nullptr) return Scan(page);
    const std::optional<LockTable::Boundary> lock = locks_->FindBoundary(keyspace_, page);
    if (!lock.has_value()) return Scan(page);
    // The page ends before the locked key, which may exist only as an intent.
    ScanPage shorter = page;
    (page.reverse ? shorter.from : shorter.to) = lock->key;
    if (lock->is_at_start) shorter.from = shorter.to = lock->locked_key + '\0';
    FLOTILLA_RETURN_IF_ERROR(Scan(shorter));
    if (result_.wrong_shard) return absl::OkStatus();
    if (lock->is_at_start) {
      Locked(lock->holder, lock->locked_key);
    } else if (!result_.resume_key.has_value()) {
      result_.resume_key = lock->key;
    }
    return absl::OkStatus();
  }

  absl::Status operator()(const redis::ReadCall& read) {
    if (!Owns(*read.FirstKey())) return WrongShard();
    FLOTILLA_ASSIGN_OR_RETURN(std::vector<std::string> replies,
                              ReadRedisCall(read.call, keyspace_, state_, as_of_));
    for (std::string& reply : replies) result_.rows.emplace_back(Row{.value = std::move(reply)});
    return absl::OkStatus();
  }

  absl::Status operator()(const redis::CopyKeys& read) {
    if (!Owns(read.keys.front().key)) return WrongShard();
    FLOTILLA_ASSIGN_OR_RETURN(std::vector<std::string> copies,
                              ReadCopies(read, keyspace_, state_, as_of_));
    for (std::string& copy : copies) result_.rows.emplace_back(Row{.value = std::move(copy)});
    return absl::OkStatus();
  }

  absl::Status operator()(const GetLease& get) {
    if (!as_of_.descriptor.slot_range.Contains(get.lease.slot)) return WrongShard();
    const EngineRows rows(state_);
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<Lease> lease, FindLease(rows, get.lease));
    if (!lease.has_value()) return absl::OkStatus();
    if (locks_ != nullptr) {
      // A transaction may keep a key alive whose own TTL has run out.
      FLOTILLA_ASSIGN_OR_RETURN(keys_of_lease_, AttachedKeys(rows, get.lease, /*clock_ms=*/0));
    }
    FLOTILLA_ASSIGN_OR_RETURN(std::vector<std::string> keys,
                              AttachedKeys(rows, get.lease, clock_ms_));
    for (std::string& key : keys) result_.rows.emplace_back(Row{.key = std::move(key)});
    const uint64_t left_ms = lease->expiry.MillisLeft(clock_ms_, get.unix_ms, kLongestTick.count());
    GetLeaseResult{.ttl_ms = lease->ttl_ms, .remaining_ms = left_ms}.AddTo(result_);
    return absl::OkStatus();
  }

  absl::Status operator()(const ListLeases& list) {
    if (!as_of_.descriptor.slot_range.Contains(list.slots.first)) return WrongShard();
    result_.slot_range = as_of_.descriptor.slot_range;
    return ReadLeasePage(state_, as_of_, list, result_);
  }

  absl::Status operator()(const ListLockQueues&) {
    return absl::InvalidArgumentError("only a leader knows who waits for a lock");
  }

  absl::Status operator()(const AwaitWrites&) {
    return absl::InvalidArgumentError("only a leader remembers the recent writes");
  }

  absl::Status operator()(const ReadChanges& read) {
    if (!as_of_.descriptor.slot_range.Contains(read.slots.first)) return WrongShard();
    result_.slot_range = as_of_.descriptor.slot_range;
    FLOTILLA_ASSIGN_OR_RETURN(ChangePage page, ReadChangePage(state_, as_of_, read));
    if (!page.has_more) result_.rows = KeysOfOpenTxns(as_of_, read);
    result_.change_pages.push_back(std::move(page));
    return absl::OkStatus();
  }

  absl::Status operator()(const GetTxn& get) {
    if (!as_of_.descriptor.slot_range.Contains(get.id.home)) return WrongShard();
    result_.slot_range = as_of_.descriptor.slot_range;
    GetTxnResult{.has_record = as_of_.txns.FindRecord(get.id) != nullptr}.AddTo(result_);
    return absl::OkStatus();
  }

  absl::Status operator()(const OpenSnapshot&) {
    return absl::InvalidArgumentError("only a leader opens a snapshot, and it reads no rows");
  }

  // The replica passes the pinned view as the state.
  absl::Status operator()(const ScanView& scan) {
    if (!scan.call.has_value()) return Scan(scan.page);
    if (!as_of_.descriptor.slot_range.Contains(scan.AddressedSlot())) return WrongShard();
    // A retry would reach the same view.
    if (!Owns(*scan.call->FirstKey())) {
      return absl::InvalidArgumentError("the snapshot token is malformed");
    }
    return (*this)(*scan.call);
  }

  // The pages share one iterator.
  absl::Status ReadPages(const std::vector<std::shared_ptr<SharedScan>>& pages) {
    FLOTILLA_LIMIT(uint64_t, kMaxBytesOfPages, 2 << 20, 1);
    result_.parts.reserve(pages.size());
    for (uint64_t bytes = 0; const std::shared_ptr<SharedScan>& scan : pages) {
      const ScanPage& page = scan->page();
      shared_end_ = scan->end();
      earlier_rows_ = result_.rows.size();
      bytes_ = visited_ = 0;
      FLOTILLA_RETURN_IF_ERROR((*this)(page));
      if (result_.resume_key.has_value() && Full(page)) scan->OnFullPart(*result_.resume_key);
      result_.parts.push_back({result_.rows.size() - earlier_rows_,
                               std::exchange(result_.resume_key, std::nullopt),
                               std::exchange(result_.locked_by, kNoLockHolder) != kNoLockHolder});
      bytes += bytes_;
      if (bytes >= kMaxBytesOfPages) break;
    }
    return absl::OkStatus();
  }

  // Looks for a lock on the keys that the read names. Those of a lease are known only afterwards.
  void CheckLocks(const ReadRequest& read) {
    if (locks_ == nullptr || result_.wrong_shard) return;
    std::optional<std::string> locked;
    LockHolder holder = kNoLockHolder;
    const auto check = [&](const KeyUse& use) {
      if (locked.has_value() || use.range_end != nullptr) return;
      holder = locks_->Find(keyspace_, {Access::kRead, use.key});
      if (holder != kNoLockHolder) locked = use.key;
    };
    ListKeys(read, check);
    for (const std::string& key : keys_of_lease_) check({Access::kRead, key});
    if (locked.has_value()) Locked(holder, *locked);
  }

 private:
  absl::Status Scan(const ScanPage& page) {
    if (page.shard_version != 0 && page.shard_version != as_of_.descriptor.version) {
      return WrongShard();
    }
    const sharding::SlotRange& slot_range = as_of_.descriptor.slot_range;
    if (page.slots.has_value() && !slot_range.Contains(page.slots->first)) return WrongShard();
    result_.slot_range = slot_range;
    if (iterator_ == nullptr) iterator_ = state_.NewIterator();
    return page.reverse ? ScanDown(page, *iterator_) : ScanUp(page, *iterator_);
  }

  void Locked(LockHolder holder, const std::string& key) {
    result_.rows.resize(earlier_rows_);
    result_.locked_by = holder;
    result_.resume_key = key;
  }

  bool Owns(std::string_view key) const {
    const sharding::SlotRange& slot_range = as_of_.descriptor.slot_range;
    return slot_range.HasAllSlots() || slot_range.Contains(sharding::SlotOf(key));
  }

  static bool IsWanted(const ScanPage& page, std::string_view key) {
    return !page.slots.has_value() || page.slots->Contains(sharding::SlotOf(key));
  }

  absl::Status TooLarge() const {
    return absl::InvalidArgumentError(
        "the rows of a batch of gets are too large: more than the limit of " +
        std::to_string(as_of_.limits.max_command_bytes) + " bytes after " +
        std::to_string(result_.rows.size()) + " rows; ask for fewer keys at a time");
  }

  absl::Status WrongShard() {
    result_.rows.clear();
    result_.wrong_shard = true;
    return absl::OkStatus();
  }

  absl::StatusOr<std::optional<Row>> Find(std::string_view key) const {
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> bytes,
                              state_.Get(DataRowKey(keyspace_, key)));
    if (!bytes.has_value()) return std::nullopt;
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<DataRow> row, DecodeLiveRow(*bytes, clock_ms_));
    if (!row.has_value()) return std::nullopt;
    return ToRow(key, *row);
  }

  absl::Status ScanUp(const ScanPage& page, storage::RowIterator& rows) {
    SetBounds(page);
    for (rows.SeekWithin(begin_, end_); rows.Valid() && rows.key() < end_; rows.Next()) {
      if (Full(page) || (shared_end_ != nullptr && UserKey(rows.key()) >= *shared_end_)) {
        result_.resume_key = std::string(UserKey(rows.key()));
        return absl::OkStatus();
      }
      FLOTILLA_RETURN_IF_ERROR(Take(page, rows));
    }
    return rows.status();
  }

  absl::Status ScanDown(const ScanPage& page, storage::RowIterator& rows) {
    SetBounds(page);
    std::string last_key;
    rows.SeekForPrev(end_);
    if (rows.Valid() && rows.key() == end_) rows.Prev();
    for (; rows.Valid() && rows.key() >= begin_; rows.Prev()) {
      if (shared_end_ != nullptr && UserKey(rows.key()) < *shared_end_) {
        result_.resume_key = *shared_end_;
        return absl::OkStatus();
      }
      if (Full(page)) {
        result_.resume_key = std::move(last_key);
        return absl::OkStatus();
      }
      FLOTILLA_RETURN_IF_ERROR(Take(page, rows));
      last_key.assign(UserKey(rows.key()));
    }
    return rows.status();
  }

  // Reuses the memory of the last page's bounds.
  void SetBounds(const ScanPage& page) {
    const std::string prefix = DataRowKey(keyspace_, "");
    begin_.assign(prefix).append(page.from);
    end_.assign(page.to.empty() ? DataRowsEnd(keyspace_) : prefix).append(page.to);
  }

  bool Full(const ScanPage& page) const {
    if (visited_ >= kMaxRowsVisited) return true;
    if (page.count_only) return false;
    const size_t rows = result_.rows.size() - earlier_rows_;
    return rows >= std::min<size_t>(page.max_rows, as_of_.limits.max_page_rows) ||
           (bytes_ >= std::min<uint64_t>(page.max_bytes, as_of_.limits.max_page_bytes) && rows > 0);
  }

  // Takes the row that the iterator stands on into the page, if the shard owns it.
  absl::Status Take(const ScanPage& page, const storage::RowIterator& rows) {
    ++visited_;
    const std::string_view key = UserKey(rows.key());
    if (!Owns(key) || !IsWanted(page, key)) return absl::OkStatus();
    FLOTILLA_ASSIGN_OR_RETURN(std::optional<DataRow> live, DecodeLiveRow(rows.value(), clock_ms_));
    if (!live.has_value()) return absl::OkStatus();
    DataRow& row = *live;
    if (page.count_only) {
      result_.count +=
          page.counts_bytes ? key.size() + row.value.size() + BytesOfFields(rows.value()) : 1;
      return absl::OkStatus();
    }
    if (page.keys_only) row.value = {};
    bytes_ += key.size() + row.value.size();
    result_.rows.push_back(ToRow(key, row));
    return absl::OkStatus();
  }

  const storage::StateReader& state_;
  const AppliedState& as_of_;
  const uint64_t clock_ms_ = as_of_.expiry.clock_ms;
  const uint32_t keyspace_;
  const LockTable* const locks_;  // null: there are none, or the read ignores them
  ReadResult& result_;
  std::unique_ptr<storage::RowIterator> iterator_;
  std::vector<std::string> keys_of_lease_;
  // These describe the current page. Its row keys are in [begin_, end_).
  std::string begin_;
  std::string end_;
  const std::string* shared_end_ = nullptr;
  size_t earlier_rows_ = 0;  // of other pages in the result
  uint64_t bytes_ = 0;       // in the answer
  uint32_t visited_ = 0;     // rows looked at
};

}  // namespace

size_t ReadResult::ByteSize() const {
  size_t bytes = 0;
  for (const std::optional<Row>& row : rows) {
    if (row.has_value()) bytes += row->key.size() + row->value.size();
  }
  for (const ChangePage& page : change_pages) bytes += page.ByteSize();
  return bytes;
}

absl::StatusOr<ReadResult> ExecuteRead(const storage::StateReader& state, const AppliedState& as_of,
                                       const ReadRequest& read) {
  FLOTILLA_RETURN_IF_ERROR(Validate(read, as_of.limits));
  ReadResult result;
  result.applied = as_of.index;
  result.revision = as_of.revision;
  result.shard_version = as_of.descriptor.version;
  const LockTable locks(as_of);
  const bool meets_locks =
      as_of.txns.HasLocks() && read.keyspace != kSystemKeyspace && !read.ignores_locks;
  Reader reader(state, as_of, read.keyspace, meets_locks ? &locks : nullptr, result);
  FLOTILLA_RETURN_IF_ERROR(read.pages.empty() ? std::visit(reader, read.operation)
                                              : reader.ReadPages(read.pages));
  reader.CheckLocks(read);
  // Rows that another shard owns by now may be stale.
  FLOTILLA_CHECK(!result.wrong_shard || result.rows.empty());
  return result;
}

}  // namespace flotilla::kv
