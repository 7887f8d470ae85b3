// A TxnOracle gives the replayed steps of transactions to an OutcomeChecker, and marks the
// situations that they meet.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_ORACLE_TXN_ORACLE_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_ORACLE_TXN_ORACLE_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/store/checkers/outcome_checker.h"
#include "tests/simulation/store/oracle/shard_replay.h"

namespace flotilla::simulation::store {

class TxnOracle {
 public:
  // The run outlives the oracle.
  explicit TxnOracle(ClusterRun& run) : run_(run) {}

  void OnStep(const ReplayedStep& step);
  std::string Unfinished() const { return outcomes_.Unfinished(); }

 private:
  void CheckOutcome(const ReplayedStep& step);
  void CheckUnlocking(const ReplayedStep& step, const kv::TxnId& id);
  void MarkSituations(const ReplayedStep& step);
  void MarkDecision(const ReplayedStep& step, const kv::DecideTxn& decide);
  void Require(const std::string& broken);
  void MarkIf(bool has_happened, std::string_view name);

  ClusterRun& run_;
  OutcomeChecker outcomes_;
  // The shard and the term in which each transaction began.
  std::map<kv::TxnId, std::pair<ShardId, Term>> beginnings_;
};

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_ORACLE_TXN_ORACLE_H_
