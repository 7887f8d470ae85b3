// Decides what the copy of a collection fetches besides a missing field, to save round trips. It
// fetches more while that proves useful, so the waste stays in proportion to what a script uses.
#ifndef FLOTILLA_KV_REDIS_READ_AHEAD_H_
#define FLOTILLA_KV_REDIS_READ_AHEAD_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "kv/redis/store.h"

namespace flotilla::kv::redis {

// Returns nullopt unless the field is a page or a large element of a tree.
std::optional<uint64_t> PageOfField(const CollectionHead& head, std::string_view name);

class ReadAhead {
 public:
  // Takes each copied page. The root is page 0.
  void OnPage(uint64_t page, std::string_view bytes);
  // A field that was fetched in advance has been used.
  void OnHit() { credit_ += 3; }
  // Returns how many fields may come with the missing one.
  size_t OnMiss(const CollectionHead& head);
  void Spend(size_t fields);

  // Visits the fields of the pages with the same parent, nearest first, while `visit` returns true.
  void VisitSiblings(uint64_t page, absl::FunctionRef<bool(std::string field)> visit) const;
  // Returns true once, when the misses have cost about as much as a copy of all fields would.
  bool ShouldCopyAll(const CollectionHead& head);

 private:
  std::vector<std::vector<uint64_t>> children_;  // of each copied page that has any
  size_t credit_ = 2;
  uint64_t misses_ = 0;
  bool has_copied_all_ = false;
};

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_REDIS_READ_AHEAD_H_
