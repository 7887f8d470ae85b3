// How much a node accepts before it has answered: one count over all its replicas, and over the
// requests that it forwarded. Users share it as base/fair_share.h describes.
#ifndef FLOTILLA_NODE_REQUESTS_REQUEST_BUDGET_H_
#define FLOTILLA_NODE_REQUESTS_REQUEST_BUDGET_H_

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/fair_share.h"

namespace flotilla::node {

class RequestBudget {
  struct Held {
    void Add(size_t bytes, bool is_lock) {
      all += {1, bytes};
      if (is_lock) locks += {1, bytes};
    }
    void Remove(size_t bytes, bool is_lock) {
      all -= {1, bytes};
      if (is_lock) locks -= {1, bytes};
    }

    Usage all;
    Usage locks;
  };

 public:
  enum class Kind : uint8_t {
    kOrdinary,
    kLock,    // may wait for long, so all of them together get only half of the budget
    kUrgent,  // may exceed the budget by a quarter
  };

  RequestBudget(size_t max_requests, size_t max_bytes) : limit_{max_requests, max_bytes} {}
  ~RequestBudget() { FLOTILLA_DCHECK(total_.all == Usage()); }
  RequestBudget(const RequestBudget&) = delete;
  RequestBudget& operator=(const RequestBudget&) = delete;

  // What one request takes of the budget, given back when it goes. The budget outlives it.
  class Permit {
   public:
    Permit() = default;
    Permit(Permit&& other) noexcept
        : budget_(std::exchange(other.budget_, nullptr)),
          user_(other.user_),
          bytes_(other.bytes_),
          is_lock_(other.is_lock_) {}
    Permit& operator=(Permit&& other) noexcept {
      if (this == &other) return *this;
      Release();
      budget_ = std::exchange(other.budget_, nullptr);
      user_ = other.user_;
      bytes_ = other.bytes_;
      is_lock_ = other.is_lock_;
      return *this;
    }
    ~Permit() { Release(); }

    void Release() {
      if (budget_ == nullptr) return;
      budget_->total_.Remove(bytes_, is_lock_);
      user_->Remove(bytes_, is_lock_);
      budget_ = nullptr;
    }

   private:
    friend class RequestBudget;
    Permit(RequestBudget& budget, Held& user, size_t bytes, bool is_lock)
        : budget_(&budget), user_(&user), bytes_(bytes), is_lock_(is_lock) {}

    RequestBudget* budget_ = nullptr;
    Held* user_ = nullptr;
    size_t bytes_ = 0;
    bool is_lock_ = false;
  };

  // Returns nullopt when the budget for this kind is used up. Until then a request of any size gets
  // a permit.
  std::optional<Permit> Take(size_t bytes, Kind kind = Kind::kOrdinary,
                             const std::string& user = {}) {
    Held& own = user.empty() ? anonymous_ : users_[user];
    const bool is_lock = kind == Kind::kLock;
    if (!HasRoomFor(own.all, total_.all, kind == Kind::kUrgent ? urgent_limit_ : limit_) ||
        (is_lock && !HasRoomFor(own.locks, total_.locks, lock_limit_))) {
      return std::nullopt;
    }
    own.Add(bytes, is_lock);
    total_.Add(bytes, is_lock);
    return Permit(*this, own, bytes, is_lock);
  }

  size_t requests() const { return total_.all.count; }
  size_t bytes() const { return total_.all.bytes; }

 private:
  Usage LimitAt(double share) const {
    const auto part = [share](size_t whole) {
      constexpr double kLargest = 0x1p63;  // the conversion must not overflow
      return static_cast<uint64_t>(
          std::min(kLargest, std::ceil(share * static_cast<double>(whole))));
    };
    return {part(limit_.count), part(limit_.bytes)};
  }

  const Usage limit_;
  const Usage urgent_limit_ = LimitAt(1.25);
  const Usage lock_limit_ = LimitAt(0.5);
  Held total_;
  Held anonymous_;
  std::map<std::string, Held> users_;  // permits point to the entries, which therefore stay
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REQUESTS_REQUEST_BUDGET_H_
