#include "kv/redis/read_ahead.h"

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "base/limit.h"
#include "kv/redis/tree_pages.h"

namespace flotilla::kv::redis {

std::optional<uint64_t> PageOfField(const CollectionHead& head, std::string_view name) {
  if (!IsTreeType(head.type) || name.empty() || name[0] == kMemberFieldPrefix) return std::nullopt;
  return Decoder(name.substr(1)).Varint();
}

void ReadAhead::OnPage(uint64_t page, std::string_view bytes) {
  std::vector<uint64_t> children;
  if (ExpandPage(page, bytes, children, [](std::string_view) {}) && !children.empty())
    children_.push_back(std::move(children));
}

size_t ReadAhead::OnMiss(const CollectionHead& head) {
  FLOTILLA_LIMIT(uint64_t, kFieldsAhead, 1024, 1);
  FLOTILLA_LIMIT(uint64_t, kFieldBytesAhead, 1 << 20, 1);
  // A script that has used up its credit may later begin to read in order.
  if (++misses_ % 4 == 0) ++credit_;
  return std::min<uint64_t>(
      {credit_, kFieldsAhead, kFieldBytesAhead * head.fields / (head.bytes + 1)});
}

void ReadAhead::Spend(size_t fields) { credit_ -= std::min(credit_, fields); }

void ReadAhead::VisitSiblings(uint64_t page, absl::FunctionRef<bool(std::string)> visit) const {
  for (auto pages = children_.rbegin(); pages != children_.rend(); ++pages) {
    const size_t place = std::ranges::find(*pages, page) - pages->begin();
    if (place == pages->size()) continue;
    for (size_t distance = 1; distance < pages->size(); ++distance) {
      if (place + distance < pages->size() && !visit(PageField((*pages)[place + distance]))) return;
      if (distance <= place && !visit(PageField((*pages)[place - distance]))) return;
    }
    return;
  }
}

bool ReadAhead::ShouldCopyAll(const CollectionHead& head) {
  FLOTILLA_LIMIT(uint64_t, kMissesBeforeWholeCopy, 16, 2);
  constexpr uint64_t kBytesPerRoundTrip = 32 << 10;
  FLOTILLA_LIMIT(uint64_t, kWholeCollectionBytes, 8 << 20, 16);
  return misses_ >= kMissesBeforeWholeCopy &&
         head.bytes <= std::min(kWholeCollectionBytes, misses_ * kBytesPerRoundTrip) &&
         !std::exchange(has_copied_all_, true);
}

}  // namespace flotilla::kv::redis
