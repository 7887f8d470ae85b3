// A command is one operation (kv/commands/operations.h) with its keyspace and its place in a
// session. The node that receives it from a client encodes it once. The shard's leader packs the
// encoded commands of many clients into one log entry.
#ifndef FLOTILLA_KV_COMMAND_H_
#define FLOTILLA_KV_COMMAND_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/clock.h"
#include "base/ids.h"
#include "kv/commands/limits.h"
#include "kv/commands/operations.h"
#include "kv/expiry.h"
#include "sharding/slot.h"

namespace flotilla::kv {

// Identifies a session by the command that opened it. Tokens are never reused, so a delayed request
// is refused once its session has expired. Clients treat the encoded token as opaque.
struct SessionToken {
  ShardId shard;   // the shard in whose log it was opened
  LogIndex index;  // of the opening entry
  // Of the command inside that entry. The highest byte is the shard's RestoreState::epoch, and the
  // next bit is kAllShards.
  uint32_t position = 0;

  static constexpr int kEpochShift = 24;
  uint8_t epoch() const { return position >> kEpochShift; }
  // Marks a cluster-wide session, which each shard registers at its first write there.
  static constexpr uint32_t kAllShards = 1U << (kEpochShift - 1);
  bool is_cluster_wide() const { return (position & kAllShards) != 0; }
  // A cluster-wide token has a hash of its user in place of the epoch; 0 without a login.
  uint8_t user_hash() const { return epoch(); }

  friend auto operator<=>(const SessionToken&, const SessionToken&) = default;
  template <typename H>
  friend H AbslHashValue(H h, const SessionToken& token) {
    return H::combine(std::move(h), token.shard, token.index, token.position);
  }
};
std::string EncodeSessionToken(const SessionToken& token);
// kInvalidArgument when malformed.
absl::StatusOr<SessionToken> DecodeSessionToken(std::string_view bytes);

// Makes a write exactly-once. Without a session, every committed copy of the write is applied, so
// it must not be retried.
struct WriteIdentity {
  std::optional<SessionToken> session;
  uint64_t sequence = 0;  // from 1 within the session
  // The client has seen the answers of all its sequence numbers below this one, so the shard
  // may forget them.
  uint64_t acknowledged_below = 0;

  bool is_cluster_wide() const { return session.has_value() && session->is_cluster_wide(); }
};

struct Command {
  uint32_t keyspace = 0;  // a database, or kSystemKeyspace
  WriteIdentity identity;
  Operation operation;
  // The user who is charged for the lease, session, kept range or locks that the command creates.
  std::string user{};
};

// Checks what needs no state: the keyspace, the identity, sizes, and that all keys share a slot.
// Returns kInvalidArgument, with the limit and the actual value in the message.
absl::Status Validate(const Command& command, const Limits& limits);

Role RoleOf(const Operation& operation);
bool IsOutsideSessions(const Operation& operation);
// Reports the keys and ranges of a data operation. The other roles have none.
void ListKeys(const Command& command, KeyVisitor use);
// Returns the key that decides the command's shard; null for a range and for a command without
// keys.
const std::string* FirstKeyOf(const Command& command);
// Returns the slot that the command addresses in place of a key, if it does.
std::optional<sharding::Slot> AddressedSlotOf(const Command& command);
// Returns that slot, or else the slot of the first key.
std::optional<sharding::Slot> SlotOf(const Command& command);
// Returns the first key or the start of the range, as a view into the command; empty if it has
// neither.
std::string_view RoutingKeyOf(const Command& command);

// Whether the operation is a transaction, or a part of one, that changes no key. It is safe to
// repeat, and so needs no session.
bool OnlyReads(const Operation& operation);

std::string EncodeCommand(const Command& command);
absl::StatusOr<Command> DecodeCommand(std::string_view bytes);
// Reads only the head of an encoded command. Returns nullopt unless it is a Put.
std::optional<WriteIdentity> IdentityOfPut(std::string_view bytes);
// These read only the head, too. The tag of a malformed command is 0.
uint8_t TagNumberOf(std::string_view bytes);
Handling HandlingOf(std::string_view bytes);
uint32_t KeyspaceOf(std::string_view bytes);
// Returns the command as it goes to the log, if that differs: with `user` if it creates state that
// is limited by user, and without any user if the cluster version has no place for one.
std::optional<std::string> WithUser(std::string_view bytes, std::string_view user,
                                    uint32_t cluster_version);

// An encoded command that is decoded at most once, and only if a caller needs more than its head.
// It lives on the stack while a node routes and admits a write. A write that waits keeps only its
// bytes, because the node's budget counts only those.
class LazyCommand {
 public:
  // The bytes must last until the command is decoded.
  explicit LazyCommand(std::string_view bytes) : bytes_(bytes), handling_(HandlingOf(bytes)) {}

  Handling handling() const { return handling_; }
  absl::StatusOr<Command>& Decoded() {
    if (!decoded_.has_value()) decoded_.emplace(DecodeCommand(bytes_));
    return *decoded_;
  }
  std::optional<sharding::Slot> Slot() {
    return Decoded().ok() ? SlotOf(*Decoded()) : std::nullopt;
  }
  // False for deletes and for the sessions that they need, which pass while space is short.
  bool NeedsSpace();

 private:
  const std::string_view bytes_;
  const Handling handling_;
  std::optional<absl::StatusOr<Command>> decoded_;
};

// The payload of an EntryKind::kCommand.
//
// The leader stamps `log_time` with its wall clock. That clock may be wrong, so keys and sessions
// age by `elapsed`.
std::string EncodeEntryPayload(WallTime log_time, const std::vector<std::string_view>& commands,
                               Elapsed elapsed = {});
struct EntryPayload {
  WallTime log_time;
  std::vector<std::string_view> commands;  // views into the payload
  Elapsed elapsed;
};
absl::StatusOr<EntryPayload> DecodeEntryPayload(std::string_view bytes);
// Whether all commands of the entry have Handling::may_be_applied_late. Reads only their heads.
bool MayBeAppliedLate(std::string_view payload);

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_COMMAND_H_
