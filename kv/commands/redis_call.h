// Redis commands on the keys of one slot, as they travel to a shard and into its log. Their facts
// come from the table of commands, so kv/redis/commands.cc defines most methods.
#ifndef FLOTILLA_KV_COMMANDS_REDIS_CALL_H_
#define FLOTILLA_KV_COMMANDS_REDIS_CALL_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "kv/commands/definition.h"
#include "kv/commands/validator.h"

namespace flotilla::kv::redis {

// A command's name in lower case, and its arguments.
using Words = std::vector<std::string>;

// A call stops once it has read and written this much. The number is part of the log's meaning.
inline constexpr uint64_t kHandledBytesMax = 64 << 20;

// Each word of a request counts this much besides its text, because even an empty one takes memory.
inline constexpr size_t kBytesPerWord = 8;

// What a command counts towards the size of a transaction. It is at least its encoded size.
inline size_t RequestBytesOf(const Words& words) {
  size_t bytes = 0;
  for (const std::string& word : words) bytes += kBytesPerWord + word.size();
  return bytes;
}

// Returns the key whose slot runs the command. Precondition: it has an argument.
const std::string& RoutingKeyOf(const Words& words);

struct WatchedKey {
  std::string key;
  uint64_t version = 0;  // 0: it was absent

  static void Fields(auto& self, auto& codec) { codec(self.key, self.version); }
};

struct Call {
  std::vector<Words> commands;
  // The commands run only if these are unchanged.
  std::vector<WatchedKey> watched;
  // A transaction takes effect whole or not at all. Another call may stop behind any command, once
  // its replies are large.
  bool is_transaction = false;
  // Any reply that exceeds a size limit discards the transaction. Set by RequireAllReplies.
  bool requires_all_replies = false;
  bool resp3 = false;
  // For a read, the wall clock of the node that took it. It refines what TTL shows. In a TxnBody,
  // the time at which a script has made the commands; 0: they go by the leader's wall clock.
  uint64_t unix_ms = 0;

  static constexpr std::string_view kName = "redis_write";
  static constexpr Role kRole = Role::kData;
  static constexpr Handling kHandling{.may_be_applied_late = true};
  static constexpr Tag kTags[] = {{.number = 19, .since = 2}};
  static constexpr uint32_t kNewestVersion = 4;
  uint32_t VersionNeeded() const;
  static void Fields(auto& self, auto& codec) {
    codec.Flags(self.is_transaction, self.requires_all_replies);
    codec(self.resp3, self.unix_ms, self.watched, self.commands);
  }
  void ListKeys(KeyVisitor use) const;
  bool Grows() const;
  bool Writes() const;
  void Validate(Validator& check) const;

  // Sets the flag if the transaction writes and all nodes can decode the flag. VersionNeeded
  // ignores it, so that a leader that learns of the upgrade late does not refuse the transaction.
  void RequireAllReplies(uint32_t cluster_version);

  // These apply in a TxnBody, where each command may have another slot.
  bool GrowsInTxn() const;
  void ValidateInTxn(Validator& check) const;

  // The key that routes the call. Returns null for a malformed call.
  const std::string* FirstKey() const;
};

// A call that neither writes nor watches, and so bypasses the log.
struct ReadCall {
  Call call;

  static constexpr std::string_view kName = "redis_read";
  static constexpr Tag kTags[] = {{.number = 4, .since = 2}};
  static constexpr uint32_t kNewestVersion = 4;
  uint32_t VersionNeeded() const { return call.VersionNeeded(); }
  static void Fields(auto& self, auto& codec) { codec(self.call); }
  void ListKeys(KeyVisitor use) const { call.ListKeys(use); }
  size_t ByteSize() const;
  void Validate(Validator& check) const;

  const std::string* FirstKey() const { return call.FirstKey(); }
};

// A key to copy. A small hash comes with all its fields, and a large one with those asked for here.
struct KeyToCopy {
  std::string key;
  std::vector<std::string> fields{};
  // Also `walk_fields` fields in the order of their cursors, from this one on.
  uint64_t walk_from = 0;
  uint64_t walk_fields = 0;

  // As `walk_from`, it asks for none of the fields of a small hash. An older shard sends them
  // anyway.
  static constexpr uint64_t kNoFields = UINT64_MAX;

  static void Fields(auto& self, auto& codec) {
    codec(self.key, self.fields, self.walk_from, self.walk_fields);
  }
};

// Reads keys of one slot for the scripts that a node runs (kv/redis/key_copies.h).
struct CopyKeys {
  std::vector<KeyToCopy> keys;
  uint64_t unix_ms = 0;  // as in Call

  static constexpr std::string_view kName = "copy_keys";
  static constexpr bool kIsInternal = true;
  static constexpr Tag kTags[] = {{.number = 10, .since = 3}};
  static void Fields(auto& self, auto& codec) { codec(self.keys, self.unix_ms); }
  void ListKeys(KeyVisitor use) const {
    for (const KeyToCopy& one : keys) use({Access::kRead, one.key});
  }
  size_t ByteSize() const;
  void Validate(Validator& check) const;
};

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_COMMANDS_REDIS_CALL_H_
