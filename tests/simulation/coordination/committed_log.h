// A CommittedLog collects the entries that leaders send, and tells which of them a shard has
// applied. Every group needs two voters, so that no entry is committed without being sent.
#ifndef FLOTILLA_TESTS_SIMULATION_COORDINATION_COMMITTED_LOG_H_
#define FLOTILLA_TESTS_SIMULATION_COORDINATION_COMMITTED_LOG_H_

#include <string_view>
#include <tuple>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "base/ids.h"
#include "raft/types.h"

namespace flotilla::simulation {

class CommittedLog {
 public:
  void OnSent(std::string_view envelope);

  // Returns the entries after `after`, up to the one with this index and term. An index and a term
  // determine all entries before them (Raft's log matching).
  std::vector<raft::Entry> Between(ShardId shard, LogIndex after, LogIndex index, Term term) const;

 private:
  struct Sent {
    raft::Entry entry;
    Term term_before;
  };

  absl::flat_hash_map<std::tuple<ShardId, LogIndex, Term>, Sent> sent_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_COORDINATION_COMMITTED_LOG_H_
