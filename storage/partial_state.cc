#include "storage/partial_state.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace flotilla::storage {

KeyRanges::Map::const_iterator KeyRanges::From(std::string_view key) const {
  const auto next = ranges_.upper_bound(key);
  return next != ranges_.begin() && std::prev(next)->second > key ? std::prev(next) : next;
}

bool KeyRanges::Contains(std::string_view key) const {
  const auto range = From(key);
  return range != end() && range->first <= key;
}

bool KeyRanges::Overlaps(std::string_view from, std::string_view to) const {
  const auto range = From(from);
  return from < to && range != end() && range->first < to;
}

void KeyRanges::Add(std::string from, std::string to) {
  if (from >= to) return;
  auto range = ranges_.upper_bound(from);
  if (range != ranges_.begin() && std::prev(range)->second >= from) from = (--range)->first;
  for (; range != ranges_.end() && range->first <= to; range = ranges_.erase(range)) {
    if (range->second > to) to = range->second;
  }
  ranges_.emplace(std::move(from), std::move(to));
}

void KeyRanges::Add(const KeyRanges& other) {
  for (const auto& [from, to] : other) Add(from, to);
}

void KeyRanges::Remove(std::string_view from, std::string_view to) {
  while (Overlaps(from, to)) {
    const auto cut = ranges_.extract(From(from));
    if (cut.key() < from) ranges_.emplace(cut.key(), from);
    if (cut.mapped() > to) ranges_.emplace(to, cut.mapped());
  }
}

void KeyRanges::Remove(const KeyRanges& other) {
  for (const auto& [from, to] : other) Remove(from, to);
}

KeyRanges KeyRanges::Within(std::string_view from, std::string_view to) const {
  KeyRanges part;
  for (auto range = From(from); range != end() && range->first < to; ++range) {
    part.Add(std::string(std::max<std::string_view>(range->first, from)),
             std::string(std::min<std::string_view>(range->second, to)));
  }
  return part;
}

}  // namespace flotilla::storage
