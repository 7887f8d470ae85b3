// A read request (its kinds are in kv/commands/reads.h), its result, and how it runs on one state
// of a shard. node/ decides which state is linearizable. Ownership is checked against that very
// state, because the shard may split between a request's arrival and its execution.
#ifndef FLOTILLA_KV_READ_H_
#define FLOTILLA_KV_READ_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/clock.h"
#include "base/ids.h"
#include "kv/applied_state.h"
#include "kv/commands/limits.h"
#include "kv/commands/reads.h"
#include "kv/history.h"
#include "kv/row.h"
#include "sharding/slot.h"
#include "storage/engine.h"

namespace flotilla::kv {

class SharedScan;

struct ReadRequest {
  uint32_t keyspace = 0;
  ReadOperation operation;
  // The replica sets this for a stale read, which may see half a transaction. It is not encoded.
  bool ignores_locks = false;
  // If there are any, these pages are read in place of `operation`. They are not encoded.
  std::vector<std::shared_ptr<SharedScan>> pages{};
};

// What one shard has found for a SharedScan. Its rows follow those of the part before it.
struct PagePart {
  size_t rows = 0;
  std::optional<std::string> resume_key{};
  bool is_locked = false;

  friend bool operator==(const PagePart&, const PagePart&) = default;
};

// GetLease, GetTxn and OpenSnapshot also have a result in kv/typed_results.h.
struct ReadResult {
  // The state that was read does not own a key's slot.
  bool wrong_shard = false;
  // Get: zero or one. BatchGet: one optional per key, in order. ScanPage: rows in scan order.
  // redis::ReadCall: one per reply, as its value. GetLease: the keys. redis::CopyKeys: one per
  // key, whose value is the encoded copy. ReadChanges: the keys of open transactions.
  std::vector<std::optional<Row>> rows;
  uint64_t count = 0;  // ScanPage with count_only
  // ScanPage: the next page's `from`, or with `reverse` its `to`; nullopt: the range is done. It
  // stays valid whichever shards own the rest of the range by then.
  std::optional<std::string> resume_key;
  LogIndex applied;            // the applied index of the state that was read
  uint64_t revision = 0;       // the shard's newest version in that state
  uint64_t shard_version = 0;  // of the descriptor in that state
  // ScanPage, ReadChanges: that descriptor's slots. The page covers only these.
  std::optional<sharding::SlotRange> slot_range;
  uint64_t lease_ttl_ms = 0;  // GetLease; 0: there is no such lease
  // ReadChanges: one page. A vector keeps the results of other reads small.
  std::vector<ChangePage> change_pages{};
  // OpenSnapshot: the slots of each shard that has pinned the view, ascending. A merged page:
  // the slots that it covers.
  std::vector<sharding::SlotRange> covered_slots{};
  // The read has met a lock at `resume_key`, and has no answer. The replica keeps such a read
  // waiting, so this is not encoded.
  LockHolder locked_by = kNoLockHolder;
  // The results of ReadRequest::pages, or of the first ones if those are large. Not encoded.
  std::vector<PagePart> parts{};

  size_t ByteSize() const;

  friend bool operator==(const ReadResult&, const ReadResult&) = default;
};

// Checks what needs no state. Returns kInvalidArgument, with the limit and the actual value in the
// message.
absl::Status Validate(const ReadRequest& request, const Limits& limits);

void ListKeys(const ReadRequest& read, KeyVisitor use);
// Returns the first key or the start of the range, as a view into the read; empty if it has
// neither.
std::string_view RoutingKeyOf(const ReadRequest& read);
// Returns the slot that the read addresses in place of a key, if it does.
std::optional<sharding::Slot> AddressedSlotOf(const ReadRequest& read);
// Returns the slot that all its keys share, if there is one.
std::optional<sharding::Slot> SlotOf(const ReadRequest& read);
// Returns the memory that the request holds while it waits.
size_t BytesOf(const ReadRequest& read);
// Returns how long a replica may keep the read waiting for a change.
Duration WaitOf(const ReadRequest& read);

// `as_of` is LoadApplied of `state`. Returns kInvalidArgument for a malformed request, and
// kDataLoss if the engine is damaged.
absl::StatusOr<ReadResult> ExecuteRead(const storage::StateReader& state, const AppliedState& as_of,
                                       const ReadRequest& read);

std::string EncodeReadRequest(const ReadRequest& request);
absl::StatusOr<ReadRequest> DecodeReadRequest(std::string_view bytes);
std::string EncodeReadResult(const ReadResult& result);
absl::StatusOr<ReadResult> DecodeReadResult(std::string_view bytes);

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_READ_H_
