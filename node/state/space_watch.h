// Says when one replica's state is due for a pass of the SpaceReclaimer, and how much garbage it
// may keep. A state is measured at intervals while it changes, whatever its load, and is left alone
// once it is within the limit and unchanged.
#ifndef FLOTILLA_NODE_STATE_SPACE_WATCH_H_
#define FLOTILLA_NODE_STATE_SPACE_WATCH_H_

#include <cstdint>
#include <optional>

#include "base/clock.h"
#include "base/limit.h"
#include "node/api/options.h"
#include "node/state/space_reclaimer.h"

namespace flotilla::node {

class SpaceWatch {
 public:
  // A state may keep as much garbage as is written to it in this many intervals. The engine's own
  // compactions remove that much under a steady load, and a rewrite would only slow the load down.
  FLOTILLA_LIMIT(int, kIntervalsOfWrites, 4, 1);

  // The options outlive this.
  SpaceWatch(const NodeOptions& options, MonoTime now)
      : options_(options), counted_from_(now), next_pass_(now + options.reclaim_interval) {}

  void OnWritten(uint64_t bytes) { written_bytes_ += bytes; }
  // The tables have changed without a write: by a flush or a snapshot.
  void OnTablesChanged() { is_pass_owed_ = true; }
  // The next pass takes place when it is due, however small or quiet the state is.
  void RequirePass() {
    is_pass_owed_ = true;
    passes_spared_ = kMostSpared;
  }
  // Makes a pass due, unless one is under way.
  void RequirePassAt(MonoTime now) {
    if (next_pass_.has_value()) next_pass_ = now;
    RequirePass();
  }

  // Returns the limit if a pass is due. EndPass must follow before the next is. `oldest_view`
  // identifies the oldest view of a snapshot read, if one is open.
  std::optional<GarbageLimit> BeginPass(MonoTime now, uint64_t state_bytes, bool disk_low,
                                        std::optional<uint64_t> oldest_view = std::nullopt);
  void EndPass(MonoTime now, const ReclaimResult& result);

 private:
  FLOTILLA_LIMIT(int, kMostSpared, 11, 1);

  const NodeOptions& options_;
  uint64_t written_bytes_ = 0;  // since `counted_from_`
  MonoTime counted_from_;
  // Nothing is known about a state that was just opened.
  bool is_pass_owed_ = true;
  bool was_urgent_ = false;
  std::optional<MonoTime> next_pass_;  // nullopt during a pass
  // The oldest view when the last pass began, and whether a pass has rewritten the state under it.
  // Another rewrite could free nothing, because the view holds all that was replaced since.
  std::optional<uint64_t> oldest_view_;
  bool is_rewritten_under_view_ = false;
  // Both count in a row.
  int passes_spared_ = 0;
  int passes_in_vain_ = 0;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_STATE_SPACE_WATCH_H_
