// Slows a leader's proposals while the shard's engines are behind with their compactions, so that
// LevelDB's own brakes, a sleep for each batch and then a full stop, stay unused.
//
// Each engine names a limit (storage::EngineStats::write_limit). The rate follows gradually,
// because a sudden drop would soon have all callers waiting for this shard, and leave the others
// idle.
#ifndef FLOTILLA_NODE_REPLICA_SERVING_WRITE_THROTTLE_H_
#define FLOTILLA_NODE_REPLICA_SERVING_WRITE_THROTTLE_H_

#include <cstddef>
#include <cstdint>
#include <map>

#include "base/clock.h"
#include "base/executor.h"
#include "base/ids.h"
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

  // Takes the limit of another voter, which counts for a second.
  void OnFollowerLimit(NodeId follower, uint64_t limit);
  void Tick(uint64_t own_limit, size_t voters);
  bool MayPropose();
  void OnProposed(uint64_t bytes);
  // How much passes at most, in proposals of this size.
  uint64_t BytesPerSecond(uint64_t proposal_bytes) const;

 private:
  struct FollowerLimit {
    double bytes_per_second = 0;
    MonoTime until;
  };

  // Returns infinity if no engine has a limit.
  double TargetRate(uint64_t own_limit, size_t voters) const;

  const Clock& clock_;
  Executor& executor_;
  Task on_open_;
  std::map<NodeId, FollowerLimit> followers_;
  MonoTime last_tick_;
  uint64_t bytes_since_tick_ = 0;
  // These are bytes per second: a moving average, its value before the throttle acted, and what is
  // allowed now. With 0 there is no limit.
  double recent_rate_ = 0;
  double free_rate_ = 0;
  double allowed_rate_ = 0;
  MonoTime paused_until_;
  TimerId timer_ = 0;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_SERVING_WRITE_THROTTLE_H_
