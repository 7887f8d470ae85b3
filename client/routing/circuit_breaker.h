// Keeps calls away from a failing node and probes it periodically, without risking a caller's
// deadline on the probe (etcd#8660: a client that stays with a partitioned node).
//
//            Fail                    retry_at() came: Probe
//   closed -----------> open (waits) ----------------------> half open
//     ^ calls may go      ^                                    |   |
//     |                   +----------------- Fail -------------+   |
//     +------------------------------- Connected ------------------+
#ifndef FLOTILLA_CLIENT_ROUTING_CIRCUIT_BREAKER_H_
#define FLOTILLA_CLIENT_ROUTING_CIRCUIT_BREAKER_H_

#include <cstdint>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/random.h"

namespace flotilla::client {

class CircuitBreaker {
 public:
  explicit CircuitBreaker(BackoffLimits limits) : limits_(limits) {}

  bool AllowsCalls() const { return state_ == State::kClosed; }
  bool AwaitsProbe() const { return state_ == State::kOpen; }
  // Whether it is time to probe the node with a new connection.
  bool AllowsProbe(MonoTime now) const { return AwaitsProbe() && now >= retry_at_; }
  // The time at which an open breaker allows the next probe.
  MonoTime retry_at() const { return retry_at_; }

  void Probe() { state_ = State::kHalfOpen; }
  void Connected() { state_ = State::kClosed; }
  // Only a reply proves that a node works. Until then each failure lengthens the back-off, even if
  // a connection succeeded in between.
  void Answered() { failures_ = 0; }
  void Fail(MonoTime now, Random& random) {
    state_ = State::kOpen;
    ++failures_;
    retry_at_ = now + BackoffDelay(limits_, failures_, random);
  }

 private:
  enum class State : uint8_t { kClosed, kOpen, kHalfOpen };

  BackoffLimits limits_;
  State state_ = State::kClosed;
  uint32_t failures_ = 0;  // in a row
  MonoTime retry_at_{};
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_ROUTING_CIRCUIT_BREAKER_H_
