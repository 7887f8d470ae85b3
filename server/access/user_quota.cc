#include "server/access/user_quota.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/api/errors.h"

namespace flotilla::server {

namespace {

void Draw(MonoTime& full_at, uint64_t amount, uint64_t per_second, MonoTime now) {
  constexpr Duration kDebtMax = std::chrono::hours(24);
  if (per_second == 0) return;
  full_at = std::min(std::max(full_at, now) + Duration(amount * std::nano::den / per_second),
                     now + kDebtMax);
}

}  // namespace

void UserQuota::SetLimits(const UserLimits& limits) {
  if (limits.requests_per_second != limits_.requests_per_second) requests_full_at_ = {};
  if (limits.bytes_per_second != limits_.bytes_per_second) bytes_full_at_ = {};
  if (limits.stored_bytes == 0) stored_bytes_ = 0;
  limits_ = limits;
}

std::optional<node::Error> UserQuota::Take(uint64_t requests, uint64_t bytes, MonoTime now) {
  const Duration wait = std::max(requests_full_at_, bytes_full_at_) - (now + limits_.burst);
  if (wait > Duration::zero()) {
    // The hints form a queue, so that many callers do not all come back for one place.
    Draw(hinted_until_, requests, limits_.requests_per_second, now);
    hinted_until_ = std::min(hinted_until_, now + std::chrono::seconds(1));
    const bool by_bytes = bytes_full_at_ > requests_full_at_;
    return node::RateLimited(
        absl::StrCat("the user is limited to ",
                     by_bytes ? limits_.bytes_per_second : limits_.requests_per_second,
                     by_bytes ? " bytes" : " requests", " a second on each node"),
        std::max(wait, hinted_until_ - now));
  }
  Add(requests, bytes, now);
  return std::nullopt;
}

void UserQuota::Add(uint64_t requests, uint64_t bytes, MonoTime now) {
  Draw(requests_full_at_, requests, limits_.requests_per_second, now);
  Draw(bytes_full_at_, bytes, limits_.bytes_per_second, now);
}

std::optional<node::Error> UserQuota::Connect(const std::string& address) {
  if (limits_.connections > 0 && calls_.size() >= limits_.connections &&
      !calls_.contains(address)) {
    return node::QuotaExceeded(
        absl::StrCat("the user is limited to ", limits_.connections, " connections on each node"));
  }
  ++calls_[address];
  return std::nullopt;
}

void UserQuota::Disconnect(const std::string& address) {
  if (--calls_[address] == 0) calls_.erase(address);
}

std::optional<node::Error> UserQuota::RefuseGrowth() const {
  if (limits_.stored_bytes == 0 || stored_bytes_ < limits_.stored_bytes) return std::nullopt;
  return node::QuotaExceeded(absl::StrCat("the user stores ", stored_bytes_,
                                          " bytes and is limited to ", limits_.stored_bytes,
                                          "; delete some keys"));
}

}  // namespace flotilla::server
