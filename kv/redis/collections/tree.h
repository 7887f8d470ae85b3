// A sequence of byte strings in a B+ tree whose inner pages count the elements below each child
// (decision 50). Elements are addressed by rank, from 0. If the caller keeps them in byte order,
// they can also be searched.
//
// A tree lives for one command, and holds its changes back until Flush. If a page is missing or
// malformed, it tells the store, which voids the call. From then on walks visit nothing, At returns
// 32 zero bytes, and changes affect only size(), so that callers need no checks of their own.
#ifndef FLOTILLA_KV_REDIS_COLLECTIONS_TREE_H_
#define FLOTILLA_KV_REDIS_COLLECTIONS_TREE_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "kv/redis/store.h"
#include "kv/redis/tree_pages.h"

namespace flotilla::kv::redis {

enum class Direction : uint8_t { kForward, kBackward };

class Tree {
 public:
  // Returns whether to go on. It may read the tree, but not change it.
  using Visitor = absl::FunctionRef<bool(std::string_view element)>;

  uint64_t size() const { return head_.fields; }
  bool empty() const { return size() == 0; }

  // Precondition: rank < size().
  std::string At(uint64_t rank) const;
  // Returns the number of elements that are less than `key`.
  uint64_t LowerBound(std::string_view key) const;
  // Returns the rank of an element of an ordered tree.
  std::optional<uint64_t> RankOf(std::string_view element) const;
  // Starts at the element of rank `from`. Visits nothing if there is none.
  void Walk(uint64_t from, Direction direction, Visitor visit) const;
  // Visits the ranks at which `element` is among the first or last `limit` elements.
  void Search(std::string_view element, Direction direction, uint64_t limit,
              absl::FunctionRef<bool(uint64_t rank)> visit) const;

 protected:
  enum class Removal : uint8_t { kAtOnce, kByReaper };

  // The tree is empty, unless Open follows.
  Tree(Store& store, ValueType type) : store_(store), head_{.type = type} {}
  void Open(const CollectionHead& head, std::string_view root);

  // Replaces `count` elements from the rank `first` on.
  void Splice(uint64_t first, uint64_t count, std::span<const std::string_view> elements,
              Removal removal = Removal::kAtOnce);
  // Writes the changed pages. The caller writes the head and the root.
  void Flush();

  Store& store() const { return store_; }
  const CollectionHead& head() const { return head_; }
  const std::string& root() const { return root_; }
  void NoteDamage() const;
  bool is_damaged() const { return is_damaged_; }

 private:
  struct Page {
    std::string bytes;  // empty: the page is deleted
    bool is_changed = false;
  };
  struct Edit {
    uint64_t first;
    uint64_t count;
    std::string_view entries;
    Removal removal;
  };
  using EntryVisitor = absl::FunctionRef<bool(const PageEntry& entry)>;

  size_t PrefixBytes() const;
  // Returns null after damage. A long walk passes `scratch`, so that its pages are not all kept.
  std::string* Child(std::string_view parent, const PageEntry& entry,
                     std::string* scratch = nullptr) const;
  std::string_view ElementOf(const PageEntry& entry, std::string& scratch) const;
  bool WalkPage(std::string_view page, uint64_t from, Direction direction,
                EntryVisitor visit) const;
  bool StartsBelow(const PageEntry& entry, uint64_t rank, std::string_view key) const;

  uint64_t AddPage(std::string bytes, bool is_large_element = false);
  void DeletePage(uint64_t number) { pages_[number] = {.is_changed = true}; }
  void Drop(char level, std::string_view entries);
  void EditLeaf(std::string& page, const Edit& edit);
  void EditPage(std::string& page, Edit edit);
  // Appends the entries for a changed page to `out`: none if it is empty, several if it has to
  // split.
  void Link(uint64_t number, std::string& out);
  void AdjustHeight();

  Store& store_;
  CollectionHead head_;
  std::string root_ = std::string(1, '\0');
  mutable std::map<uint64_t, Page> pages_;
  std::vector<DroppedPages> dropped_;
  mutable bool is_damaged_ = false;
};

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_REDIS_COLLECTIONS_TREE_H_
