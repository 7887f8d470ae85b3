// Makes a consistent state of rows that have unknown ranges. The rows of a shard refer to each
// other, so what has lost a part goes as a whole, and the indexes are derived again.
#ifndef FLOTILLA_NODE_RECOVERY_REMAINING_ROWS_H_
#define FLOTILLA_NODE_RECOVERY_REMAINING_ROWS_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "kv/applied_state.h"
#include "kv/rows/rows.h"
#include "node/recovery/assembled_rows.h"
#include "node/recovery/shard_loss.h"

namespace flotilla::node {

class RemainingRows {
 public:
  using Put = absl::FunctionRef<absl::Status(std::string_view key, std::string_view value)>;

  // Reads all data rows. `applied` has no transactions. Unless `has_counters`, the applied row is
  // lost, and `applied.log_time` is the time at which the shard's clock starts again.
  static absl::StatusOr<RemainingRows> Find(const AssembledRows& rows, kv::AppliedState applied,
                                            bool has_counters);

  // Sets all of the loss that does not depend on later entries.
  const ShardLoss& loss() const { return loss_; }
  // The data rows that the open transactions are to write, even if those are dropped.
  const storage::KeyRanges& locked_rows() const { return locked_rows_; }

  // Passes every row of the new state, in no particular order.
  absl::Status CopyTo(Put put) const;

 private:
  RemainingRows(const AssembledRows& rows, kv::AppliedState applied, bool has_counters)
      : rows_(&rows), applied_(std::move(applied)), has_counters_(has_counters) {}

  bool Lacks(const storage::KeyRanges& ranges) const { return Overlap(ranges, rows_->unknown()); }
  void DropIncompleteKinds();
  absl::Status ExamineKeys();
  absl::Status ExamineKey(std::string_view row_key, kv::DataRow row);
  absl::Status ExamineTxns();
  absl::Status NameMissingKeys();
  void RestartTtl(kv::DataRow& row) const;
  absl::Status CopyKey(std::string_view row_key, std::string_view value, Put put) const;

  const AssembledRows* rows_;
  kv::AppliedState applied_;
  bool has_counters_;
  storage::KeyRanges dropped_;         // rows that are known, but are left out
  std::vector<uint64_t> collections_;  // the ids of those that stay, ascending
  storage::KeyRanges missing_;         // data rows
  storage::KeyRanges locked_rows_;
  ShardLoss loss_;
};

// The data rows that these transactions are to write.
storage::KeyRanges LockedRows(const kv::TxnState& txns);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_RECOVERY_REMAINING_ROWS_H_
