#include "server/core/redis/user_turns.h"

#include <algorithm>
#include <utility>

#include "base/limit.h"

namespace flotilla::server::redis {

namespace {

FLOTILLA_LIMIT(Duration, kUserTurn, 4ms, 4us);
// Makes turns end in the simulator too, where work takes no time.
constexpr Duration kTimePerStep = 1us;

}  // namespace

bool UserTurns::Repeat(const std::string& user, absl::FunctionRef<bool()> step) {
  Duration& used = turns_[user].used;
  const MonoTime began = clock_.Now() - used;
  while (used < kUserTurn) {
    const bool has_more = step();
    // A step may contain another Repeat, whose time must not count twice.
    used = std::max<Duration>(used + kTimePerStep, clock_.Now() - began);
    if (!has_more) return true;
  }
  return false;
}

void UserTurns::Await(const std::string& user, Task resume) {
  turns_[user].waiting.push_back(std::move(resume));
  BeginTurnsSoon();
}

void UserTurns::Run(const std::string& user, Task work) {
  const auto once = [&work] {
    work();
    return false;
  };
  if (Repeat(user, once)) return;
  Await(user, [this, user, work = std::move(work)]() mutable { Run(user, std::move(work)); });
}

void UserTurns::BeginTurnsSoon() {
  if (!std::exchange(is_posted_, true)) executor_.Post(lifetime_.Guard([this] { BeginTurns(); }));
}

void UserTurns::BeginTurns() {
  is_posted_ = false;
  std::erase_if(turns_, [](const auto& each) { return each.second.waiting.empty(); });
  for (auto& [user, turn] : turns_) {
    turn.used = {};
    while (!turn.waiting.empty() && turn.used < kUserTurn) {
      Task resume = std::move(turn.waiting.front());
      turn.waiting.pop_front();
      resume();
    }
    if (!turn.waiting.empty()) BeginTurnsSoon();
  }
}

}  // namespace flotilla::server::redis
