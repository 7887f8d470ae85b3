// A CoordinationOracle replays the log of every shard as soon as any replica has applied it. It
// gives each command's effects to the history of changes and to the lease checker, and fails the
// run if a shard discards history that it should keep.
#ifndef FLOTILLA_TESTS_SIMULATION_COORDINATION_COORDINATION_ORACLE_H_
#define FLOTILLA_TESTS_SIMULATION_COORDINATION_COORDINATION_ORACLE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/coordination/change_history.h"
#include "tests/simulation/coordination/committed_log.h"
#include "tests/simulation/coordination/lease_judge.h"
#include "tests/simulation/coordination/shard_replay.h"
#include "tests/simulation/coordination/watch_judge.h"

namespace flotilla::simulation {

class CoordinationOracle {
 public:
  // The run outlives the oracle.
  explicit CoordinationOracle(ClusterRun& run) : run_(run) {}

  // These take the events of the ClusterHost.
  void OnSent(std::string_view envelope) { log_.OnSent(envelope); }
  void OnNewest(ShardId id, const storage::WriteBatch& batch, const storage::StateReader& state);

  // Fails the run unless `broken` is empty.
  void Require(const std::string& broken) {
    if (!broken.empty()) run_.record.Fail(broken);
  }
  bool has_sound_clocks() const { return run_.options.nemesis.clock == Duration::zero(); }
  const ChangeHistory& history() const { return history_; }
  LeaseJudge& leases() { return leases_; }
  size_t shard_count() const { return shards_.size(); }
  // Whether a shard's new leader has yet to move its clock. It waits for seconds if the wall clocks
  // disagree (decision 25).
  bool AwaitsFirstTick() const;
  // The keys that exist now, in all shards.
  KeyVersions Rows() const;

  // Runs when a lease has ended.
  std::function<void(const std::string& lease)> on_lease_end = [](const std::string&) {};

 private:
  struct Moment {
    Duration time{};
    Duration session_time{};  // by which histories age
  };
  // A child inherits this with its parent's rows.
  struct Ages {
    std::map<uint64_t, Moment> revisions;    // by the last revision of each command
    std::map<std::string, Duration> ranges;  // the session time of each range's last renewal
  };
  struct Shard {
    ShardReplay replay;
    Ages ages;
  };

  void OnStep(const ReplayedStep& step, Ages& ages);
  void JudgeLosses(const ReplayedStep& step, Ages& ages);
  void MarkSituations(const ReplayedStep& step, const AppliedCommand& effects);
  std::optional<Duration> GainOfClocks() const;

  ClusterRun& run_;
  CommittedLog log_;
  std::map<ShardId, Shard> shards_;
  ChangeHistory history_;
  LeaseJudge leases_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_COORDINATION_COORDINATION_ORACLE_H_
