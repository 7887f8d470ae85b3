// A TxnOracle replays the log of every shard as soon as any replica has applied it. It gives the
// steps of transactions to an OutcomeJudge, and marks the situations that they meet.
#ifndef FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_TXN_ORACLE_H_
#define FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_TXN_ORACLE_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/coordination/committed_log.h"
#include "tests/simulation/coordination/shard_replay.h"
#include "tests/simulation/transactions/outcome_judge.h"

namespace flotilla::simulation {

using ValuesByKey = std::map<std::string, std::string>;
// A field of a hash is listed under its key, this separator and its name.
inline constexpr char kBeforeField[] = "#";

class TxnOracle {
 public:
  // The run outlives the oracle.
  explicit TxnOracle(ClusterRun& run) : run_(run) {}

  // These take the events of the ClusterHost.
  void OnSent(std::string_view envelope) { log_.OnSent(envelope); }
  void OnNewest(ShardId id, const storage::WriteBatch& batch, const storage::StateReader& state);

  size_t shard_count() const { return shards_.size(); }
  std::string Unfinished() const { return outcomes_.Unfinished(); }
  // The keys that all shards have now, including those that have expired.
  ValuesByKey Values() const;
  // Fails the run unless the rows of each shard fit each other (row_audit.h).
  void Audit();
  // The first slot and the number of each view that a shard has pinned and not dropped.
  const std::set<std::pair<sharding::Slot, uint64_t>>& views() const { return views_; }

 private:
  void OnStep(const ReplayedStep& step);
  void JudgeOutcome(const ReplayedStep& step);
  void JudgeUnlocking(const ReplayedStep& step, const kv::TxnId& id);
  void FollowViews(const ReplayedStep& step);
  void MarkSituations(const ReplayedStep& step);
  void MarkDecision(const ReplayedStep& step, const kv::DecideTxn& decide);
  void Require(const std::string& broken);
  void MarkIf(bool has_happened, std::string_view name);

  ClusterRun& run_;
  CommittedLog log_;
  std::map<ShardId, ShardReplay> shards_;
  OutcomeJudge outcomes_;
  // The shard and the term in which each transaction began.
  std::map<kv::TxnId, std::pair<ShardId, Term>> beginnings_;
  std::set<std::pair<sharding::Slot, uint64_t>> views_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_TXN_ORACLE_H_
