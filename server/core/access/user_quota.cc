#include "server/core/access/user_quota.h"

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
  for (Buckets* const buckets : {&general_, &of_leases_}) {
    if (limits.requests_per_second != limits_.requests_per_second) buckets->requests_full_at = {};
    if (limits.bytes_per_second != limits_.bytes_per_second) buckets->bytes_full_at = {};
  }
  if (limits.stored_bytes == 0) stored_bytes_ = 0;
  limits_ = limits;
}

std::optional<node::Error> UserQuota::Take(uint64_t requests, uint64_t bytes, MonoTime now) {
  return Take(general_, requests, bytes, now);
}

std::optional<node::Error> UserQuota::TakeForLease(uint64_t bytes, MonoTime now) {
  return Take(of_leases_, 1, bytes, now);
}

std::optional<node::Error> UserQuota::Take(Buckets& buckets, uint64_t requests, uint64_t bytes,
                                           MonoTime now) const {
  const Duration wait =
      std::max(buckets.requests_full_at, buckets.bytes_full_at) - (now + limits_.burst);
  if (wait > Duration::zero()) {
    // The hints form a queue, so that many callers do not all come back for one place.
    Draw(buckets.hinted_until, requests, limits_.requests_per_second, now);
    buckets.hinted_until = std::min(buckets.hinted_until, now + std::chrono::seconds(1));
    const bool by_bytes = buckets.bytes_full_at > buckets.requests_full_at;
    return node::RateLimited(
        absl::StrCat("the user is limited to ",
                     by_bytes ? limits_.bytes_per_second : limits_.requests_per_second,
                     by_bytes ? " bytes" : " requests", " a second on each node"),
        std::max(wait, buckets.hinted_until - now));
  }
  Add(buckets, requests, bytes, now);
  return std::nullopt;
}

void UserQuota::Add(uint64_t requests, uint64_t bytes, MonoTime now) {
  Add(general_, requests, bytes, now);
}

void UserQuota::Add(Buckets& buckets, uint64_t requests, uint64_t bytes, MonoTime now) const {
  Draw(buckets.requests_full_at, requests, limits_.requests_per_second, now);
  Draw(buckets.bytes_full_at, bytes, limits_.bytes_per_second, now);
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
