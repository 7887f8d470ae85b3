// How much a node accepts before it has answered: one count over all its replicas, and over the
// requests that it forwarded.
#ifndef FLOTILLA_NODE_REQUESTS_REQUEST_BUDGET_H_
#define FLOTILLA_NODE_REQUESTS_REQUEST_BUDGET_H_

#include <cstddef>
#include <optional>
#include <utility>

#include "base/check.h"

namespace flotilla::node {

class RequestBudget {
 public:
  RequestBudget(size_t max_requests, size_t max_bytes)
      : max_requests_(max_requests), max_bytes_(max_bytes) {}
  ~RequestBudget() { FLOTILLA_DCHECK(requests_ == 0 && bytes_ == 0); }
  RequestBudget(const RequestBudget&) = delete;
  RequestBudget& operator=(const RequestBudget&) = delete;

  // What one request takes of the budget, given back when it goes. The budget outlives it.
  class Permit {
   public:
    Permit() = default;
    Permit(Permit&& other) noexcept
        : budget_(std::exchange(other.budget_, nullptr)), bytes_(other.bytes_) {}
    Permit& operator=(Permit&& other) noexcept {
      if (this == &other) return *this;
      Release();
      budget_ = std::exchange(other.budget_, nullptr);
      bytes_ = other.bytes_;
      return *this;
    }
    ~Permit() { Release(); }

    void Release() {
      if (budget_ == nullptr) return;
      FLOTILLA_CHECK_GT(budget_->requests_, size_t{0});
      FLOTILLA_CHECK_GE(budget_->bytes_, bytes_);
      --budget_->requests_;
      budget_->bytes_ -= bytes_;
      budget_ = nullptr;
    }

   private:
    friend class RequestBudget;
    Permit(RequestBudget& budget, size_t bytes) : budget_(&budget), bytes_(bytes) {}

    RequestBudget* budget_ = nullptr;
    size_t bytes_ = 0;
  };

  // Whether this share of either limit is in use.
  bool HasUsed(double share) const {
    return static_cast<double>(requests_) >= share * static_cast<double>(max_requests_) ||
           static_cast<double>(bytes_) >= share * static_cast<double>(max_bytes_);
  }

  // Returns nullopt when that share of the budget is used up. Until then a request of any size gets
  // a permit.
  std::optional<Permit> Take(size_t bytes, double share = 1) {
    if (HasUsed(share)) return std::nullopt;
    ++requests_;
    bytes_ += bytes;
    return Permit(*this, bytes);
  }

  size_t requests() const { return requests_; }
  size_t bytes() const { return bytes_; }

 private:
  const size_t max_requests_;
  const size_t max_bytes_;
  size_t requests_ = 0;
  size_t bytes_ = 0;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REQUESTS_REQUEST_BUDGET_H_
