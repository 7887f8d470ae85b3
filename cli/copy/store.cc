#include "cli/copy/store.h"

#include <algorithm>
#include <iterator>

#include "base/status_macros.h"
#include "cli/io/client_port.h"

namespace flotilla::cli::copy {

size_t Item::ByteSize() const {
  size_t bytes = value.size();
  for (const Element& element : elements) {
    bytes += sizeof(Element) + element.size() * sizeof(std::string) + backup::ElementBytes(element);
  }
  return bytes;
}

absl::StatusOr<bool> Item::TakeFirstPage(absl::StatusOr<backup::CollectionPage> page,
                                         const Clock& clock) {
  if (absl::IsAborted(page.status())) return false;
  if (absl::IsNotFound(page.status())) {
    *this = Item();
    return true;
  }
  if (page.status() == backup::ElementTooLarge()) {
    *this = Unsupported(kLargeValueReason);
    return true;
  }
  FLOTILLA_RETURN_IF_ERROR(page.status());
  kind = page->is_last ? Kind::kCollection : Kind::kLargeCollection;
  if (page->is_last) elements = std::move(page->elements);
  if (page->ttl_ms >= 0) expiry = ExpiryAfter(clock, page->ttl_ms);
  has_consumer_groups = page->has_consumer_groups;
  return true;
}

bool IsExcluded(const Prefixes& excluded, const std::string& key) {
  return key.starts_with(kStatePrefix) ||
         std::ranges::any_of(excluded,
                             [&](const std::string& prefix) { return key.starts_with(prefix); });
}

void DropExcluded(const Prefixes& excluded, std::vector<std::string>& keys) {
  std::erase_if(keys, [&](const std::string& key) { return IsExcluded(excluded, key); });
}

bool IsTargetFull(const absl::Status& status) {
  const Status error = FromAbsl(status);
  return error.reason() == reason::kDiskFull || error.reason() == reason::kQuotaExceeded;
}

Expiry ExpiryAfter(const Clock& clock, int64_t ttl_ms) {
  // Longer TTLs could overflow in the target. They count as equal, on any machine's clock.
  constexpr Millis kLongest = Millis::max() / 4;
  if (Millis(ttl_ms) > kLongest / 2) return Expiry(kLongest);
  return std::chrono::ceil<Millis>(clock.Now()) + Millis(ttl_ms);
}

Millis TimeUntil(const Clock& clock, Expiry expiry) {
  return expiry - std::chrono::floor<Millis>(clock.Now());
}

absl::Status Store::ReadElements(const std::string&, kv::ValueType, const ElementVisitor&) {
  return absl::UnimplementedError("this store has no collections");
}

absl::StatusOr<std::vector<std::string>> FindUnlisted(
    Keys keys, const std::function<absl::StatusOr<KeyPage>(const KeyRange&)>& list) {
  std::vector<std::string> absent;
  while (!keys.empty()) {
    absl::StatusOr<KeyPage> listed = list({keys.front(), keys.back() + '\0'});
    // Flotilla refuses a bound that is too long for one of its keys.
    if (absl::IsInvalidArgument(listed.status()) &&
        StdView(listed.status().message()).starts_with("a range's")) {
      const bool is_first = keys.front().size() >= keys.back().size();
      absent.push_back(is_first ? keys.front() : keys.back());
      keys = keys.subspan(is_first ? 1 : 0, keys.size() - 1);
      continue;
    }
    FLOTILLA_ASSIGN_OR_RETURN(const KeyPage page, std::move(listed));
    const auto end = page.cursor.empty() ? keys.end() : std::ranges::lower_bound(keys, page.cursor);
    std::ranges::set_difference(Keys(keys.begin(), end), page.keys, std::back_inserter(absent));
    keys = Keys(end, keys.end());
  }
  return absent;
}

absl::StatusOr<Item> ItemReader::Next() {
  constexpr int kMaxReads = 100;
  for (int reads = 0; next_ == page_.size(); ++reads) {
    if (reads == kMaxReads) return absl::AbortedError("a key keeps changing its type");
    FLOTILLA_ASSIGN_OR_RETURN(page_, coming_());
    unread_ = unread_.subspan(page_.size());
    next_ = 0;
    StartNext();
  }
  return std::move(page_[next_++]);
}

absl::Status ForEachElement(Store& store, const std::string& key, const Item& item,
                            const ElementVisitor& visit) {
  for (const Element& element : item.elements) FLOTILLA_RETURN_IF_ERROR(visit(element));
  if (item.kind != Item::Kind::kLargeCollection) return absl::OkStatus();
  // The store would report the visitor's error as its own.
  absl::Status visited;
  const absl::Status read = store.ReadElements(
      key, item.type, [&](Element element) { return visited = visit(std::move(element)); });
  return visited.ok() ? read : visited;
}

}  // namespace flotilla::cli::copy
