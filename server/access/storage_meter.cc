#include "server/access/storage_meter.h"

#include <algorithm>
#include <utility>

namespace flotilla::server {

void StorageMeter::BeginNextUser() {
  const MonoTime now = guard_.clock().Now();
  if (user_.empty()) round_began_ = now;
  const auto& accounts = guard_.policy().accounts;
  const auto next = std::find_if(accounts.upper_bound(user_), accounts.end(), [](const auto& one) {
    return one.second.limits.stored_bytes > 0;
  });
  if (next == accounts.end()) {
    // A round with few bytes was slow for other reasons, such as an election, and has cost little.
    const Duration work =
        std::min<Duration>(now - round_began_, Duration(20 * std::exchange(walked_bytes_, 0)));
    user_.clear();
    executor_.PostAt(now + std::max<Duration>(std::chrono::seconds(1), 50 * work),
                     [this] { BeginNextUser(); });
    return;
  }
  user_ = next->first;
  bytes_ = 0;
  pages_.clear();
  for (const KeySet::Range& range : next->second.KeysTo(node::Action::kWrite).ranges()) {
    pages_.push_back({.from = range.from,
                      .to = range.to,
                      .count_only = true,
                      .slots = sharding::Arc(),
                      .counts_bytes = true});
  }
  executor_.Post([this] { ReadPage(); });
}

void StorageMeter::ReadPage() {
  if (pages_.empty()) {
    guard_.QuotaOf(user_).SetStoredBytes(bytes_);
    return BeginNextUser();
  }
  const node::RequestContext context{.principal = std::string(node::kNodePrincipal),
                                     .deadline = guard_.clock().Now() + std::chrono::seconds(10)};
  node_.Read(
      {.context = context, .level = node::ReadLevel::kStale, .read = {.operation = pages_.back()}},
      [this](const node::ReadReply& reply) {
        // The user keeps the last figure.
        if (!reply.error.ok()) return BeginNextUser();
        OnPage(reply.result);
        ReadPage();
      });
}

// A page covers only the slots of the shard that has answered.
void StorageMeter::OnPage(const kv::ReadResult& page) {
  bytes_ += page.count;
  walked_bytes_ += page.count;
  kv::ScanPage read = pages_.back();
  if (page.arc->last < read.slots->last) {
    pages_.back().slots->first.value = page.arc->last.value + 1;
    read.slots->last = page.arc->last;
  } else {
    pages_.pop_back();
  }
  if (!page.resume_key.has_value()) return;
  read.from = *page.resume_key;
  pages_.push_back(std::move(read));
}

}  // namespace flotilla::server
