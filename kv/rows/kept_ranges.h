// The ranges whose changes a shard records (kv/history.h). They live in rows. This index lets a put
// decide without a read whether its key is watched. The state machine owns it.
//
// All ranges share one history, which the busiest of them fill. So when a change is trimmed for
// lack of space, each range that contains it *saves* a copy among its own last changes
// (kept_ranges_saved.cc).
#ifndef FLOTILLA_KV_ROWS_KEPT_RANGES_H_
#define FLOTILLA_KV_ROWS_KEPT_RANGES_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/fair_share.h"
#include "base/limit.h"
#include "kv/commands/history_operations.h"
#include "kv/rows/command_scope.h"
#include "kv/rows/history_rows.h"
#include "kv/txn_state.h"
#include "storage/engine.h"

namespace flotilla::kv {

class KeptRanges {
 public:
  // Beyond a user's share of these limits, the shard keeps one of the WiderRanges instead. All
  // numbers here are part of the log's meaning.
  FLOTILLA_LIMIT(size_t, kMaxRanges, 10'000, 1);
  // The memory for ranges. A prefix is kept in every shard, so each gets the part of its slots.
  FLOTILLA_LIMIT(uint64_t, kMaxBytesOfAllShards, 32 << 20, 16 << 10);
  FLOTILLA_LIMIT(uint64_t, kMaxSavedPerRange, 1024, 1);

  absl::Status Load(const storage::StateReader& state);

  bool empty() const { return ranges_.empty(); }
  bool Covers(std::string_view key) const;

  // These also write the rows, so `scope` must not be a nested one. A new range takes a revision.
  void Keep(const CommandScope& scope, RangeRowId id);
  // Drops a page of the ranges that were not renewed in time. Returns whether all of them have
  // gone.
  bool Lapse(const CommandScope& scope, const TrimHistory& trim);
  void DropAll(const CommandScope& scope);

  // Call this with the changes that a trim has deleted.
  void Save(const CommandScope& scope, const TrimHistory& trim, std::vector<ChangeRow> trimmed);
  // Deletes a page of the saved changes that are too old or too many, and returns whether all of
  // those have gone. An error means a damaged engine.
  absl::StatusOr<bool> TrimSaved(const CommandScope& scope, const TrimHistory& trim);
  // Gives the saved copies of the part's recorded changes the outcome of their transaction.
  absl::Status SetOutcomeOfSaved(const CommandScope& scope, const TxnPart& part,
                                 Change::Outcome outcome) const;

 private:
  using Range = std::map<RangeRowId, RangeRow>::value_type;

  // Returns the range to keep in place of `id`, or nullopt if there is room for `id` itself.
  std::optional<RangeRowId> Widen(const CommandScope& scope, const RangeRowId& id) const;
  void Charge(const Range& range);
  void Refund(const Range& range);
  uint64_t MaxSavedBytes(const RangeRow& range, const TrimHistory& trim) const;
  // Saves the newest of the range's trimmed changes, and takes their cost from `work`.
  void SaveIn(const CommandScope& scope, const TrimHistory& trim, RangeRow& range,
              std::span<const ChangeRow> trimmed, Usage& work);
  void DropSaved(const CommandScope& scope, RangeRow& range);
  void AddToUnion(RangeRowId id);

  std::map<RangeRowId, RangeRow> ranges_;
  // The union of ranges_, as disjoint ranges that map their start to their end.
  std::map<std::string, std::string, std::less<>> union_;
  UsageByUser exact_;  // the ranges that are not widened
  UsageByUser widened_;
  UsageByUser saved_;  // only the bytes
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_ROWS_KEPT_RANGES_H_
