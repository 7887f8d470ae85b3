// What one committed command did to keys and leases. The checkers of the coordination world take
// these as the truth, so nothing here comes from the change rows that watches read.
#ifndef FLOTILLA_TESTS_SIMULATION_COORDINATION_APPLIED_COMMAND_H_
#define FLOTILLA_TESTS_SIMULATION_COORDINATION_APPLIED_COMMAND_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "sharding/slot.h"

namespace flotilla::simulation {

struct WatchedRange {
  std::string from;
  std::string to;  // empty: to the last key

  bool Contains(std::string_view key) const { return from <= key && (to.empty() || key < to); }
  bool Covers(const WatchedRange& other) const {
    return from <= other.from && (to.empty() || (!other.to.empty() && other.to <= to));
  }
};

struct KeyChange {
  enum class Type { kPut, kDelete, kExpire };

  Type type = Type::kPut;
  std::string key;
  // The data rows do not keep the version of a deletion, so only an event has that.
  uint64_t version = 0;
  // The other fields describe a put.
  std::string value;
  uint64_t created_version = 0;
  bool is_hash = false;
  bool is_leased = false;
  // Events lack these two.
  uint64_t deadline_ms = 0;  // by the shard's clock; 0: none
  bool keeps_lease = false;  // by the kind of its operation
};

inline std::string Describe(const KeyChange& change) {
  constexpr const char* kNames[] = {"PUT ", "DELETE ", "EXPIRE "};
  const std::string text = kNames[static_cast<int>(change.type)] + change.key;
  return change.version == 0 ? text : text + " at version " + std::to_string(change.version);
}

struct AppliedCommand {
  enum class Kind { kOther, kGrant, kRenew, kLeasePut, kLock, kRevoke, kReap, kFencedWrite };

  Kind kind = Kind::kOther;
  // When the first replica applied it. No caller can have had its answer before.
  Duration time{};
  sharding::Arc arc;
  uint64_t clock_ms = 0;
  // The versions of its changes are in (revision_before, revision_after].
  uint64_t revision_before = 0;
  uint64_t revision_after = 0;
  // The changes of one key are in order.
  std::vector<KeyChange> changes;
  std::vector<std::string> ended_leases;

  // The other fields are the arguments and the result, where the kind has them.
  bool succeeded = false;
  std::string lease;
  uint64_t ttl_ms = 0;
  std::string key;  // of the lock
  uint64_t token = 0;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_COORDINATION_APPLIED_COMMAND_H_
