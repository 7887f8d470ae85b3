#include "flotilla/scan.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "flotilla/kv_client.h"

namespace flotilla {
inline namespace client_v1 {

// Closes the snapshot, unless its token is empty.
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

  void NoteUse(std::string token) {
    options_.page_token = std::move(token);
    used_at_ = std::chrono::steady_clock::now();
  }
  // The cluster drops a snapshot that is unused for a minute.
  bool IsIdle() const {
    return std::chrono::steady_clock::now() - used_at_ > std::chrono::seconds(10);
  }

 private:
  KvClient& client_;
  KeyRange range_;
  ScanOptions options_;
  std::chrono::steady_clock::time_point used_at_;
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
  if (snapshot_ != nullptr && snapshot_->IsIdle()) ExtendPage();
  current_.emplace(std::move(page_.entries[position_++]));
  return true;
}

bool ScanRange::FetchPage() {
  // The token advances only now that the page is consumed. Until here, a resumed scan would start
  // with that page.
  if (!page_.next_page_token.empty()) options_.page_token = std::move(page_.next_page_token);
  options_.limit = left_;
  StatusOr<ScanPage> page = client_->ScanPageAsync(range_, options_).get();
  position_ = 0;
  if (!page.ok()) {
    if (snapshot_ != nullptr) snapshot_->NoteUse("");
    failed_ = true;
    page_ = {};
    current_.emplace(page.status());
    return false;
  }
  page_ = *std::move(page);
  NoteFetched(page_.entries.size());
  return true;
}

void ScanRange::ExtendPage() {
  ScanOptions one = options_;
  one.page_size = 1;
  one.page_token = page_.next_page_token;
  StatusOr<ScanPage> more = client_->ScanPageAsync(range_, std::move(one)).get();
  // If the failure lasts, the next page reports it.
  if (!more.ok()) return snapshot_->NoteUse(page_.next_page_token);
  for (Entry& entry : more->entries) page_.entries.push_back(std::move(entry));
  page_.next_page_token = std::move(more->next_page_token);
  NoteFetched(more->entries.size());
}

void ScanRange::NoteFetched(size_t entries) {
  const bool limited = options_.limit != 0;
  if (limited) left_ -= std::min<uint64_t>(left_, entries);
  done_ = page_.next_page_token.empty() || (limited && left_ == 0);
  if (!options_.snapshot) return;
  if (snapshot_ == nullptr) snapshot_ = std::make_shared<Snapshot>(*client_, range_, options_);
  snapshot_->NoteUse(page_.next_page_token);
  if (done_) snapshot_.reset();
}

}  // namespace client_v1
}  // namespace flotilla
