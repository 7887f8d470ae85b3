// Checks that a list-append history is strictly serializable, and that every call has taken effect
// once and whole, or not at all.
#ifndef FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_LIST_JUDGE_H_
#define FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_LIST_JUDGE_H_

#include <string>

#include "tests/simulation/transactions/list_history.h"

namespace flotilla::simulation {

// Returns the first anomaly, or an empty text. The text begins with its class:
//
//   invented      a list has an element that nobody has appended to it
//   repeated      a list has an element twice
//   G1a           a list has an element of an aborted call
//   lost          the final lists have nothing of a committed call
//   torn          they have a part of a call
//   diverged      a read is no prefix of the final list
//   internal      a call does not see its own appends, or those are out of order
//   G1b           a read ends between two appends of one call
//   G0, G1c, G-single, G2, each also with "-realtime": a cycle (dependency_graph.h)
std::string JudgeLists(const ListHistory& history);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_LIST_JUDGE_H_
