// The operations that a shard's log can hold, each with its arguments and its facts (definition.h).
// Their effects are in kv/apply/, and their layout is described in docs/formats.md, "Command".
#ifndef FLOTILLA_KV_COMMANDS_OPERATIONS_H_
#define FLOTILLA_KV_COMMANDS_OPERATIONS_H_

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <variant>

#include "base/ids.h"
#include "kv/commands/definition.h"
#include "kv/commands/history_operations.h"
#include "kv/commands/key_operations.h"
#include "kv/commands/lease_operations.h"
#include "kv/commands/redis_call.h"
#include "kv/commands/restore_page.h"
#include "kv/commands/snapshot_read_operations.h"
#include "kv/commands/txn_operations.h"
#include "kv/commands/validator.h"
#include "sharding/slot.h"

namespace flotilla::kv {

// --- Sessions. ----------------------------------------------------------------------------------

// Registers a session. Its token names the shard, the entry and the position of this command.
struct OpenSession {
  // Addresses the command to the owner of this key; any other shard answers kWrongShard. Empty: the
  // request names its shard. The key is not used otherwise, so it needs no permission.
  std::string key;
  // Issues the token of a cluster-wide session, which each shard registers at its first write there
  // (decision 47).
  bool all_shards = false;

  static constexpr std::string_view kName = "open_session";
  static constexpr Role kRole = Role::kOpenSession;
  static constexpr Handling kHandling{.names_user = true};
  static constexpr Tag kPlain{.number = 9, .since = 1};
  static constexpr Tag kWithKey{.number = 27, .since = 3};
  static constexpr Tag kClusterWide{.number = 47, .since = 4};
  static constexpr Tag kTags[] = {kPlain, kWithKey, kClusterWide};
  Tag tag() const {
    if (all_shards) return kClusterWide;
    return key.empty() ? kPlain : kWithKey;
  }
  static void Fields(auto& self, auto& codec) {
    if (!codec.Has(kPlain)) codec(self.key);
    if (codec.Has(kClusterWide)) codec(self.all_shards);
    codec.Require(codec.Has(self.tag()));
  }
  const std::string* FirstKey() const { return key.empty() ? nullptr : &key; }
  void Validate(Validator& check) const {
    if (!key.empty()) check.Key(key);
  }
};

// Forgets the session. Its later writes are refused.
struct CloseSession {
  static constexpr std::string_view kName = "close_session";
  static constexpr Role kRole = Role::kOnSession;
  static constexpr Handling kHandling{};
  static constexpr Tag kTags[] = {{.number = 10, .since = 1}};
  static void Fields(auto&, auto&) {}
  void Validate(Validator&) const {}
};

// Keeps the session from expiring, and carries its `acknowledged_below`.
struct KeepAlive {
  static constexpr std::string_view kName = "keep_session_alive";
  static constexpr Role kRole = Role::kOnSession;
  static constexpr Handling kHandling{};
  static constexpr Tag kTags[] = {{.number = 11, .since = 1}};
  static void Fields(auto&, auto&) {}
  void Validate(Validator&) const {}
};

// --- The shard's own work. ----------------------------------------------------------------------

// Cuts the shard's slot range in two; the slots from `at` on go to the child. Both halves contain
// the log up to the end of this entry, and both take the next version. It fails with kShardChanging
// while the configuration is joint, because the child inherits the configuration.
struct SplitShard {
  ShardId child;
  sharding::Slot at;
  uint64_t shard_version = 0;  // a shard of another version answers kWrongShard

  static constexpr std::string_view kName = "split_shard";
  static constexpr Role kRole = Role::kInternal;
  static constexpr Handling kHandling{};
  static constexpr Tag kTags[] = {{.number = 12, .since = 1}};
  static void Fields(auto& self, auto& codec) { codec(self.child, self.at, self.shard_version); }
  void Validate(Validator& check) const;
};

// Raises the shard's version, so that a split in flight fails with kWrongShard.
struct CallOffSplit {
  uint64_t shard_version = 0;  // as in SplitShard

  static constexpr std::string_view kName = "call_off_split";
  static constexpr Role kRole = Role::kInternal;
  static constexpr Handling kHandling{};
  static constexpr Tag kTags[] = {{.number = 15, .since = 1}};
  static void Fields(auto& self, auto& codec) { codec(self.shard_version); }
  void Validate(Validator&) const {}
};

// Deletes a page of the rows that the shard has lost in a split.
struct SweepShard {
  uint32_t rows = 2'000;  // the most that it looks at

  static constexpr std::string_view kName = "sweep_shard";
  static constexpr Role kRole = Role::kInternal;
  static constexpr Handling kHandling{};
  static constexpr Tag kDefaultRows{.number = 13, .since = 1};  // only in old logs
  static constexpr Tag kWithRows{.number = 14, .since = 1};
  static constexpr Tag kTags[] = {kDefaultRows, kWithRows};
  Tag tag() const { return kWithRows; }
  static void Fields(auto& self, auto& codec) {
    if (codec.Has(kWithRows)) codec(self.rows);
  }
  void Validate(Validator&) const {}
};

// Deletes a page of expired keys and leases and of dropped fields, and searches for leftovers
// (kv/rows/leftovers.h). Its entry also moves the shard's clock. The result counts the leftovers.
struct Reap {
  uint32_t rows = 0;
  uint32_t checks = 0;  // the most rows that the search looks at

  static constexpr std::string_view kName = "reap";
  static constexpr Role kRole = Role::kInternal;
  static constexpr Handling kHandling{};
  static constexpr Tag kPlain{.number = 18, .since = 2};
  static constexpr Tag kSearching{.number = 28, .since = 3};
  static constexpr Tag kTags[] = {kPlain, kSearching};
  Tag tag() const { return checks == 0 ? kPlain : kSearching; }
  static void Fields(auto& self, auto& codec) {
    codec(self.rows);
    if (codec.Has(kSearching)) codec(self.checks);
  }
  void Validate(Validator&) const {}
};

// Has every replica digest a page of its rows, as of the end of this entry (kv/rows/digest.h). It
// changes no row.
struct DigestPage {
  std::string from;    // a row key; empty: the first row
  uint32_t bytes = 0;  // the page's approximate size
  // The digest ignores the rows that precede one of these keys and are of its kind. This is not in
  // the log: the state machine fills it in.
  std::vector<std::string> lower_bounds{};

  static constexpr std::string_view kName = "digest_page";
  static constexpr Role kRole = Role::kInternal;
  static constexpr Handling kHandling{};
  static constexpr Tag kTags[] = {{.number = 20, .since = 2}};
  static void Fields(auto& self, auto& codec) { codec(self.from, self.bytes); }
  void Validate(Validator& check) const {
    constexpr size_t kLargestPage = 16 << 20;
    check.Limit("a page to digest, in bytes,", bytes, kLargestPage);
  }
};

// Raises those of the shard's limits that are lower than these.
struct RaiseLimits {
  uint64_t max_key_bytes = 0;
  uint64_t max_value_bytes = 0;
  uint64_t max_command_bytes = 0;

  static constexpr std::string_view kName = "raise_limits";
  static constexpr Role kRole = Role::kInternal;
  static constexpr Handling kHandling{};
  static constexpr Tag kTags[] = {{.number = 44, .since = 3}};
  static void Fields(auto& self, auto& codec) {
    codec(self.max_key_bytes, self.max_value_bytes, self.max_command_bytes);
  }
  void Validate(Validator&) const {}

  Limits AppliedTo(Limits limits) const {
    limits.max_key_bytes = std::max(limits.max_key_bytes, max_key_bytes);
    limits.max_value_bytes = std::max(limits.max_value_bytes, max_value_bytes);
    limits.max_command_bytes = std::max(limits.max_command_bytes, max_command_bytes);
    return limits;
  }
};

using Operation =
    OperationVariant<Put, Delete, CompareAndSwap, Increment, Append, DeleteRange, Batch, Txn,
                     OpenSession, CloseSession, KeepAlive, SplitShard, CallOffSplit, SweepShard,
                     Reap, redis::Call, DigestPage, RestorePage, CompareAndDelete, Expire,
                     GrantLease, RenewLease, LeasePut, RevokeLease, Lock, KeepHistory, TrimHistory,
                     BeginTxn, PrepareTxn, DecideTxn, FinishTxn, ForgetTxns, HoldRanges,
                     RecordIntents, ReleaseHold, DropView, RaiseLimits, SkipRevisions>;

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_COMMANDS_OPERATIONS_H_
