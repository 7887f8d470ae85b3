// A state of which only some rows are known, such as what is left of a damaged engine.
#ifndef FLOTILLA_STORAGE_PARTIAL_STATE_H_
#define FLOTILLA_STORAGE_PARTIAL_STATE_H_

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/check.h"
#include "storage/engine.h"

namespace flotilla::storage {

// The smallest key that is greater than `key`.
inline std::string KeyAfter(std::string_view key) { return std::string(key) + '\0'; }

// A set of row keys, held as ranges [from, to) that neither overlap nor touch.
class KeyRanges {
 public:
  using Map = std::map<std::string, std::string, std::less<>>;

  KeyRanges() = default;
  KeyRanges(std::string from, std::string to) { Add(std::move(from), std::move(to)); }
  // Has the key of every row that kv/ stores.
  static KeyRanges All() { return {KeyAfter(""), "\xff"}; }

  void Add(std::string from, std::string to);
  void Add(const KeyRanges& other);
  void Remove(std::string_view from, std::string_view to);
  void Remove(const KeyRanges& other);
  KeyRanges Within(std::string_view from, std::string_view to) const;

  bool Contains(std::string_view key) const;
  bool Overlaps(std::string_view from, std::string_view to) const;
  // The first range that ends after `key`.
  Map::const_iterator From(std::string_view key) const;

  Map::const_iterator begin() const { return ranges_.begin(); }
  Map::const_iterator end() const { return ranges_.end(); }
  bool empty() const { return ranges_.empty(); }
  friend bool operator==(const KeyRanges&, const KeyRanges&) = default;

 private:
  Map ranges_;
};

// Every row that `rows` has is current. Within `unknown`, the state may have further rows.
struct PartialState {
  std::shared_ptr<const StateReader> rows;  // its iterators move only forward
  KeyRanges unknown;
};

class ForwardIterator : public RowIterator {
 public:
  void SeekForPrev(std::string_view) final { Prev(); }
  void Prev() final { FLOTILLA_CHECK_MSG(false, "this iterator moves only forward"); }
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_PARTIAL_STATE_H_
