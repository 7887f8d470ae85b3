#include "node/state/reap_pace.h"

#include <algorithm>
#include <chrono>

namespace flotilla::node {

namespace {

constexpr Duration kBetweenReaps = std::chrono::milliseconds(10);
constexpr uint64_t kFewestReapRows = 64;
constexpr uint64_t kMostBacklogRows = 4096;
// An entry holds about 100,000 of the smallest fields.
constexpr uint64_t kMostReapRows = 256 << 10;
// A page that finishes about a thousand hashes spends the whole budget of its entry, and delays
// the commands of clients.
constexpr uint64_t kManyHashes = 256;

}  // namespace

kv::Reap ReapPace::BeginPage(MonoTime now, const kv::AppliedState& applied,
                             uint64_t fields_written) {
  const kv::ExpiryState& expiry = applied.expiry;
  const bool keys_left = expiry.HasDeadlines() && expiry.first_deadline_ms < expiry_.clock_ms;
  const bool fields_left = expiry.dropped_begin < expiry_.dropped_end;
  // After a long pause, such as under another leader, the counts say nothing about the load.
  const bool follows = backlog_rows_ > 0 && now < earliest_ + 2 * kv::kLongestTick;
  uint64_t written = 0;
  if (follows) {
    written = applied.revision - std::min(applied.revision, revision_);
    // Twice as many, so that a backlog shrinks under a steady load.
    written += 2 * (fields_written - fields_written_);
  }
  if (!follows || !(keys_left || fields_left)) {
    backlog_rows_ = kFewestReapRows;
  } else if (expiry.dropped_begin - expiry_.dropped_begin < kManyHashes) {
    backlog_rows_ = std::min(2 * backlog_rows_, kMostBacklogRows);
  } else {
    backlog_rows_ = std::max(backlog_rows_ / 2, kFewestReapRows);
  }
  earliest_ = now + kBetweenReaps;
  revision_ = applied.revision;
  fields_written_ = fields_written;
  expiry_ = expiry;
  return {.rows = static_cast<uint32_t>(std::min(backlog_rows_ + written, kMostReapRows))};
}

}  // namespace flotilla::node
