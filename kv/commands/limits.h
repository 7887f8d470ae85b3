// What a shard accepts. The limits are part of the replicated state, because what they refuse
// decides what that state becomes.
#ifndef FLOTILLA_KV_COMMANDS_LIMITS_H_
#define FLOTILLA_KV_COMMANDS_LIMITS_H_

#include <cstddef>
#include <cstdint>

#include "base/clock.h"

namespace flotilla::kv {

// The first keyspaces are the Redis databases of the same numbers. Only database 0 has leases and
// watches (decision 53).
inline constexpr uint32_t kDatabaseCount = 16;
constexpr bool IsOtherDatabase(uint64_t keyspace) {
  return keyspace != 0 && keyspace < kDatabaseCount;
}

// The nodes keep what concerns the whole cluster in this keyspace, such as its users. Clients
// cannot name it, and its rows always have the default limits.
inline constexpr uint32_t kSystemKeyspace = 255;

// Hard limits; configuration may lower them.
struct Limits {
  size_t max_key_bytes = 4 << 10;
  size_t max_value_bytes = 1 << 20;
  size_t max_command_bytes = 4 << 20;  // keys and values; also of the answer to a BatchGet
  size_t max_operations = 256;         // of a Batch; of a Txn, its conditions included
  size_t max_delete_range = 1000;
  size_t max_batch_get = 1000;
  size_t max_page_rows = 1000;
  size_t max_page_bytes = 1 << 20;

  static void Fields(auto& self, auto& codec) {
    codec(self.max_key_bytes, self.max_value_bytes, self.max_command_bytes, self.max_operations,
          self.max_delete_range, self.max_batch_get, self.max_page_rows, self.max_page_bytes);
  }
  friend bool operator==(const Limits&, const Limits&) = default;
};

// A session holds every answer that its client has not acknowledged.
struct SessionLimits {
  uint32_t max_sessions = 10000;  // the least recently used goes first
  uint32_t max_results_per_session = 4096;
  // Of session rows. One entry's answers may go over it.
  uint64_t max_bytes_per_session = 8 << 20;
  // Of all sessions together; beyond it the least recently used goes.
  uint64_t max_bytes = 256 << 20;
  Duration idle_expiry = std::chrono::minutes(10);  // in session time (kv/applied_state.h)

  static void Fields(auto& self, auto& codec) {
    codec(self.max_sessions, self.max_results_per_session, self.max_bytes_per_session,
          self.max_bytes);
    codec.Unsigned(self.idle_expiry);
  }
  friend bool operator==(const SessionLimits&, const SessionLimits&) = default;
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_COMMANDS_LIMITS_H_
