// The list, set, sorted set or stream at a key, for the duration of one command. Nothing reaches
// the store before Save. Two objects for one key do not see each other's changes.
#ifndef FLOTILLA_KV_REDIS_COLLECTIONS_COLLECTION_H_
#define FLOTILLA_KV_REDIS_COLLECTIONS_COLLECTION_H_

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "kv/redis/collections/tree.h"
#include "kv/redis/store.h"

namespace flotilla::kv::redis {

class Collection : public Tree {
 public:
  // It is empty if the key is absent or has another type. `key` must outlive it.
  Collection(Store& store, std::string_view key, ValueType type)
      : Collection(store, key, type, store.Find(key)) {}
  // For an item that has been read already. Without one, Save replaces whatever the key holds.
  Collection(Store& store, std::string_view key, ValueType type, std::optional<Item> item);

  bool has_wrong_type() const { return has_wrong_type_; }
  bool exists() const { return head().id != 0; }

  // A few bytes that are stored with the root.
  const std::string& metadata() const { return metadata_; }
  void SetMetadata(std::string metadata);

  // The first new element gets this rank, which is at most size().
  void Insert(uint64_t rank, std::span<const std::string_view> elements);
  void Insert(uint64_t rank, std::string_view element) { Insert(rank, std::span(&element, 1)); }
  // The range must exist. Its length hardly affects the cost, because the reaper deletes long ones.
  void Erase(uint64_t first, uint64_t count = 1);
  // Writes the changes, if there are any. An empty collection is deleted, unless it is a stream.
  // Afterwards only size() may be called.
  void Save();

  // The rest is for sorted sets. To change a score, erase the old element before inserting the new.
  // Returns the element of a member, which begins with its score.
  std::optional<std::string> FindMember(std::string_view member) const;
  // As Store::PrefetchMembers.
  void PrefetchMembers(std::span<const std::string_view> members) const;
  // Visits about `count` saved elements, or all of a small set. Returns the next cursor, or 0.
  uint64_t ScanMembers(uint64_t cursor, uint64_t count,
                       absl::FunctionRef<void(std::string_view element)> visit) const;

 private:
  void WriteFields();
  void AddMemberRow(std::string_view element);
  std::optional<std::string> ElementIfPresent(std::string_view member, std::string_view row) const;

  std::string_view key_;
  Item item_;
  std::string metadata_;
  uint64_t last_drop_ = 0;
  std::map<std::string, std::optional<std::string>> changed_members_;  // by field
  bool has_wrong_type_ = false;
  bool is_changed_ = false;
};

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_REDIS_COLLECTIONS_COLLECTION_H_
