// What a call to the library comes to in the history: one entry, or one for each slot where it is
// about several.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_CLIENTS_CALL_NOTES_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_CLIENTS_CALL_NOTES_H_

#include <optional>
#include <string>
#include <vector>

#include "client/calls/operation.h"
#include "tests/simulation/cluster/clients/operation_source.h"
#include "tests/simulation/cluster/clients/workload.h"
#include "tests/simulation/history/history.h"

namespace flotilla::simulation {

struct CallNotes {
  // Without processes, times and fates; of those parts that have no fate of their own (kOver), it
  // is that of the call.
  std::vector<HistoryCall> calls;
  // What follows upon this page; none: it was the last.
  std::optional<client::Operation> next_page;
  // What no history is needed for to see that it is wrong; empty: nothing.
  std::string defect;
};

// Of a call that was answered, or without an answer.
CallNotes NotesOf(const Question& asked, const client::Result* answer,
                  const WorkloadOptions& workload);

// The answer that a failure may be: something was found that could not be written to.
Refusal RefusalOf(const Status& status);
// Which operation of an atomic write that was about.
size_t RefusedOperationOf(const Status& status);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_CLIENTS_CALL_NOTES_H_
