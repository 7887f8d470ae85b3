// Copies of keys, on which a node runs the commands of scripts (decision 40). A command that needs
// a further key, field or page waits while the copies fetch it from their source.
#ifndef FLOTILLA_KV_REDIS_KEY_COPIES_H_
#define FLOTILLA_KV_REDIS_KEY_COPIES_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/random.h"
#include "kv/commands/redis_call.h"
#include "kv/redis/read_ahead.h"
#include "kv/redis/store.h"

namespace flotilla::kv::redis {

// Returns one encoded copy for each key, or kInvalidArgument if they exceed kReplyBytesMax
// together.
absl::StatusOr<std::vector<std::string>> EncodeCopies(const CopyKeys& read, Store& store);
// Encodes a string, or with version 0 an absent key.
std::string EncodeCopy(const Item& item);
uint64_t VersionOfCopy(std::string_view encoded);
// Orders keys by slot, and removes duplicates, of which the first stays.
void SortBySlot(std::vector<KeyToCopy>& keys);

class CopySource {
 public:
  virtual ~CopySource() = default;
  // Like EncodeCopies, for keys in the order of their slots.
  virtual absl::StatusOr<std::vector<std::string>> Fetch(const std::vector<KeyToCopy>& keys) = 0;
  // Returns about `count` fields or members that are likely to be needed after `name`.
  virtual std::vector<std::string> GuessFields(std::string_view name, size_t count) = 0;
};

class KeyCopies final : public Store {
 public:
  struct Entry {
    std::optional<Item> item;  // as the commands have left it
    uint64_t version = 0;      // when it was copied
    uint64_t collection = 0;   // the id of the collection that was copied
    bool was_read = false;     // before any command has replaced it
    bool is_replaced = false;

    bool is_used() const { return was_read || is_replaced; }
  };
  using Entries = std::map<std::string, Entry, std::less<>>;

  KeyCopies(CopySource& source, size_t max_value_bytes, int64_t unix_ms = 0, uint64_t seed = 0)
      : source_(source), max_value_bytes_(max_value_bytes), unix_ms_(unix_ms), random_(seed) {}

  // Adds a key, or further fields of one. `encoded` answers `asked`.
  void Add(const KeyToCopy& asked, std::string_view encoded);
  // Fetches several missing keys at once.
  void Load(std::vector<KeyToCopy> keys);
  // The same for new keys that may not be needed, so an error does not last.
  bool TryLoad(std::vector<KeyToCopy> keys);

  // After an error nothing more is fetched, and what is missing counts as absent.
  const absl::Status& status() const { return status_; }
  // Whether a key has changed between two fetches, so that nothing may be committed or answered.
  bool is_stale() const { return is_stale_; }

  const Entries& entries() const { return entries_; }
  // Looks at a key without reading it. Its version is 0 if a command has written it.
  const std::optional<Item>& Peek(std::string_view key) { return EntryOf(key).item; }
  // Whether the key still has that version. This counts as a read.
  bool IsUnchanged(std::string_view key, uint64_t version);
  // Returns the used keys, with as many of their used fields as one read can fetch.
  // It leaves out the keys that `is_known` accepts, unless fields of them had to be asked for.
  std::vector<KeyToCopy> Used(absl::FunctionRef<bool(const std::string&)> is_known) const;
  size_t used_keys() const { return used_keys_; }
  // Counts the keys written or erased so far.
  uint64_t changes() const { return changes_; }
  const std::string& last_changed_key() const { return last_changed_key_; }
  size_t memory() const { return memory_; }

  std::optional<Item> Find(std::string_view key) override;
  void Write(std::string_view key, const Item& item) override;
  void Erase(std::string_view key, uint64_t kept_hash) override;
  CollectionHead NewCollection() override;
  std::optional<std::string> FindField(const CollectionHead& head, std::string_view name) override;
  void WriteField(CollectionHead& head, std::string_view name, std::string_view value) override;
  void EraseField(CollectionHead& head, std::string_view name) override;
  void WalkFields(const CollectionHead& head, uint64_t cursor,
                  absl::FunctionRef<bool(const Field&)> visit) override;
  void PutTreeField(const CollectionHead& head, std::string_view name,
                    std::optional<std::string_view> value) override;
  void PrefetchMembers(const CollectionHead& head,
                       std::span<const std::string_view> members) override;
  void NoteDamage() override;
  void Spend(uint64_t bytes) override { bytes_handled_ += bytes; }
  uint64_t NextRandom() override { return random_.Next(); }
  int64_t unix_ms() const override { return unix_ms_; }
  size_t max_value_bytes() const override { return max_value_bytes_; }
  uint64_t bytes_handled() const override { return bytes_handled_; }

 private:
  struct FieldCopy {
    std::optional<std::string> value;  // nullopt: the field is absent
    std::optional<uint64_t> order;     // unknown until a walk has copied the field
    bool was_read = false;
  };
  struct CollectionCopy {
    bool Covers(uint64_t cursor) const { return from <= cursor && cursor < to; }
    bool Knows(const std::string& name) const;

    KeyToCopy walked{};     // its key, and one walk that covers those so far
    CollectionHead head{};  // of the original
    // All fields whose cursors are in [from, to) are known.
    uint64_t from = 0;
    uint64_t to = UINT64_MAX;
    std::map<std::pair<uint64_t, std::string>, FieldCopy> fields{};  // by cursor and name
    ReadAhead read_ahead{};
  };

  void AddItem(const std::string& key, Item item, Entry& entry);
  Entry& EntryOf(std::string_view key);
  Entry& Use(std::string_view key);
  // Returns the field, and whether it is new here.
  std::pair<FieldCopy&, bool> Emplace(CollectionCopy& copy, std::string_view name);
  void Assign(FieldCopy& field, std::optional<std::string_view> value);
  FieldCopy& FieldOf(const CollectionHead& head, std::string_view name);
  void FetchField(CollectionCopy& copy, const std::string& name);
  void FetchWalk(CollectionCopy& copy, uint64_t cursor);
  void FetchPart(KeyToCopy& asked);

  CopySource& source_;
  const size_t max_value_bytes_;
  const int64_t unix_ms_;
  Random random_;
  Entries entries_;
  Entry unavailable_;  // stands for the keys that could not be fetched
  // CollectionHead::id counts from 1 in here, because the ids of different shards may be equal.
  std::deque<CollectionCopy> collections_;
  absl::Status status_;
  bool is_stale_ = false;
  size_t used_keys_ = 0;
  uint64_t changes_ = 0;
  std::string last_changed_key_;
  size_t memory_ = 0;
  uint64_t bytes_handled_ = 0;
};

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_REDIS_KEY_COPIES_H_
