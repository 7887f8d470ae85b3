#include "client/shell/transact/tx_reads.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/check.h"

namespace flotilla::client {

bool TxReads::Has(const std::string& key) const {
  return rows_.contains(key) || std::ranges::any_of(ranges_, [&key](const KeyRange& range) {
           return key >= range.from && (range.to.empty() || key < range.to);
         });
}

std::optional<Entry> TxReads::Find(const std::string& key) const {
  const auto found = rows_.find(key);
  return found == rows_.end() ? std::nullopt : found->second;
}

void TxReads::Add(std::string key, std::optional<Entry> entry) {
  const bool is_new = rows_.emplace(std::move(key), std::move(entry)).second;
  FLOTILLA_CHECK(is_new);
}

void TxReads::AddRange(KeyRange range) {
  const auto ends_before = [](const KeyRange& a, const KeyRange& b) {
    return !a.to.empty() && a.to < b.from;
  };
  std::vector<KeyRange> separate;
  for (KeyRange& other : ranges_) {
    if (ends_before(other, range) || ends_before(range, other)) {
      separate.push_back(std::move(other));
      continue;
    }
    range.from = std::min(range.from, other.from);
    range.to = range.to.empty() || other.to.empty() ? "" : std::max(range.to, other.to);
  }
  separate.push_back(std::move(range));
  ranges_ = std::move(separate);
}

std::vector<Condition> TxReads::Conditions() const {
  std::vector<Condition> conditions;
  conditions.reserve(rows_.size() + ranges_.size());
  for (const auto& [key, entry] : rows_) {
    conditions.push_back(Condition::VersionIs(key, entry.has_value() ? entry->version : 0));
  }
  for (const KeyRange& range : ranges_) {
    uint64_t count = 0;
    for (const auto& [key, entry] : ElementsIn(rows_, range)) count += entry.has_value() ? 1 : 0;
    conditions.push_back(Condition::RangeCount(range, count));
  }
  return conditions;
}

}  // namespace flotilla::client
