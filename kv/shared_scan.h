// A page of a scan that several shards read, and that is then merged (node/merged_scans.h).
//
// The merged page ends where the first shard's part ends, and the next page would read all later
// rows again. So the shards share their ends, and each stops where the others have.
#ifndef FLOTILLA_KV_SHARED_SCAN_H_
#define FLOTILLA_KV_SHARED_SCAN_H_

#include <optional>
#include <string>
#include <utility>

#include "kv/commands/reads.h"

namespace flotilla::kv {

// Not thread-safe: a read on another thread gets a copy.
class SharedScan {
 public:
  // The page must be valid.
  explicit SharedScan(ScanPage page) : page_(std::move(page)) {}

  const ScanPage& page() const { return page_; }

  // The second earliest resume key of a full part, or null. The earliest may belong to a shard that
  // has most of the keys, and that will be asked for more.
  const std::string* end() const { return second_.has_value() ? &*second_ : nullptr; }

  void OnFullPart(const std::string& resume_key) {
    const auto is_before = [&](const std::optional<std::string>& other) {
      return !other.has_value() || (page_.reverse ? *other < resume_key : resume_key < *other);
    };
    if (is_before(second_)) second_ = resume_key;
    if (is_before(first_)) std::swap(first_, second_);
  }

 private:
  ScanPage page_;
  std::optional<std::string> first_;
  std::optional<std::string> second_;
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_SHARED_SCAN_H_
