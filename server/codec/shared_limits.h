// The size limits of a node's ports, which rise when an operator raises the cluster's. All copies
// of a SharedLimits see the same limits.
#ifndef FLOTILLA_SERVER_CODEC_SHARED_LIMITS_H_
#define FLOTILLA_SERVER_CODEC_SHARED_LIMITS_H_

#include <atomic>
#include <deque>
#include <memory>

#include "kv/commands/limits.h"

namespace flotilla::server {

// Any thread may read the limits, without a lock. Only one thread may call Set.
class SharedLimits {
 public:
  // NOLINTNEXTLINE(google-explicit-constructor): most tests pass fixed limits.
  SharedLimits(const kv::Limits& limits = {}) { Set(limits); }

  // The result stays valid and unchanged for as long as a copy of this object exists.
  const kv::Limits& operator*() const { return *state_->current.load(std::memory_order_acquire); }
  const kv::Limits* operator->() const { return &**this; }

  void Set(const kv::Limits& limits) {
    state_->current.store(&state_->all.emplace_back(limits), std::memory_order_release);
  }

 private:
  struct State {
    // Readers may still use the earlier ones. Each change by an operator adds one.
    std::deque<kv::Limits> all;
    std::atomic<const kv::Limits*> current = nullptr;
  };
  std::shared_ptr<State> state_ = std::make_shared<State>();
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CODEC_SHARED_LIMITS_H_
