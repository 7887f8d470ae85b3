// When keys expire (decision 25).
//
// A shard has a clock of its own: the sum of the time that its leaders have measured between its
// entries. Deadlines are read from that clock, so all replicas agree and wall clocks may jump.
#ifndef FLOTILLA_KV_EXPIRY_H_
#define FLOTILLA_KV_EXPIRY_H_

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>

#include "base/clock.h"
#include "base/ids.h"
#include "kv/cluster_version.h"

namespace flotilla::kv {

// While any key has a deadline, the leader logs an entry at least this often.
inline constexpr std::chrono::milliseconds kLongestTick{1000};

inline uint64_t UnixMillis(WallTime time) {
  return time < WallTime() ? 0 : time.time_since_epoch() / std::chrono::milliseconds(1);
}

// Bounds the true time, in milliseconds since 1970, unless most of the wall clocks of a shard's
// voters are wrong. A bound of 0 is unknown.
struct MajorityTime {
  uint64_t earliest_ms = 0;
  uint64_t latest_ms = 0;
};

// How far an entry moves the shard's clock.
struct Elapsed {
  // The leader's monotonic clock has shown this much since the entry before.
  uint64_t measured_ms = 0;
  // The leader has restarted meanwhile. Its own wall clock may add this much for the outage.
  uint64_t outage_ms_max = 0;
  // The time of the entry, from cluster version 3 on. With an earliest time, the entry counts all
  // that has passed since the latest time of the entry before.
  std::optional<MajorityTime> majority{};
  // With `majority`: the leader's cluster version, whose rules every replica applies the entry by.
  uint32_t cluster_version = kVersionWithMajorityTime;
};

struct Expiry {
  uint64_t deadline_ms = 0;  // of the shard's clock; 0: the key does not expire
  // The same moment by the wall clock of the leader that set it. It is only shown.
  uint64_t unix_ms = 0;

  bool is_set() const { return deadline_ms != 0; }
  bool HasPassed(uint64_t clock_ms) const { return is_set() && clock_ms > deadline_ms; }
  // The shard's clock may have stood for `stood_ms_max` since its last entry. The wall time
  // `now_ms` says how much has passed since then, within what is possible.
  uint64_t MillisLeft(uint64_t clock_ms, uint64_t now_ms, uint64_t stood_ms_max) const {
    const uint64_t most = deadline_ms - std::min(deadline_ms, clock_ms);
    const uint64_t by_wall = unix_ms - std::min(unix_ms, now_ms);
    return std::clamp(by_wall, most - std::min(most, stood_ms_max), most);
  }
};

// 0 stands for no deadline.
inline uint64_t EarlierDeadline(uint64_t a_ms, uint64_t b_ms) {
  return a_ms == 0 || b_ms == 0 ? std::max(a_ms, b_ms) : std::min(a_ms, b_ms);
}

// The last entry that has moved a shard's clock, from which an outage counts. It is empty without
// deadlines, and below cluster version 3.
struct LastTick {
  Term term;
  uint64_t latest_ms = 0;  // MajorityTime::latest_ms
  // The greatest stamp so far, unless both this entry's leader and the majority were behind it.
  uint64_t stamp_ms = 0;

  friend bool operator==(const LastTick&, const LastTick&) = default;
};

// A key is gone at its deadline, but a lease ends only when it is reaped. So leases have their own
// index, where no backlog of keys delays them. Below cluster version 4 they use that of the keys.
enum class DeadlineIndex : uint8_t { kKeys, kLeases };

// A shard's clock, and what it knows about the rows that it must reap.
struct ExpiryState {
  uint64_t clock_ms = 0;           // it runs only while there is a deadline
  uint64_t first_deadline_ms = 0;  // no row of the keys' index is due earlier; 0: there is none
  // Below cluster version 3, the number of keys with a deadline or with fields. From then on it
  // stays as it is until every hash has an owner row, and then it is 0. Puts read unless it is 0.
  uint64_t owning_keys = 0;
  // The hashes with numbers in [dropped_begin, dropped_end) have left their fields behind.
  uint64_t dropped_begin = 0;
  uint64_t dropped_end = 0;
  LastTick last_tick{};
  // Whether any hash may have an owner row.
  bool has_owner_rows = false;
  // The search for leftovers must reach its end this many more times (kv/rows/leftovers.h).
  uint8_t passes_left = 0;
  // Each lease has a row in a deadline index, and so keeps the clock running.
  uint64_t leases = 0;
  uint64_t first_lease_deadline_ms = 0;  // like first_deadline_ms, for the leases' index
  // The shard has stored a tree, or a key in the databases 1 to 15. The CLI of release 0.3.0 would
  // misread or omit those in a restore, so the applied row gets a version that it refuses.
  bool has_version4_keys = false;

  // A pass that is under way may already have passed the new leftover, so a whole one must follow.
  void ExpectLeftovers() { passes_left = 2; }
  uint64_t& FirstDeadlineIn(DeadlineIndex index) {
    return index == DeadlineIndex::kKeys ? first_deadline_ms : first_lease_deadline_ms;
  }
  // Call this for each new row of a deadline index.
  void NoteDue(uint64_t due_ms, DeadlineIndex index = DeadlineIndex::kKeys) {
    FirstDeadlineIn(index) = EarlierDeadline(FirstDeadlineIn(index), due_ms);
  }
  uint64_t FirstDeadline() const {
    return EarlierDeadline(first_deadline_ms, first_lease_deadline_ms);
  }
  bool MayHaveHashes() const { return owning_keys > 0 || has_owner_rows; }
  bool HasDeadlines() const { return FirstDeadline() != 0; }
  bool HasExpiredRows() const { return HasDeadlines() && clock_ms > FirstDeadline(); }
  bool HasDroppedFields() const { return dropped_begin < dropped_end; }
  friend bool operator==(const ExpiryState&, const ExpiryState&) = default;
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_EXPIRY_H_
