#include "kv/redis/glob.h"

#include <algorithm>
#include <span>

namespace flotilla::kv::redis {

namespace {

// The bytes from `first` to `last`, in the order of `char`.
struct ByteSpan {
  char first;
  char last;
};

struct GlobPlace {
  bool is_negated = false;
  std::vector<ByteSpan> spans{};
};

// Each of these moves `at` behind the piece of the pattern that it has read.

GlobPlace ReadGlobClass(std::string_view pattern, size_t& at) {
  GlobPlace place{.is_negated = pattern.substr(at).starts_with('^')};
  for (at += place.is_negated ? 1 : 0; at < pattern.size() && pattern[at] != ']'; ++at) {
    size_t from = at;
    if (pattern[at] == '\\' && at + 1 < pattern.size()) {
      from = ++at;
    } else if (at + 2 < pattern.size() && pattern[at + 1] == '-') {
      at += 2;
    }
    const auto [first, last] = std::minmax(pattern[from], pattern[at]);
    place.spans.push_back({first, last});
  }
  at = std::min(at + 1, pattern.size());
  return place;
}

GlobPlace ReadGlobPlace(std::string_view pattern, size_t& at) {
  char wanted = pattern[at++];
  if (wanted == '[') return ReadGlobClass(pattern, at);
  if (wanted == '?') return {.is_negated = true};
  if (wanted == '\\' && at < pattern.size()) wanted = pattern[at++];
  return {.spans = {{wanted, wanted}}};
}

constexpr uint64_t BitOfPlace(size_t place) { return uint64_t{1} << (place % 64); }

}  // namespace

Glob::Glob(std::string_view pattern) : prefix_(LiteralPrefixOf(pattern)), stars_(1) {
  std::vector<GlobPlace> places;
  for (size_t at = prefix_.size(); at < pattern.size();) {
    if (pattern[at] == '*') {
      stars_.back() |= BitOfPlace(places_);
      ++at;
    } else {
      places.push_back(ReadGlobPlace(pattern, at));
      stars_.resize(++places_ / 64 + 1);
    }
  }
  if (places_ == 0) return;
  const size_t words = stars_.size();
  std::vector<uint64_t> table(row_of_.size() * words);
  std::vector<uint64_t> negated(words);
  for (size_t i = 0; i < places_; ++i) {
    if (places[i].is_negated) negated[i / 64] |= BitOfPlace(i);
    for (const auto [first, last] : places[i].spans) {
      for (int offset = 0; offset <= last - first; ++offset)
        table[static_cast<uint8_t>(first + offset) * words + i / 64] |= BitOfPlace(i);
    }
  }
  for (size_t i = 0; i < table.size(); ++i) table[i] ^= negated[i % words];
  StoreRows(table);
}

void Glob::StoreRows(const std::vector<uint64_t>& table) {
  const size_t words = stars_.size();
  for (size_t byte = 0; byte < row_of_.size(); ++byte) {
    const auto row = std::span(table).subspan(byte * words, words);
    if (byte == 0 || !std::ranges::equal(row, std::span(rows_).last(words)))
      rows_.insert(rows_.end(), row.begin(), row.end());
    row_of_[byte] = static_cast<uint8_t>(rows_.size() / words - 1);
  }
  rows_.shrink_to_fit();
}

bool Glob::Matches(std::string_view text) const {
  if (text.size() < prefix_.size() + places_ || !text.starts_with(prefix_)) return false;
  text.remove_prefix(prefix_.size());
  if (places_ == 0) return text.empty() || stars_[0] != 0;
  const size_t words = stars_.size();
  // The usual case keeps its state in a register.
  if (words == 1) {
    uint64_t state = 1;
    for (size_t i = 0; i < text.size() && state != 0; ++i)
      state = ((state & rows_[row_of_[static_cast<uint8_t>(text[i])]]) << 1) | (state & stars_[0]);
    return (state & BitOfPlace(places_)) != 0;
  }
  std::vector<uint64_t> state(words);
  state[0] = 1;
  for (const char byte : text) {
    const uint64_t* const row = &rows_[row_of_[static_cast<uint8_t>(byte)] * words];
    uint64_t carry = 0;
    for (size_t i = 0; i < words; ++i) {
      const uint64_t taken = state[i] & row[i];
      state[i] = (taken << 1) | carry | (state[i] & stars_[i]);
      carry = taken >> 63;
    }
  }
  return (state.back() & BitOfPlace(places_)) != 0;
}

}  // namespace flotilla::kv::redis
