// Makes the shards of a node propose, or confirm reads, in common rounds.
//
// A round costs its syncs, messages and wake-ups whatever it carries. So the next round waits until
// the last one is answered, and then takes all that has come meanwhile. Under load it also lingers
// until the answered callers are back, as long as requests keep coming. Nodes that share callers
// thereby fall into one beat, and share their syncs. A lone caller never waits.
//
//   open --EndTurn--> under way --last OnAnswered--> lingering --enough OnRequest--> open
#ifndef FLOTILLA_NODE_REPLICA_SHARED_ROUND_PACER_H_
#define FLOTILLA_NODE_REPLICA_SHARED_ROUND_PACER_H_

#include <cstddef>
#include <functional>
#include <map>
#include <vector>

#include "base/clock.h"
#include "base/executor.h"
#include "base/ids.h"

namespace flotilla::node {

class RoundPacer {
 public:
  // A round delays the next one by `longest_wait` at most.
  RoundPacer(const Clock& clock, Executor& executor, Duration longest_wait,
             std::function<void(ShardId)> request_turn);
  ~RoundPacer();
  RoundPacer(const RoundPacer&) = delete;
  RoundPacer& operator=(const RoundPacer&) = delete;

  // Counts a request that waits for a round.
  void OnRequest();
  // A shard asks this in its turn. After a refusal it gets a turn when the next round begins.
  bool MayJoin(ShardId shard);
  // The next round waits for this shard's OnAnswered. Precondition: MayJoin, in this turn.
  void Await(ShardId shard);
  // Takes effect at the next EndTurn.
  void OnAnswered(ShardId shard);
  void EndTurn();
  // Whether this turn has had the last answer of a round.
  bool is_answered() const { return state_ == State::kUnderWay && unanswered_.empty(); }

 private:
  enum class State { kOpen, kUnderWay, kLingering };

  bool IsSlow(ShardId shard) const;
  void OnTimeout();
  void Linger();
  void WaitForNextRequest();
  void OpenAt(MonoTime when);
  void Open();

  const Clock& clock_;
  Executor& executor_;
  const Duration longest_wait_;
  const std::function<void(ShardId)> request_turn_;

  State state_ = State::kOpen;
  std::vector<ShardId> unanswered_;
  std::vector<ShardId> refused_;
  // How many rounds in a row each shard has outlasted.
  std::map<ShardId, uint64_t> outlasted_;
  // Pending unless the next round is open.
  TimerId timer_ = 0;
  MonoTime began_;
  Duration took_{0};  // the last round, until it was answered

  // These count requests: in the last round, since it began, and both together on average.
  size_t carried_ = 0;
  size_t waiting_ = 0;
  size_t waiting_at_last_turn_ = 0;  // while lingering
  double usual_callers_ = 0;
  // Lingering ends when so many wait.
  size_t expected_ = 0;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_SHARED_ROUND_PACER_H_
