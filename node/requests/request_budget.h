// How much a node accepts before it has answered: one count over all its replicas, and over the
// requests that it forwarded. Users share it as base/fair_share.h describes.
#ifndef FLOTILLA_NODE_REQUESTS_REQUEST_BUDGET_H_
#define FLOTILLA_NODE_REQUESTS_REQUEST_BUDGET_H_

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
 public:
  RequestBudget(size_t max_requests, size_t max_bytes)
      : max_requests_(max_requests), max_bytes_(max_bytes) {}
  ~RequestBudget() { FLOTILLA_DCHECK(total_ == Usage()); }
  RequestBudget(const RequestBudget&) = delete;
  RequestBudget& operator=(const RequestBudget&) = delete;

  // What one request takes of the budget, given back when it goes. The budget outlives it.
  class Permit {
   public:
    Permit() = default;
    Permit(Permit&& other) noexcept
        : budget_(std::exchange(other.budget_, nullptr)),
          user_(other.user_),
          bytes_(other.bytes_) {}
    Permit& operator=(Permit&& other) noexcept {
      if (this == &other) return *this;
      Release();
      budget_ = std::exchange(other.budget_, nullptr);
      user_ = other.user_;
      bytes_ = other.bytes_;
      return *this;
    }
    ~Permit() { Release(); }

    void Release() {
      if (budget_ == nullptr) return;
      budget_->total_ -= {1, bytes_};
      *user_ -= {1, bytes_};
      budget_ = nullptr;
    }

   private:
    friend class RequestBudget;
    Permit(RequestBudget& budget, Usage& user, size_t bytes)
        : budget_(&budget), user_(&user), bytes_(bytes) {}

    RequestBudget* budget_ = nullptr;
    Usage* user_ = nullptr;
    size_t bytes_ = 0;
  };

  // Whether this share of either limit is in use.
  bool HasUsed(double share) const { return !HasRoomFor(total_, total_, LimitAt(share)); }

  // Returns nullopt when that share of the budget is used up. Until then a request of any size gets
  // a permit.
  std::optional<Permit> Take(size_t bytes, double share = 1, const std::string& user = {}) {
    Usage& own = user.empty() ? anonymous_ : users_[user];
    if (!HasRoomFor(own, total_, LimitAt(share))) return std::nullopt;
    own += {1, bytes};
    total_ += {1, bytes};
    return Permit(*this, own, bytes);
  }

  size_t requests() const { return total_.count; }
  size_t bytes() const { return total_.bytes; }

 private:
  Usage LimitAt(double share) const {
    const auto part = [share](size_t whole) {
      return static_cast<uint64_t>(std::ceil(share * static_cast<double>(whole)));
    };
    return {part(max_requests_), part(max_bytes_)};
  }

  const size_t max_requests_;
  const size_t max_bytes_;
  Usage total_;
  Usage anonymous_;
  std::map<std::string, Usage> users_;  // permits point to the entries, which therefore stay
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REQUESTS_REQUEST_BUDGET_H_
