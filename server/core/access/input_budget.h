// The memory budget for input that has arrived on any port and has not been handed to the node yet.
// Callers that have not logged in share an eighth of it, so the rest is always there for those who
// have. While access control is off, every caller counts as logged in.
#ifndef FLOTILLA_SERVER_CORE_ACCESS_INPUT_BUDGET_H_
#define FLOTILLA_SERVER_CORE_ACCESS_INPUT_BUDGET_H_

#include <atomic>
#include <cstddef>
#include <utility>

#include "base/metrics.h"

namespace flotilla::server {

enum class InputShare { kAnonymous, kLoggedIn };

// A process has one budget. Thread-safe.
class InputBudget {
 public:
  // The gauge, if there is one, follows used() and outlives the budget.
  explicit InputBudget(size_t max_bytes, Gauge* gauge = nullptr)
      : max_bytes_(max_bytes), gauge_(gauge) {}

  size_t limit(InputShare share) const {
    return share == InputShare::kAnonymous ? max_bytes_ / 8 : max_bytes_;
  }
  size_t used() const { return used_.load(std::memory_order_relaxed); }

 private:
  friend class InputReservation;

  static bool AddWithin(std::atomic<size_t>& count, size_t bytes, size_t most) {
    size_t before = count.load(std::memory_order_relaxed);
    do {
      if (bytes > most - before) return false;
    } while (!count.compare_exchange_weak(before, before + bytes, std::memory_order_relaxed));
    return true;
  }

  bool Take(InputShare share, size_t bytes) {
    const bool is_anonymous = share == InputShare::kAnonymous;
    if (is_anonymous && !AddWithin(anonymous_, bytes, limit(share))) return false;
    if (!AddWithin(used_, bytes, max_bytes_)) {
      if (is_anonymous) anonymous_.fetch_sub(bytes, std::memory_order_relaxed);
      return false;
    }
    if (gauge_ != nullptr) gauge_->Add(static_cast<double>(bytes));
    return true;
  }

  void Release(InputShare share, size_t bytes) {
    if (share == InputShare::kAnonymous) anonymous_.fetch_sub(bytes, std::memory_order_relaxed);
    used_.fetch_sub(bytes, std::memory_order_relaxed);
    if (gauge_ != nullptr) gauge_->Add(-static_cast<double>(bytes));
  }

  const size_t max_bytes_;
  Gauge* const gauge_;
  std::atomic<size_t> used_ = 0;
  std::atomic<size_t> anonymous_ = 0;  // part of used_
};

// The bytes that one connection or request holds. The budget outlives the reservation. One thread
// at a time may use it.
//
// Anonymous callers can fill their share. A port therefore leaves uncounted the few kilobytes that
// a connection needs to log in.
class InputReservation {
 public:
  InputReservation(InputBudget& budget, InputShare share) : budget_(&budget), share_(share) {}
  InputReservation(InputReservation&& other) noexcept
      : budget_(other.budget_), share_(other.share_), bytes_(std::exchange(other.bytes_, 0)) {}
  InputReservation& operator=(InputReservation&& other) noexcept {
    if (this == &other) return *this;
    Shrink(bytes_);
    budget_ = other.budget_;
    share_ = other.share_;
    bytes_ = std::exchange(other.bytes_, 0);
    return *this;
  }
  ~InputReservation() { Shrink(bytes_); }

  size_t bytes() const { return bytes_; }
  InputShare share() const { return share_; }

  // Returns false, and changes nothing, if the share has no room for `more` bytes.
  [[nodiscard]] bool Grow(size_t more) {
    if (more > 0 && !budget_->Take(share_, more)) return false;
    bytes_ += more;
    return true;
  }
  // Gives back `fewer` bytes, or all if it holds less.
  void Shrink(size_t fewer) {
    if (fewer > bytes_) fewer = bytes_;
    if (fewer > 0) budget_->Release(share_, fewer);
    bytes_ -= fewer;
  }
  // Grows or shrinks to `total` bytes. Only growing can fail.
  [[nodiscard]] bool Resize(size_t total) {
    if (total > bytes_) return Grow(total - bytes_);
    Shrink(bytes_ - total);
    return true;
  }

  // Moves what is held to another share, after a login or a logout. Only a move to the anonymous
  // share can fail, and then nothing changes.
  [[nodiscard]] bool MoveTo(InputShare to) {
    if (to == share_) return true;
    if (to == InputShare::kLoggedIn) {
      budget_->anonymous_.fetch_sub(bytes_, std::memory_order_relaxed);
    } else if (!InputBudget::AddWithin(budget_->anonymous_, bytes_, budget_->limit(to))) {
      return false;
    }
    share_ = to;
    return true;
  }

 private:
  InputBudget* budget_;
  InputShare share_;
  size_t bytes_ = 0;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_ACCESS_INPUT_BUDGET_H_
