// How a list, set, sorted set or stream is stored (decision 50). Numbers are varints.
//
//   Item::value         last_drop, the metadata's length, the metadata, the root page
//   field 'p' number    a page if the number is even, and a large element if it is odd
//   field 'm' member    in a sorted set with pages: the score, and a stamp (MemberRow).
//                       A long member has its first 256 bytes and its SHA-256 in the name, and
//                       the rest after the stamp, so that its tombstone is small.
//
//   page                a byte for its level, which is 0 in a leaf, and then entries
//   entry               2 * length, a small element
//                       2 * length + 1, a prefix, number, count, bytes
//
// The second kind of entry refers to a large element in a leaf, and to a child in other pages.
#ifndef FLOTILLA_KV_REDIS_TREE_PAGES_H_
#define FLOTILLA_KV_REDIS_TREE_PAGES_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "base/coding.h"
#include "kv/redis/store.h"

namespace flotilla::kv::redis {

struct PageEntry {
  std::string_view text;  // the element, or a prefix of the first one that `page` leads to
  uint64_t page = 0;      // 0: the element is here
  uint64_t count = 0;     // of elements
  uint64_t bytes = 0;     // their total length
};

void PutPageEntry(std::string& out, const PageEntry& entry);

// Every command scans pages, so short numbers are decoded without a call.
[[gnu::always_inline]] inline uint64_t TakeVarint(Decoder& in) {
  const std::string_view rest = in.rest();
  uint64_t value = 0;
#pragma GCC unroll 4
  for (size_t i = 0; i < 4; ++i) {
    if (i == rest.size()) break;
    const uint64_t byte = static_cast<uint8_t>(rest[i]);
    value |= (byte & 0x7f) << (7 * i);
    if (byte >= 0x80) continue;
    in.Raw(i + 1);
    return value;
  }
  // The copy lets the compiler keep `in` in registers.
  Decoder copy = in;
  value = copy.Varint();
  in = copy;
  return value;
}

[[gnu::always_inline]] inline PageEntry TakePageEntry(Decoder& in) {
  const uint64_t tag = TakeVarint(in);
  const std::string_view text = in.Raw(tag / 2);
  if (tag % 2 == 0) return {text, 0, 1, text.size()};
  return {text, TakeVarint(in), TakeVarint(in), TakeVarint(in)};
}

inline bool IsLargeElement(uint64_t page) { return page % 2 == 1; }
std::string PageField(uint64_t page);

// Takes one step of a traversal in no particular order: visits the elements that are in `bytes`
// itself, and appends the pages that it refers to. The root counts as page 0. Returns false if the
// page is malformed.
bool ExpandPage(uint64_t page, std::string_view bytes, std::vector<uint64_t>& pages,
                absl::FunctionRef<void(std::string_view element)> visit);

struct TreeRoot {
  uint64_t last_drop = 0;  // the stamp of the newest DroppedPages
  std::string_view metadata;
  std::string_view page;  // empty if the value is malformed
};
std::string EncodeTreeRoot(const TreeRoot& root);
TreeRoot DecodeTreeRoot(std::string_view value);

// An element of a sorted set is a score of this length, followed by the member.
inline constexpr size_t kStoredScoreBytes = 8;

// The row outlives a member that was dropped with its page, until the reaper gets there. The stamp
// tells the reaper whether the member has been added again since.
struct MemberRow {
  std::string_view score;
  uint64_t stamp = 0;     // CollectionHead::added when the row was written
  std::string_view rest;  // the part of the member that the name lacks
};
inline bool HasMemberRows(const CollectionHead& head) {
  return head.type == ValueType::kSortedSet && head.added > 0;
}
inline constexpr char kMemberFieldPrefix = 'm';
std::string MemberField(std::string_view member);
std::string MemberFieldOf(std::string_view element);
std::string MemberOfField(std::string_view name, std::string_view value);
std::string EncodeMemberRow(std::string_view element, uint64_t stamp);
MemberRow DecodeMemberRow(std::string_view value);

// No field of a tree exceeds the limit for values by more than this.
inline constexpr size_t kTreeFieldExtraBytes = 8 << 10;

// Visits the fields that a copy of a tree needs, which leaves out those that await the reaper.
// `value` is Item::value. Returns false if a page is missing or malformed.
bool ForEachTreeField(const CollectionHead& head, std::string_view value,
                      absl::FunctionRef<std::optional<std::string>(std::string_view name)> find,
                      absl::FunctionRef<void(std::string_view name, std::string_view value)> visit);

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_REDIS_TREE_PAGES_H_
