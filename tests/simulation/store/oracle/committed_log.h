// A CommittedLog collects the entries that leaders send, and tells which of them a shard has
// applied. A sole voter commits entries without sending them, so those are read from its disk.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_ORACLE_COMMITTED_LOG_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_ORACLE_COMMITTED_LOG_H_

#include <span>
#include <string_view>
#include <tuple>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "base/ids.h"
#include "raft/types.h"
#include "tests/simulation/cluster/world/cluster_run.h"

namespace flotilla::simulation::store {

class CommittedLog {
 public:
  explicit CommittedLog(ClusterRun& run) : run_(run) {}

  void OnSent(std::string_view envelope);

  // Returns the entries after `after`, up to the one with this index and term. An index and a term
  // determine all entries before them (Raft's log matching).
  std::vector<raft::Entry> Between(ShardId shard, LogIndex after, LogIndex index, Term term);

 private:
  struct Sent {
    raft::Entry entry;
    Term term_before;
  };

  void Add(ShardId shard, Term before, std::span<const raft::Entry> entries);
  void ReadFromDisk(SimMachine& machine, ShardId shard);

  ClusterRun& run_;
  absl::flat_hash_map<std::tuple<ShardId, LogIndex, Term>, Sent> sent_;
};

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_ORACLE_COMMITTED_LOG_H_
