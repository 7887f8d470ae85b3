// Short forms of the values and steps that many tests of Raft use.

#ifndef FLOTILLA_TESTS_RAFT_SHORTHAND_H_
#define FLOTILLA_TESTS_RAFT_SHORTHAND_H_

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "raft/raft_core.h"
#include "tests/raft/test_network.h"

namespace flotilla::raft {

inline constexpr int kTimeout = 10;

inline LogIndex At(uint64_t index) { return LogIndex(index); }

inline AppendRequest Append(uint64_t prev_index, uint64_t prev_term,
                            std::vector<Entry> entries = {}, uint64_t commit = 0) {
  return {LogIndex(prev_index), Term(prev_term), LogIndex(commit), 0, std::move(entries)};
}

inline AppendResponse Ack(uint64_t index, ReadCounter counter = 0) {
  return {LogIndex(index), counter, std::nullopt};
}

inline AppendResponse Rejection(uint64_t refused, uint64_t hint, uint64_t hint_term) {
  return {LogIndex(refused), 0, AppendResponse::Conflict{LogIndex(hint), Term(hint_term)}};
}

inline void Campaign(TestNetwork& network, int node) {
  network.Step(node, [](RaftCore& core) { core.Campaign(); });
  network.Stabilize();
}

}  // namespace flotilla::raft

#endif  // FLOTILLA_TESTS_RAFT_SHORTHAND_H_
