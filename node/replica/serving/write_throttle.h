// Slows a leader's proposals while its engine falls behind with compactions, so that LevelDB's own
// brakes, a sleep for each batch and then a full stop, stay unused.
//
// The limit is a share of the rate at which the shard wrote before, so it fits any machine. It
// changes gradually, because callers that wait for one shard are missing at all others.
#ifndef FLOTILLA_NODE_REPLICA_SERVING_WRITE_THROTTLE_H_
#define FLOTILLA_NODE_REPLICA_SERVING_WRITE_THROTTLE_H_

#include <cstdint>

#include "base/clock.h"
#include "base/executor.h"
#include "base/limit.h"

namespace flotilla::node {

class WriteThrottle {
 public:
  // A shard may always write this much, which is too little to be the cause of a backlog.
  static constexpr double kLeastBytesPerSecond = 256 << 10;
  FLOTILLA_LIMIT(Duration, kLongestPause, 100ms, 1ms);

  // `on_open` runs when a pause that has refused a proposal ends.
  WriteThrottle(const Clock& clock, Executor& executor, Task on_open);
  ~WriteThrottle();
  WriteThrottle(const WriteThrottle&) = delete;
  WriteThrottle& operator=(const WriteThrottle&) = delete;

  void Tick(int level0_files);
  bool MayPropose();
  void OnProposed(uint64_t bytes);

 private:
  const Clock& clock_;
  Executor& executor_;
  Task on_open_;

  MonoTime last_tick_;
  uint64_t bytes_since_tick_ = 0;
  // A moving average, which stands still while the throttle acts.
  double free_bytes_per_second_ = 0;
  // The allowed part of that rate. With 1 there is no limit.
  double share_ = 1;
  MonoTime paused_until_;
  TimerId timer_ = 0;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_SERVING_WRITE_THROTTLE_H_
