// The keys and ranges that requests use, for telling which of them are in each other's way.
#ifndef FLOTILLA_NODE_TXN_FOOTPRINT_H_
#define FLOTILLA_NODE_TXN_FOOTPRINT_H_

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "kv/commands/definition.h"
#include "kv/history.h"

namespace flotilla::node {

// A kv::KeyUse that owns its strings.
struct UsedKeys {
  explicit UsedKeys(const kv::KeyUse& use) : access(use.access), key(use.key) {
    if (use.range_end != nullptr) range_end = *use.range_end;
  }

  kv::KeyUse AsUse() const { return {access, key, range_end ? &*range_end : nullptr}; }
  bool writes() const { return access != kv::Access::kRead; }
  bool Has(std::string_view other) const {
    return range_end ? kv::IsInRange(other, key, *range_end) : other == key;
  }

  kv::Access access;
  std::string key;
  std::optional<std::string> range_end;
};

// The union of what several requests use. It refers to their lists, which must outlive it.
class Footprint {
 public:
  void Add(const std::vector<UsedKeys>& uses) {
    for (const UsedKeys& use : uses) {
      if (use.range_end.has_value()) {
        ranges_.push_back(&use);
      } else {
        keys_[use.key] |= use.writes();
      }
    }
  }

  // Whether both use a key, and one of them writes it.
  bool Conflicts(const std::vector<UsedKeys>& uses) const {
    return std::ranges::any_of(uses, [this](const UsedKeys& use) { return Conflicts(use); });
  }

 private:
  bool Conflicts(const UsedKeys& use) const {
    const auto meets_range = [&use](const UsedKeys* range) {
      return (range->writes() || use.writes()) && (range->Has(use.key) || use.Has(range->key));
    };
    const auto meets_key = [&use](const auto& key) {
      return (key.second || use.writes()) && use.Has(key.first);
    };
    if (std::ranges::any_of(ranges_, meets_range)) return true;
    if (use.range_end.has_value()) return std::ranges::any_of(keys_, meets_key);
    const auto same = keys_.find(use.key);
    return same != keys_.end() && meets_key(*same);
  }

  absl::flat_hash_map<std::string_view, bool> keys_;  // true: it is written
  std::vector<const UsedKeys*> ranges_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_TXN_FOOTPRINT_H_
