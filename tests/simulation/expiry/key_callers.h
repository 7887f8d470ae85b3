// KeyCallers issue every command and operation on keys, at random nodes. The first wrong answer
// fails the run, and so does a replica whose rows do not fit each other.
//
// A caller works in rounds: up to three overlapping calls on one of its groups, or one call on
// many. The groups' judges get the steps when the round has ended.
#ifndef FLOTILLA_TESTS_SIMULATION_EXPIRY_KEY_CALLERS_H_
#define FLOTILLA_TESTS_SIMULATION_EXPIRY_KEY_CALLERS_H_

#include <deque>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/expiry/call_draws.h"
#include "tests/simulation/expiry/key_call.h"
#include "tests/simulation/expiry/key_port.h"
#include "tests/simulation/expiry/promised_time.h"

namespace flotilla::simulation {

class KeyCallers {
 public:
  static constexpr Duration kTtlMax = CommandDraws::kTtlMax;

  // The arguments outlive this object, which outlives the run's processes.
  KeyCallers(ClusterRun& run, const PromisedTime& time);

  void Start();
  // While callers only read, the leaders alone must move the shards' clocks.
  void AllowWrites(bool allowed) { may_write_ = allowed; }
  // Audits all replicas. Each caller then reads all keys that it has ever used, and ends.
  void Finish();
  bool HaveFinished() const;
  void OnDeath(NodeIndex node);
  // In some runs, a node that has installed a snapshot is asked to lead at once.
  void OnLine(NodeIndex node, std::string_view event);

  uint64_t commands() const { return commands_; }
  uint64_t acknowledged() const { return acknowledged_; }

 private:
  using Groups = CallDraws::Groups;
  using Draw = std::function<KeyCall(CallDraws&&)>;
  struct Caller {
    std::string prefix;  // of its keys
    Groups all;
    Groups in_use;
    Groups crowd;  // of single keys, which it writes and reads all at once
    int crowd_calls_left = 0;
    // Single keys in several shards that never run out, so every gain of a shard's clock shows.
    Groups leases;
    Duration leases_due{};
    // So many rounds follow each other at once, on the first group in use.
    int hurried_rounds = 0;
    std::list<KeyCall> round;
    size_t unanswered = 0;  // with the calls that are still to be sent
    bool reads_last = false;
    Groups unread;  // by those last reads
  };

  JudgedGroup& AddGroup(Caller& caller, std::vector<std::string> keys);
  JudgedGroup& AddGroupOfThree(Caller& caller);
  void AddCrowd(Caller& caller);

  void BeginRoundSoon(Caller& caller);
  void BeginRound(Caller& caller);
  bool BeginRoundOnAllKeys(Caller& caller);
  bool BeginRoundOnLeases(Caller& caller);
  bool BeginRoundOnCrowd(Caller& caller);
  void BeginRoundOnGroup(Caller& caller);
  void BeginLastRound(Caller& caller);
  void Launch(Caller& caller, Duration delay, bool may_write, const Draw& draw);
  void Send(Caller& caller, bool may_write, const Draw& draw);
  void OnAnswer(Caller& caller, KeyCall& call);
  void EndRound(Caller& caller);
  std::string JudgeRound(Caller& caller);
  void Remember(const KeyCall& call);
  KeyMoment Now(ClockBounds clocks);

  void AuditSoon();
  void Audit(NodeIndex node, bool every_replica);
  void FallBehind(Random& random);
  void HandOverTo(NodeIndex node);

  ClusterRun& run_;
  const PromisedTime& time_;
  Random random_;
  const Duration think_mean_;
  const Duration timeout_;
  const bool leads_from_snapshots_;
  // The other seeds have neither scripts nor transactions across slots, so the older ones in
  // regression_seeds.h still meet their situations.
  const bool uses_scripts_ = run_.world.seed() % 3 == 0;
  std::deque<JudgedGroup> groups_;
  std::vector<Caller> callers_;
  std::map<NodeIndex, KeyPort> ports_;
  // This caller needs all keys to itself, and waits for the others until `holder_gives_up_`.
  Caller* holder_ = nullptr;
  Duration holder_gives_up_{};
  std::optional<WallTime> wall_at_start_;  // while no wall clock has left the world's time
  bool has_cut_ = false;
  Duration quiet_until_{};
  bool may_write_ = true;
  bool finishing_ = false;
  uint64_t moments_ = 0;
  uint64_t commands_ = 0;
  uint64_t acknowledged_ = 0;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_EXPIRY_KEY_CALLERS_H_
