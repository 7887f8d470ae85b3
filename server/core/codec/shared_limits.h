// The size limits of a node's ports, which rise when an operator raises the cluster's. All copies
// of a SharedLimits see the same limits.
#ifndef FLOTILLA_SERVER_CORE_CODEC_SHARED_LIMITS_H_
#define FLOTILLA_SERVER_CORE_CODEC_SHARED_LIMITS_H_

#include <atomic>
#include <cstddef>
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
  const kv::Limits& operator*() const { return Current()->limits; }
  const kv::Limits* operator->() const { return &**this; }

  // Whether a value that grows from `before` to `after` bytes passes a limit that once applied.
  bool PassesEarlierValueLimit(size_t before, size_t after) const {
    for (const Version* old = Current()->earlier; old != nullptr; old = old->earlier) {
      if (before <= old->limits.max_value_bytes && old->limits.max_value_bytes < after) return true;
    }
    return false;
  }

  void Set(const kv::Limits& limits) {
    state_->current.store(&state_->all.emplace_back(Version{limits, Current()}),
                          std::memory_order_release);
  }

 private:
  struct Version {
    kv::Limits limits;
    const Version* earlier;
  };
  struct State {
    // Readers may still use the earlier ones. Each change by an operator adds one.
    std::deque<Version> all;
    std::atomic<const Version*> current = nullptr;
  };

  const Version* Current() const { return state_->current.load(std::memory_order_acquire); }

  std::shared_ptr<State> state_ = std::make_shared<State>();
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_CODEC_SHARED_LIMITS_H_
