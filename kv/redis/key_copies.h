// Copies of keys, on which a node runs the commands of scripts (decision 40). A large hash is
// copied in part, so a run may find that it lacks fields, and must then be repeated on a larger
// copy.
#ifndef FLOTILLA_KV_REDIS_KEY_COPIES_H_
#define FLOTILLA_KV_REDIS_KEY_COPIES_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kv/commands/redis_call.h"
#include "kv/redis/store.h"

namespace flotilla::kv::redis {

// Returns one encoded copy for each key, or kInvalidArgument if they exceed kReplyBytesMax
// together.
absl::StatusOr<std::vector<std::string>> EncodeCopies(const CopyKeys& read, Store& store);
// Encodes a string, or with version 0 an absent key.
std::string EncodeCopy(const Item& item);
uint64_t VersionOfCopy(std::string_view encoded);

// Commands may name only the keys that were added.
class KeyCopies final : public Store {
 public:
  explicit KeyCopies(size_t max_value_bytes) : max_value_bytes_(max_value_bytes) {}

  // `encoded` answers `asked`, which outlives this object. Commands add the fields that they miss
  // to `asked`. Returns kDataLoss for a malformed copy.
  absl::Status Add(KeyToCopy& asked, std::string_view encoded);
  void set_unix_ms(int64_t unix_ms) { unix_ms_ = unix_ms; }

  // The version that the key had when it was copied.
  uint64_t CopiedVersion(std::string_view key) { return EntryOf(key).version; }
  // The key as the commands have left it. Its version is 0 if they have written it.
  const std::optional<Item>& Peek(std::string_view key) { return EntryOf(key).item; }
  // Whether the key still has that version. This counts as a read.
  bool IsUnchanged(std::string_view key, uint64_t version);
  // Whether a command has looked at the copied key before any has replaced it.
  bool WasRead(std::string_view key) { return EntryOf(key).was_read; }
  // Whether a command has missed a field, so that its reply and all later ones may be wrong.
  bool is_incomplete() const { return is_incomplete_; }
  // Asks for all fields of the incomplete hashes that have at most `bytes`.
  void AskForWholeHashes(uint64_t bytes);
  // Counts the keys written or erased so far.
  uint64_t changes() const { return changes_; }

  std::optional<Item> Find(std::string_view key) override;
  void Write(std::string_view key, const Item& item) override;
  void Erase(std::string_view key, uint64_t kept_hash) override;
  CollectionHead NewCollection() override;
  std::optional<std::string> FindField(const CollectionHead& hash, std::string_view name) override;
  void WriteField(CollectionHead& hash, std::string_view name, std::string_view value) override;
  void EraseField(CollectionHead& hash, std::string_view name) override;
  void WalkFields(const CollectionHead& hash, uint64_t cursor,
                  absl::FunctionRef<bool(const Field&)> visit) override;
  int64_t unix_ms() const override { return unix_ms_; }
  size_t max_value_bytes() const override { return max_value_bytes_; }
  uint64_t bytes_handled() const override { return bytes_handled_; }

 private:
  struct Entry {
    std::optional<Item> item;
    uint64_t version = 0;
    bool was_read = false;
    bool is_replaced = false;
  };
  struct FieldValue {
    std::string value;
    uint64_t order = 0;
  };
  struct HashCopy {
    KeyToCopy* asked = nullptr;  // null for a new hash
    uint64_t bytes = 0;          // of the original
    // All fields whose cursors are in [from, to) are known.
    uint64_t from = 0;
    uint64_t to = UINT64_MAX;
    // By cursor and name. nullopt: the field is known to be absent.
    std::map<std::pair<uint64_t, std::string>, std::optional<FieldValue>> fields;
    bool has_missed = false;
    bool has_missed_walk = false;
  };

  Entry& EntryOf(std::string_view key);
  std::optional<FieldValue>& FieldOf(const CollectionHead& hash, std::string_view name);

  const size_t max_value_bytes_;
  int64_t unix_ms_ = 0;
  std::map<std::string_view, Entry> entries_;
  // CollectionHead::id counts from 1 in here, because the ids of different shards may be equal.
  std::vector<HashCopy> hashes_;
  bool is_incomplete_ = false;
  uint64_t changes_ = 0;
  uint64_t bytes_handled_ = 0;
};

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_REDIS_KEY_COPIES_H_
