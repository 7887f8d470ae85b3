#include "cli/copy/store.h"

#include <algorithm>

#include "base/status_macros.h"

namespace flotilla::cli::copy {

size_t Item::ByteSize() const {
  size_t bytes = value.size();
  for (const auto& field : fields)
    bytes += sizeof(field) + field.first.size() + field.second.size();
  return bytes;
}

bool IsExcluded(const Prefixes& excluded, const std::string& key) {
  return key.starts_with(kStatePrefix) ||
         std::ranges::any_of(excluded,
                             [&](const std::string& prefix) { return key.starts_with(prefix); });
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

size_t NextPageSize(size_t count, size_t bytes, size_t most) {
  return std::clamp<size_t>(count * kPageBytes / std::max(bytes, kPageBytes / 4), 1, most);
}

absl::StatusOr<FieldPage> Store::ReadFields(const std::string&, const std::string&, size_t) {
  return absl::UnimplementedError("this store has no hashes");
}

absl::StatusOr<std::vector<std::string>> Store::FindAbsent(Keys keys) {
  std::vector<std::string> absent;
  ItemReader reader(*this, keys);
  for (const std::string& key : keys) {
    FLOTILLA_ASSIGN_OR_RETURN(const Item item, reader.Next());
    if (item.kind == Item::Kind::kAbsent) absent.push_back(key);
  }
  return absent;
}

absl::StatusOr<Item> ItemReader::Next() {
  constexpr int kMaxReads = 100;
  for (int reads = 0; next_ == page_.size(); ++reads) {
    if (reads == kMaxReads) return absl::AbortedError("a key keeps changing its type");
    FLOTILLA_ASSIGN_OR_RETURN(page_, store_.Read(unread_));
    unread_ = unread_.subspan(page_.size());
    next_ = 0;
  }
  return std::move(page_[next_++]);
}

absl::Status ForEachField(Store& store, const std::string& key, const Item& hash,
                          const FieldVisitor& visit) {
  constexpr size_t kMaxFields = 2000;
  for (const auto& [name, value] : hash.fields) FLOTILLA_RETURN_IF_ERROR(visit(name, value));
  if (hash.kind != Item::Kind::kLargeHash) return absl::OkStatus();
  FieldPage page;
  size_t count = 2;
  do {
    FLOTILLA_ASSIGN_OR_RETURN(page, store.ReadFields(key, page.cursor, count));
    size_t bytes = 0;
    for (const auto& [name, value] : page.fields) {
      bytes += name.size() + value.size();
      FLOTILLA_RETURN_IF_ERROR(visit(name, value));
    }
    count = NextPageSize(count, bytes, kMaxFields);
  } while (!page.cursor.empty());
  return absl::OkStatus();
}

}  // namespace flotilla::cli::copy
