// The state that one command works on.
#ifndef FLOTILLA_KV_ROWS_COMMAND_SCOPE_H_
#define FLOTILLA_KV_ROWS_COMMAND_SCOPE_H_

#include <algorithm>
#include <cstdint>
#include <limits>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "kv/commands/limits.h"
#include "kv/expiry.h"
#include "kv/history.h"
#include "kv/rows/entry_budget.h"
#include "kv/rows/pending_rows.h"
#include "sharding/slot.h"
#include "storage/engine.h"

namespace flotilla::kv {

class KeptRanges;
class LockTable;

// Where a command records its changes to watched keys.
struct Recording {
  HistoryState* history = nullptr;     // null only if `ranges` is
  const KeptRanges* ranges = nullptr;  // null: no key is watched
  uint64_t time_ms = 0;                // the session time of the entry
  uint64_t command = 0;                // as in Change
};

struct CommandScope {
  uint32_t keyspace;
  const Limits& limits;
  sharding::SlotRange slot_range;      // the slots that the shard owns
  const storage::StateReader& engine;  // the state below `rows`
  PendingRows& rows;
  uint64_t& revision;  // the newest version given out so far
  ExpiryState& expiry;
  EntryBudget& budget;
  uint64_t unix_ms;              // the wall clock of the entry's leader
  uint32_t cluster_version = 1;  // under which the entry was written
  Recording recording{};
  const LockTable* locks = nullptr;  // null: nothing is locked
  std::string_view user{};           // Command::user

  // Watches see what is changed through the returned scope as a command of its own.
  CommandScope AsNewCommand() const {
    CommandScope scope = *this;
    scope.recording.command = revision;
    return scope;
  }

  CommandScope InKeyspace(uint32_t other) const {
    CommandScope scope = *this;
    scope.keyspace = other;
    return scope;
  }

  Expiry ExpiryAfter(uint64_t ttl_ms) const {
    if (ttl_ms == 0) return {};
    // Redis commands and clients hold the time in a signed number.
    const uint64_t left_ms = std::min(ttl_ms, std::numeric_limits<int64_t>::max() - unix_ms);
    return {.deadline_ms = expiry.clock_ms + left_ms, .unix_ms = unix_ms + left_ms};
  }
};

// Holds changes back until Commit, so that a command can fail halfway and leave nothing behind.
// What it spends of the budget stays spent. The outer scope must not change meanwhile.
class NestedScope {
 public:
  explicit NestedScope(const CommandScope& outer)
      : outer_(outer),
        rows_(outer.rows, batch_),
        revision_(outer.revision),
        expiry_(outer.expiry),
        scope_{
            outer.keyspace,  outer.limits, outer.slot_range, outer.engine,  rows_,
            revision_,       expiry_,      outer.budget,     outer.unix_ms, outer.cluster_version,
            outer.recording, outer.locks,  outer.user} {
    if (outer.recording.history == nullptr) return;
    history_ = *outer.recording.history;
    scope_.recording.history = &history_;
  }

  const CommandScope& scope() const { return scope_; }
  // Of several changes to one row, the last one counts.
  const storage::WriteBatch& changes() const { return batch_; }
  // Call it at most once, as the last use.
  void Commit() {
    FLOTILLA_CHECK_EQ(outer_.revision, outer_revision_);
    outer_.revision = revision_;
    outer_.expiry = expiry_;
    if (outer_.recording.history != nullptr) *outer_.recording.history = history_;
    outer_.rows.Append(std::move(batch_));
  }

 private:
  const CommandScope& outer_;
  const uint64_t outer_revision_ = outer_.revision;
  storage::WriteBatch batch_;
  PendingRows rows_;
  uint64_t revision_;
  ExpiryState expiry_;
  HistoryState history_;
  CommandScope scope_;
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_ROWS_COMMAND_SCOPE_H_
