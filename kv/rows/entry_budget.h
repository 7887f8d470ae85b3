// Bounds the read and write amplification of one log entry. A command of thirty bytes can read,
// rewrite or return a value of a megabyte, and an entry holds tens of thousands of commands.
// Without a bound, one committed entry could exhaust the memory of every replica, and again at each
// restart.
//
// Commands beyond the budget are refused with ResultCode::kEntryFull. The budget is therefore part
// of the log's meaning, and counts only what is the same on all replicas.
#ifndef FLOTILLA_KV_ROWS_ENTRY_BUDGET_H_
#define FLOTILLA_KV_ROWS_ENTRY_BUDGET_H_

#include <cstddef>
#include <cstdint>

#include "base/limit.h"
#include "kv/result.h"

namespace flotilla::kv {

class EntryBudget {
 public:
  // A command starts only while less than this is spent, so the last one may exceed it.
  FLOTILLA_LIMIT(uint64_t, kMaxBytes, 32 << 20, 1024);
  // Limits the total size of the values that one Batch or Txn appends to or gives a new TTL.
  static constexpr uint64_t kMaxRewrittenBytes = 32 << 20;

  void Begin() { spent_ = 0; }
  void Spend(uint64_t bytes) { spent_ += bytes; }
  void SpendOnResults(size_t count) { spent_ += kBytesPerResult * count; }
  void SpendOnReplay(const CommandResult& answer) {
    Spend(answer.value.has_value() ? answer.value->size() : 0);
    SpendOnResults(answer.nested.size());
    // Only a Redis reply is longer than the flat charge for a result.
    for (const CommandResult& one : answer.nested) {
      if (one.value.has_value() && one.value->size() > kBytesPerResult) Spend(one.value->size());
      for (const Row& row : one.rows) Spend(row.key.size() + row.value.size());
    }
  }
  // A page of a delete-range walks over the rows that earlier ones of the same entry deleted.
  void SpendOnDeletePage(uint64_t bytes_read) { spent_ += kBytesPerDeletePage + bytes_read; }
  // A walk over the fields of a hash looks at every row that waits to be written.
  void SpendOnWalk() { spent_ += kBytesPerWalk; }

  bool IsSpent() const { return spent_ >= kMaxBytes; }
  uint64_t spent() const { return spent_; }

 private:
  static constexpr uint64_t kBytesPerResult = 256;  // its approximate size in memory
  static constexpr uint64_t kBytesPerDeletePage = 1 << 20;
  static constexpr uint64_t kBytesPerWalk = 32 << 10;

  uint64_t spent_ = 0;
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_ROWS_ENTRY_BUDGET_H_
