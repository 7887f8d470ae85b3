// The ranges whose changes a shard records (kv/history.h). They live in rows. This index lets a put
// decide without a read whether its key is watched. The state machine owns it.
#ifndef FLOTILLA_KV_ROWS_KEPT_RANGES_H_
#define FLOTILLA_KV_ROWS_KEPT_RANGES_H_

#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "kv/commands/history_operations.h"
#include "kv/rows/command_scope.h"
#include "kv/rows/history_rows.h"
#include "storage/engine.h"

namespace flotilla::kv {

class KeptRanges {
 public:
  // Beyond this many, the shard keeps all keys as one more range. The number is part of the log's
  // meaning.
  static constexpr size_t kMaxRanges = 10'000;

  absl::Status Load(const storage::StateReader& state);

  bool empty() const { return ranges_.empty(); }
  bool Covers(std::string_view key) const;

  // These also write the rows, so `scope` must not be a nested one. A new range takes a revision.
  void Keep(const CommandScope& scope, RangeRowId id);
  // Drops a page of the ranges that were not renewed in time. Returns whether all of them have
  // gone.
  bool Lapse(const CommandScope& scope, const TrimHistory& trim);
  void DropAll(const CommandScope& scope);

 private:
  void AddToUnion(RangeRowId id);

  std::map<RangeRowId, RangeRow> ranges_;
  // The union of ranges_, as disjoint ranges that map their start to their end.
  std::map<std::string, std::string, std::less<>> union_;
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_ROWS_KEPT_RANGES_H_
