#include "server/gateway/storage_meter.h"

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
  ranges_ = next->second.KeysTo(node::Action::kWrite).ranges();
  executor_.Post([this] { BeginNextRange(); });
}

void StorageMeter::BeginNextRange() {
  if (ranges_.empty()) {
    guard_.QuotaOf(user_).SetStoredBytes(bytes_);
    return BeginNextUser();
  }
  const KeySet::Range range = std::move(ranges_.back());
  ranges_.pop_back();
  Walk({.from = range.from, .to = range.to, .count_only = true, .counts_bytes = true},
       WalkPosition(1));
}

void StorageMeter::Read(kv::ScanPage page) {
  const node::RequestContext context{.principal = std::string(node::kNodePrincipal),
                                     .deadline = guard_.clock().Now() + std::chrono::seconds(10)};
  node_.Read({.context = context,
              .level = node::ReadLevel::kStale,
              .read = {.operation = std::move(page)}},
             [this](node::ReadReply reply) { OnReply(std::move(reply)); });
}

void StorageMeter::OnPage(kv::ReadResult page) {
  bytes_ += page.count;
  walked_bytes_ += page.count;
  Continue();
}

void StorageMeter::OnDone(const node::Error& error) {
  // After an error the user keeps the last figure.
  if (!error.ok()) return BeginNextUser();
  BeginNextRange();
}

}  // namespace flotilla::server
