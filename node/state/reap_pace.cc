#include "node/state/reap_pace.h"

#include <algorithm>

#include "base/limit.h"

namespace flotilla::node {

namespace {

FLOTILLA_LIMIT(Duration, kBetweenReaps, 10ms, 2ms);
FLOTILLA_LIMIT(Duration, kBetweenStuckReaps, 100ms, 20ms);
FLOTILLA_LIMIT(uint64_t, kFewestReapRows, 64, 2);
FLOTILLA_LIMIT(uint64_t, kMostBacklogRows, 4096, 64);
// An entry holds about 100,000 of the smallest fields.
FLOTILLA_LIMIT(uint64_t, kMostReapRows, 256 << 10, 8);
// A page that finishes about a thousand hashes spends the whole budget of its entry, and delays
// the commands of clients.
FLOTILLA_LIMIT(uint64_t, kManyHashes, 256, 1);

FLOTILLA_LIMIT(Duration, kBetweenSearches, 1s, 100ms);
FLOTILLA_LIMIT(uint64_t, kFewestChecks, 128, 8);
FLOTILLA_LIMIT(uint64_t, kMostChecks, 4096, 8);
constexpr uint64_t kWritesPerCheck = 32;
// A search hurries while it needs no more checks than this to find a leftover.
constexpr uint64_t kChecksPerLeftover = 4;

}  // namespace

std::optional<MonoTime> ReapPace::NextSearchAt(const kv::ExpiryState& expiry) const {
  if (expiry.passes_left == 0) return std::nullopt;
  return std::max(search_at_, earliest_);
}

// A job queue empties a small collection with every job, and each page costs a round of consensus.
std::optional<MonoTime> ReapPace::NextRemovalAt(const kv::AppliedState& applied,
                                                uint64_t fields_written) const {
  FLOTILLA_LIMIT(Duration, kBetweenSmallReaps, 200ms, 20ms);
  FLOTILLA_LIMIT(uint64_t, kWritesWorthAPage, 128, 4);
  if (!applied.expiry.HasDroppedFields()) return std::nullopt;
  const bool has_backlog = applied.expiry.dropped_begin < expiry_.dropped_end;
  const bool is_busy =
      applied.revision + fields_written >= revision_ + fields_written_ + kWritesWorthAPage;
  return has_backlog || is_busy ? earliest_ : earliest_ + kBetweenSmallReaps;
}

uint32_t ReapPace::BeginSearch(MonoTime now, const kv::AppliedState& applied) {
  if (applied.expiry.passes_left == 0 || now < search_at_) return 0;
  const uint64_t written = applied.revision - std::min(applied.revision, searched_revision_);
  searched_revision_ = applied.revision;
  // Puts stay slow until the hashes of an earlier cluster version have their owner rows.
  if (applied.expiry.owning_keys > 0) return kMostChecks;
  search_at_ = now + kBetweenSearches;
  const uint64_t checks = kFewestChecks + written / kWritesPerCheck;
  return static_cast<uint32_t>(std::min(std::max<uint64_t>(checks, hurried_checks_), kMostChecks));
}

void ReapPace::EndPage(uint64_t leftovers) {
  if (checks_ == 0) return;
  const bool found_much = leftovers * kChecksPerLeftover >= checks_;
  hurried_checks_ = found_much ? 2 * checks_ : 0;
  if (found_much) search_at_ = earliest_;
}

kv::Reap ReapPace::BeginPage(MonoTime now, const kv::AppliedState& applied,
                             uint64_t fields_written) {
  const kv::ExpiryState& expiry = applied.expiry;
  const bool keys_left = expiry.HasDeadlines() && expiry.FirstDeadline() < expiry_.clock_ms;
  const bool fields_left = expiry.dropped_begin < expiry_.dropped_end;
  // After a long pause, such as under another leader, the counts say nothing about the load.
  const bool follows = backlog_rows_ > 0 && now < earliest_ + 2 * kv::kLongestTick;
  uint64_t written = 0;
  if (follows) {
    // The index row of a key can be due twice: once early, and once at the deadline.
    written = 2 * (applied.revision - std::min(applied.revision, revision_));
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
  // An expired key under a stuck lock keeps a page due, however little there is to reap.
  const bool is_stuck = keys_left && !fields_left && applied.txns.HasLocks() &&
                        expiry.FirstDeadline() == expiry_.FirstDeadline() &&
                        backlog_rows_ == kMostBacklogRows;
  earliest_ = now + (is_stuck ? kBetweenStuckReaps : kBetweenReaps);
  revision_ = applied.revision;
  fields_written_ = fields_written;
  expiry_ = expiry;
  checks_ = BeginSearch(now, applied);
  return {.rows = static_cast<uint32_t>(std::min(backlog_rows_ + written, kMostReapRows)),
          .checks = checks_};
}

}  // namespace flotilla::node
