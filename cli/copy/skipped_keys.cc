#include "cli/copy/skipped_keys.h"

#include "cli/copy/store.h"

namespace flotilla::cli::copy {

bool SkippedKeys::Update(const std::string& key, const std::string& reason, bool is_scan) {
  const size_t bytes = sizeof(ReasonsByKey::value_type) + key.size();
  if (const auto known = reasons_.find(key); known != reasons_.end()) {
    if (known->second == reason) return false;
    if (--counts_[known->second] == 0) counts_.erase(known->second);
    reasons_.erase(known);
    bytes_ -= bytes;
  }
  if (reason.empty()) return false;
  has_overflowed_ |= bytes_ + bytes > kPageBytes;
  if (!has_overflowed_) {
    reasons_[key] = reason;
    bytes_ += bytes;
  }
  uint64_t& count = counts_[reason];
  if (!has_overflowed_ || is_scan || count == 0) ++count;
  return true;
}

std::optional<ReasonsByKey> SkippedKeys::AllIfFew() const {
  constexpr size_t kFewBytes = 16 << 10;
  if (has_overflowed_ || bytes_ > kFewBytes) return std::nullopt;
  return reasons_;
}

}  // namespace flotilla::cli::copy
