// A LogOracle replays the log of every shard as soon as any replica has applied it, and shows each
// command to the other oracles. It fails the run if a shard discards history that it should keep.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_ORACLE_LOG_ORACLE_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_ORACLE_LOG_ORACLE_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "tests/simulation/store/oracle/committed_log.h"
#include "tests/simulation/store/oracle/key_oracle.h"
#include "tests/simulation/store/oracle/txn_oracle.h"

namespace flotilla::simulation::store {

class LogOracle {
 public:
  // The arguments outlive the oracle.
  LogOracle(ClusterRun& run, KeyOracle& keys, TxnOracle& txns)
      : run_(run), keys_(keys), txns_(txns) {}

  // These take the events of the ClusterHost.
  void OnSent(std::string_view envelope) { log_.OnSent(envelope); }
  void OnNewest(ShardId id, const storage::WriteBatch& batch, const storage::StateReader& state);

  size_t shard_count() const { return shards_.size(); }
  // Whether a shard's new leader has yet to move its clock. It waits for seconds if the wall clocks
  // disagree (decision 25).
  bool AwaitsFirstTick() const;
  // Fails the run unless the rows of each shard fit each other (row_audit.h).
  void Audit();

 private:
  struct Written {
    Duration time{};
    Duration session_time{};  // by which histories age
  };
  // A child inherits this with its parent's rows.
  struct Ages {
    std::map<uint64_t, Written> revisions;   // by the last revision of each command
    std::map<std::string, Duration> ranges;  // the session time of each range's last renewal
  };
  struct Shard {
    ShardReplay replay;
    Ages ages;
    std::set<uint64_t> hashes;  // the ids of all that it has had
  };

  void CheckLosses(const ReplayedStep& step, Ages& ages);

  ClusterRun& run_;
  KeyOracle& keys_;
  TxnOracle& txns_;
  CommittedLog log_{run_};
  std::map<ShardId, Shard> shards_;
};

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_ORACLE_LOG_ORACLE_H_
