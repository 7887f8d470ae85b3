// The memory budget for answers to all callers. An answer counts from when the node produces it
// until it is sent, so callers that request much and read slowly cannot exhaust the node's memory.
#ifndef FLOTILLA_SERVER_CORE_GATEWAY_ANSWER_BUDGET_H_
#define FLOTILLA_SERVER_CORE_GATEWAY_ANSWER_BUDGET_H_

#include <atomic>
#include <cstddef>

namespace flotilla::server {

// A process has one budget. Thread-safe.
class AnswerBudget {
 public:
  explicit AnswerBudget(size_t max_bytes) : max_bytes_(max_bytes) {}

  size_t max_bytes() const { return max_bytes_; }
  size_t used() const { return used_.load(std::memory_order_relaxed); }
  size_t free() const {
    const size_t used_bytes = used();
    return used_bytes < max_bytes_ ? max_bytes_ - used_bytes : 0;
  }

 private:
  friend class AnswerAccount;

  const size_t max_bytes_;
  std::atomic<size_t> used_ = 0;
};

// One stream's or call's share of the budget. The budget outlives the account. Thread-safe.
class AnswerAccount {
 public:
  explicit AnswerAccount(AnswerBudget& budget) : budget_(budget) {}
  // Gives back what is still held.
  ~AnswerAccount() { Release(held()); }
  AnswerAccount(const AnswerAccount&) = delete;
  AnswerAccount& operator=(const AnswerAccount&) = delete;

  size_t held() const { return held_.load(std::memory_order_relaxed); }
  // How many more bytes the account should take. The limit is a quarter of the free budget, so the
  // next caller finds room however many slow readers there are.
  size_t room() const {
    const size_t share = budget_.free() / 4;
    const size_t held_bytes = held();
    return held_bytes < share ? share - held_bytes : 0;
  }

  // Take may exceed room(), because an operation that took effect must be answered.
  void Take(size_t bytes) {
    held_.fetch_add(bytes, std::memory_order_relaxed);
    budget_.used_.fetch_add(bytes, std::memory_order_relaxed);
  }
  void Release(size_t bytes) {
    held_.fetch_sub(bytes, std::memory_order_relaxed);
    budget_.used_.fetch_sub(bytes, std::memory_order_relaxed);
  }

 private:
  AnswerBudget& budget_;
  std::atomic<size_t> held_ = 0;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GATEWAY_ANSWER_BUDGET_H_
