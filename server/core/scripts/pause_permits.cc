#include "server/core/scripts/pause_permits.h"

#include <utility>

#include "base/limit.h"

namespace flotilla::server::scripts {

bool PausePermits::TryTake(const std::string& user) {
  FLOTILLA_LIMIT(size_t, kPausedPerUser, 64, 1);
  // Beyond this, each user gets only one.
  FLOTILLA_LIMIT(size_t, kPausedPerNode, 256, 1);
  MutexLock lock(mu_);
  size_t& taken = taken_[user];
  if (taken >= (total_ < kPausedPerNode ? kPausedPerUser : 1)) return false;
  ++taken;
  ++total_;
  return true;
}

void PausePermits::Take(const std::string& user, Task granted) {
  if (TryTake(user)) return granted();
  waiting_.emplace(user, std::move(granted));
}

void PausePermits::Return(const std::string& user) {
  if (waiting_.contains(user)) return waiting_.extract(waiting_.lower_bound(user)).mapped()();
  MutexLock lock(mu_);
  --total_;
  if (--taken_.at(user) == 0) taken_.erase(user);
}

}  // namespace flotilla::server::scripts
