// What one attempt of Transact has read, and the conditions that hold while all of it is current.
//
// The first read of a key decides what the attempt sees of it. In a range that was read, every key
// without a recorded row is absent. The conditions state exactly this view: the version of each key
// and the count of each range. A version never repeats, so a range with all those rows and no more
// than their number has no other row. It does not matter when each read took place: if the
// conditions hold at one moment, the attempt has seen the state of that moment.
#ifndef FLOTILLA_CLIENT_SHELL_TRANSACT_TX_READS_H_
#define FLOTILLA_CLIENT_SHELL_TRANSACT_TX_READS_H_

#include <cstddef>
#include <map>
#include <optional>
#include <ranges>
#include <string>
#include <vector>

#include "flotilla/types.h"

namespace flotilla::client {

// The elements of a map whose keys are in the range, which must not end before it starts.
template <typename Map>
auto ElementsIn(const Map& map, const KeyRange& range) {
  return std::ranges::subrange(map.lower_bound(range.from),
                               range.to.empty() ? map.end() : map.lower_bound(range.to));
}

class TxReads {
 public:
  using Rows = std::map<std::string, std::optional<Entry>>;  // nullopt: absent

  // Whether the key, or a range with it, has been read.
  bool Has(const std::string& key) const;
  // Requires Has(key). Returns nullopt for an absent key.
  std::optional<Entry> Find(const std::string& key) const;
  const Rows& rows() const { return rows_; }
  const std::vector<KeyRange>& ranges() const { return ranges_; }

  // Requires !Has(key).
  void Add(std::string key, std::optional<Entry> entry);
  // Call it after adding the range's rows. Ranges that touch become one.
  void AddRange(KeyRange range);

  std::vector<Condition> Conditions() const;

 private:
  Rows rows_;
  std::vector<KeyRange> ranges_;  // disjoint
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SHELL_TRANSACT_TX_READS_H_
