// Divides a limit among users without knowing how many there are (docs/security.md, "Shared
// limits"). Callers without a login count as one user, whose name is empty.
#ifndef FLOTILLA_BASE_FAIR_SHARE_H_
#define FLOTILLA_BASE_FAIR_SHARE_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <string>
#include <string_view>

#include "base/check.h"

namespace flotilla {

// Returns how much more a user may take who holds `own` of `total`. What the others hold counts for
// three quarters. So a single user gets the whole limit, the next one still gets a quarter of it,
// and all together stay below four thirds. The rule is part of the log's meaning.
constexpr uint64_t RoomFor(uint64_t own, uint64_t total, uint64_t limit) {
  return limit - std::min(limit, total - (total - own) / 4);
}

struct Usage {
  static constexpr uint64_t kUnlimited = std::numeric_limits<uint64_t>::max();

  uint64_t count = 0;
  uint64_t bytes = 0;

  void operator+=(const Usage& more) {
    count += more.count;
    bytes += more.bytes;
  }
  void operator-=(const Usage& less) {
    FLOTILLA_CHECK(less.count <= count && less.bytes <= bytes);
    count -= less.count;
    bytes -= less.bytes;
  }
  friend bool operator==(const Usage&, const Usage&) = default;
};

constexpr bool HasRoomFor(const Usage& own, const Usage& total, const Usage& limit) {
  return RoomFor(own.count, total.count, limit.count) > 0 &&
         RoomFor(own.bytes, total.bytes, limit.bytes) > 0;
}

class UsageByUser {
 public:
  void Add(const std::string& user, const Usage& usage) {
    if (usage == Usage()) return;
    users_[user] += usage;
    total_ += usage;
  }
  void Remove(std::string_view user, const Usage& usage) {
    if (usage == Usage()) return;
    const auto found = users_.find(user);
    FLOTILLA_CHECK(found != users_.end());
    found->second -= usage;
    total_ -= usage;
    if (found->second == Usage()) users_.erase(found);
  }

  const Usage& total() const { return total_; }
  Usage Of(std::string_view user) const {
    const auto found = users_.find(user);
    return found == users_.end() ? Usage() : found->second;
  }
  bool HasRoom(std::string_view user, const Usage& limit) const {
    return HasRoomFor(Of(user), total_, limit);
  }
  // Returns the user who holds the most. Precondition: somebody holds something.
  const std::string& Largest(uint64_t Usage::*measure) const {
    FLOTILLA_CHECK(!users_.empty());
    const auto held = [measure](const auto& user) { return user.second.*measure; };
    return std::ranges::max_element(users_, {}, held)->first;
  }

 private:
  std::map<std::string, Usage, std::less<>> users_;  // none holds nothing
  Usage total_;
};

}  // namespace flotilla

#endif  // FLOTILLA_BASE_FAIR_SHARE_H_
