#include "kv/apply/sweep.h"

#include <cstdint>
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

// One sweep ends after this many bytes, so that it cannot hold up the shard for long. The number is
// part of the log's meaning.
FLOTILLA_LIMIT(uint64_t, kMaxBytesPerSweep, 1 << 20, 64);

}  // namespace

absl::StatusOr<CommandResult> Sweep(const SweepShard& sweep, const CommandScope& scope,
                                    AppliedState& applied) {
  CommandResult result;
  // After a split in this entry, the child still needs the rows that a sweep would delete.
  if (!applied.sweep_from.has_value() || applied.StandsAtSplit()) return result;
  std::vector<std::string> unowned;
  std::vector<LeaseId> unowned_leases;
  std::optional<std::string> next;
  uint64_t bytes_read = 0;
  uint32_t rows_read = 0;
  const auto visit = [&](std::string_view row_key, std::string_view value) {
    if (rows_read == sweep.rows || bytes_read >= kMaxBytesPerSweep) {
      next = std::string(row_key);
      return false;
    }
    ++rows_read;
    const uint64_t bytes = row_key.size() + value.size();
    bytes_read += bytes;
    if (IsLeaseRowKey(row_key)) {
      const LeaseId id = DecodeLeaseRowKey(row_key);
      if (!applied.descriptor.slot_range.Contains(id.slot)) unowned_leases.push_back(id);
    } else if (applied.descriptor.slot_range.Contains(sharding::SlotOf(UserKey(row_key)))) {
      if (applied.owned_bytes_max) *applied.owned_bytes_max += bytes + BytesOfFields(value);
    } else {
      unowned.emplace_back(row_key);
    }
    return true;
  };
  FLOTILLA_RETURN_IF_ERROR(scope.rows.Walk(*scope.engine.NewUncachedIterator(), *applied.sweep_from,
                                           LeaseRowsEnd(), visit));
  scope.budget.SpendOnDeletePage(bytes_read);
  result.deleted = unowned.size();
  KeyRows keys(scope);
  for (std::string& row_key : unowned) FLOTILLA_RETURN_IF_ERROR(keys.Discard(std::move(row_key)));
  // The rows of leases follow the data rows, so the keys of these leases are gone.
  for (const LeaseId& id : unowned_leases) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<Lease> lease, FindLease(scope.rows, id));
    if (lease) FLOTILLA_RETURN_IF_ERROR(EndLease(scope, *lease, Change::Type::kDelete).status());
  }
  applied.sweep_from = std::move(next);
  scope.rows.Put(ShardRowKey(), EncodeShardRow(applied));
  return result;
}

}  // namespace flotilla::kv
