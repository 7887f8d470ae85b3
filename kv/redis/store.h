// What Redis commands see of a shard: strings and collections. Expired keys are absent.
#ifndef FLOTILLA_KV_REDIS_STORE_H_
#define FLOTILLA_KV_REDIS_STORE_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "kv/commands/value_type.h"

namespace flotilla::kv::redis {

struct CollectionHead {
  uint64_t id = 0;      // names the rows of its fields, and is never reused
  uint64_t fields = 0;  // of a tree: its elements
  uint64_t bytes = 0;   // of its rows; an estimate for a tree, and 0 if that has only its root
  uint64_t added = 0;   // fields ever; of a tree: pages ever
  ValueType type = ValueType::kHash;
};

struct Lifetime {
  int64_t left_ms = 0;
  int64_t end_unix_ms = 0;
  // What a read has taken off `left_ms` by its wall clock, while the shard's clock stood still.
  int64_t assumed_passed_ms = 0;
};

struct Item {
  std::string value;  // of a collection: the root of its tree, which a hash lacks
  std::optional<CollectionHead> collection;
  std::optional<Lifetime> lifetime;
  uint64_t version = 0;
  uint64_t created_version = 0;  // 0: the item is new
  uint64_t lease = 0;            // a new item has none, whatever this says

  ValueType type() const { return collection.has_value() ? collection->type : ValueType::kString; }
};

struct Field {
  std::string_view name;
  std::string_view value;
  uint64_t order = 0;   // in which the fields were added
  uint64_t cursor = 0;  // walks ascend by it; several fields may share one
};

// Subtrees that a collection no longer refers to.
struct DroppedPages {
  std::vector<uint64_t> pages;
  uint64_t stamp = 0;  // in a sorted set, older rows of the members in these pages go too
};

// A damaged engine shows as absent keys here. The store remembers the error, and voids the call.
class Store {
 public:
  virtual ~Store() = default;

  virtual std::optional<Item> Find(std::string_view key) = 0;
  virtual void Write(std::string_view key, const Item& item) = 0;
  // The fields of `kept_hash` stay.
  virtual void Erase(std::string_view key, uint64_t kept_hash) = 0;

  // The caller sets the type.
  virtual CollectionHead NewCollection() = 0;
  virtual std::optional<std::string> FindField(const CollectionHead& hash,
                                               std::string_view name) = 0;
  // Both keep the head's counts. The caller writes the head.
  virtual void WriteField(CollectionHead& hash, std::string_view name, std::string_view value) = 0;
  virtual void EraseField(CollectionHead& hash, std::string_view name) = 0;
  // Visits the fields from `cursor` on, until `visit` returns false.
  virtual void WalkFields(const CollectionHead& hash, uint64_t cursor,
                          absl::FunctionRef<bool(const Field&)> visit) = 0;

  // A tree keeps its own counts, so this writes or deletes one of its fields without reading it.
  virtual void PutTreeField(const CollectionHead& head, std::string_view name,
                            std::optional<std::string_view> value) = 0;
  // Has the pages and all below them deleted in the background.
  virtual void DropPages(const CollectionHead& /*head*/, const DroppedPages& /*dropped*/) {}
  // Announces lookups of these members of a sorted set, which a copy can fetch together.
  virtual void PrefetchMembers(const CollectionHead& /*head*/,
                               std::span<const std::string_view> /*members*/) {}
  // A page is missing or malformed.
  virtual void NoteDamage() {}

  // In a write, all replicas draw the same numbers.
  virtual uint64_t NextRandom() = 0;
  virtual int64_t unix_ms() const = 0;
  virtual size_t max_value_bytes() const = 0;
  // Whether SET with KEEPTTL keeps a key's lease. Older log entries detach the key.
  virtual bool KeepsLeaseWithTtl() const { return true; }
  // Whether matching a scan's pattern counts as handled data. In older log entries it does not.
  virtual bool CountsMatching() const { return true; }
  // Counts what this call has read and written so far.
  virtual uint64_t bytes_handled() const = 0;
  // Adds work that reads and writes no rows.
  virtual void Spend(uint64_t /*bytes*/) {}
};

// Has no keys and drops all writes, so a command that runs here only checks its arguments.
class EmptyStore : public Store {
 public:
  std::optional<Item> Find(std::string_view) override { return std::nullopt; }
  void Write(std::string_view, const Item&) override {}
  void Erase(std::string_view, uint64_t) override {}
  CollectionHead NewCollection() override { return {}; }
  std::optional<std::string> FindField(const CollectionHead&, std::string_view) override {
    return std::nullopt;
  }
  void WriteField(CollectionHead&, std::string_view, std::string_view) override {}
  void EraseField(CollectionHead&, std::string_view) override {}
  void WalkFields(const CollectionHead&, uint64_t, absl::FunctionRef<bool(const Field&)>) override {
  }
  void PutTreeField(const CollectionHead&, std::string_view,
                    std::optional<std::string_view>) override {}
  uint64_t NextRandom() override { return 0; }
  int64_t unix_ms() const override { return 0; }
  size_t max_value_bytes() const override { return SIZE_MAX; }
  uint64_t bytes_handled() const override { return 0; }
};

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_REDIS_STORE_H_
