// The rows of leases (decision 37; docs/formats.md, "Rows").
//
// A lease lives exactly as long as its row. It has one row in the deadline index, which renewals
// leave alone: when that row is due, the reaper either ends the lease or moves the row.
//
// A leased key names its lease, and the lease lists its keys. A put detaches a key without reading
// it, so the list may name keys that are no longer attached.
#ifndef FLOTILLA_KV_ROWS_LEASES_H_
#define FLOTILLA_KV_ROWS_LEASES_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "kv/commands/lease_operations.h"
#include "kv/expiry.h"
#include "kv/history.h"
#include "kv/read.h"
#include "kv/result.h"
#include "kv/rows/command_scope.h"
#include "kv/rows/pending_rows.h"
#include "kv/txn_state.h"

namespace flotilla::kv {

struct Lease {
  LeaseId id;
  uint64_t ttl_ms = 0;
  Expiry expiry;
  uint64_t due_ms = 0;  // of its row in the deadline index
  // The user who is charged for it. A lease from before cluster version 4 has none.
  std::optional<std::string> user{};
};

std::string LeaseRowKey(const LeaseId& id);
// Whether the key is that of a lease's row or of its list of keys.
bool IsLeaseRowKey(std::string_view row_key);
// These two take such a key.
bool IsKeyListRowKey(std::string_view row_key);
LeaseId DecodeLeaseRowKey(std::string_view row_key);
std::string LeaseRowsEnd();
// The row that says what the leases of this user take, or those of all users.
std::string LeaseUsageRowKey(std::optional<std::string_view> user);

// An error from any of these functions means a damaged engine.

absl::StatusOr<std::optional<Lease>> FindLease(const RowSource& rows, const LeaseId& id);
// Returns the unexpired keys that are attached to the lease, in the order of their attachment.
absl::StatusOr<std::vector<std::string>> AttachedKeys(const RowSource& rows, const LeaseId& id,
                                                      uint64_t clock_ms);

// Sets the rows and the resume key of `result`.
absl::Status ReadLeasePage(const storage::StateReader& state, const AppliedState& as_of,
                           const ListLeases& list, ReadResult& result);

// Takes a revision. Returns nullopt, and changes nothing, if the user may have no more leases.
absl::StatusOr<std::optional<LeaseId>> CreateLease(const CommandScope& scope, sharding::Slot slot,
                                                   uint64_t ttl_ms);
void RestartTtl(const CommandScope& scope, Lease lease);
// Adds the key to the lease's list; the caller then writes the key. If the lease or its user has
// reached a limit, it changes nothing and returns the refusal.
absl::StatusOr<ResultCode> ListKeyInLease(const CommandScope& scope, const LeaseId& id,
                                          const std::string& key, bool is_lock);
// Returns the holder of a lock on one of the lease's keys. The lease cannot end while there is one.
absl::StatusOr<LockHolder> FindLockOnLease(const CommandScope& scope, const LeaseId& id);
// Deletes the lease and its keys, whose changes get the type `how`. Returns the number of keys.
absl::StatusOr<uint64_t> EndLease(const CommandScope& scope, const Lease& lease, Change::Type how);
// Call this after deleting the lease's due row from the deadline index. It ends the lease and
// returns 0, or returns the time at which the lease is due again.
absl::StatusOr<uint64_t> ReapLease(const CommandScope& scope, std::string_view row_key);

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_ROWS_LEASES_H_
