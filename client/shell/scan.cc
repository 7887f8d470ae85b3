#include "flotilla/scan.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "flotilla/kv_client.h"

namespace flotilla {
inline namespace client_v1 {

// Closes the snapshot that the page token in its options names, unless that token is empty.
class ScanRange::Snapshot {
 public:
  Snapshot(KvClient& client, KeyRange range, ScanOptions options)
      : client_(client), range_(std::move(range)), options_(std::move(options)) {}
  Snapshot(const Snapshot&) = delete;
  Snapshot& operator=(const Snapshot&) = delete;
  ~Snapshot() {
    if (options_.page_token.empty()) return;
    (void)client_.CloseSnapshotAsync(std::move(range_), std::move(options_));
  }

  void Release() { options_.page_token.clear(); }

  // A shard drops a view that is unused for a minute. The first page uses all shards of the range.
  void KeepAlive() {
    const auto now = std::chrono::steady_clock::now();
    if (options_.page_token.empty() || now - used_at_ < std::chrono::seconds(10)) return;
    used_at_ = now;
    ScanOptions one_key = options_;
    one_key.page_size = 1;
    one_key.keys_only = one_key.keep_snapshot = true;
    // If a failure lasts, the next read reports it.
    (void)client_.ScanPageAsync(range_, std::move(one_key)).get();
  }

 private:
  KvClient& client_;
  KeyRange range_;
  ScanOptions options_;
  std::chrono::steady_clock::time_point used_at_ = std::chrono::steady_clock::now();
};

ScanRange::ScanRange(KvClient& client, KeyRange range, ScanOptions options)
    : client_(&client),
      range_(std::move(range)),
      options_(std::move(options)),
      left_(options_.limit) {}

bool ScanRange::Advance() {
  if (failed_) return false;
  while (position_ == page_.entries.size()) {
    if (done_) return false;
    if (!FetchPage()) return true;
  }
  KeepSnapshotAlive();
  current_.emplace(std::move(page_.entries[position_++]));
  return true;
}

bool ScanRange::FetchPage() {
  // The token advances only now that the page is consumed. Until here, a resumed scan would start
  // with that page.
  if (!page_.next_page_token.empty()) options_.page_token = std::move(page_.next_page_token);
  options_.limit = left_;
  const internal::BlockingCall blocking(client_);
  StatusOr<ScanPage> page = client_->ScanPageAsync(range_, options_).get();
  position_ = 0;
  if (!page.ok()) {
    if (snapshot_ != nullptr) snapshot_->Release();
    failed_ = true;
    page_ = {};
    current_.emplace(page.status());
    return false;
  }
  page_ = *std::move(page);
  NoteFetched(page_.entries.size());
  return true;
}

void ScanRange::KeepSnapshotAlive() {
  if (snapshot_ != nullptr) snapshot_->KeepAlive();
}

void ScanRange::NoteFetched(size_t entries) {
  const bool limited = options_.limit != 0;
  if (limited) left_ -= std::min<uint64_t>(left_, entries);
  done_ = page_.next_page_token.empty() || (limited && left_ == 0);
  if (!options_.snapshot) return;
  if (snapshot_ == nullptr) {
    ScanOptions first_page = options_;
    first_page.page_token = page_.snapshot_token;
    snapshot_ = std::make_shared<Snapshot>(*client_, range_, std::move(first_page));
  }
  if (!done_ || options_.keep_snapshot) return;
  // ScanPageAsync has closed the snapshot if that was its last page.
  if (page_.next_page_token.empty()) snapshot_->Release();
  snapshot_.reset();
}

}  // namespace client_v1
}  // namespace flotilla
