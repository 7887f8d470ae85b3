// What one command works on.
#ifndef FLOTILLA_KV_ROWS_COMMAND_SCOPE_H_
#define FLOTILLA_KV_ROWS_COMMAND_SCOPE_H_

#include <cstdint>

#include "kv/commands/limits.h"
#include "kv/expiry.h"
#include "kv/rows/entry_budget.h"
#include "kv/rows/pending_rows.h"
#include "storage/engine.h"

namespace flotilla::kv {

struct CommandScope {
  uint32_t keyspace;
  const Limits& limits;
  const storage::StateReader& engine;  // the state below `rows`
  PendingRows& rows;
  uint64_t& revision;  // the newest version given out so far
  ExpiryState& expiry;
  EntryBudget& budget;
  uint64_t unix_ms;  // the wall clock of the entry's leader

  Expiry ExpiryAfter(uint64_t ttl_ms) const {
    return ttl_ms == 0
               ? Expiry()
               : Expiry{.deadline_ms = expiry.clock_ms + ttl_ms, .unix_ms = unix_ms + ttl_ms};
  }
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_ROWS_COMMAND_SCOPE_H_
