// The transactions world runs whole nodes with transactions across shards and snapshot reads, mixed
// with plain calls, expiring keys, leases, watches, and Redis scripts and transactions.
//
//   1. Under random faults, splits and moves, all calls together must be strictly serializable.
//   2. In the healed cluster, every caller's transactions and snapshot reads must succeed again.
//   3. In the end, no lock, record, hold, waiter or view may be left.
#ifndef FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_TRANSACTIONS_WORLD_H_
#define FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_TRANSACTIONS_WORLD_H_

#include <span>
#include <string_view>

#include "tests/simulation/run_record.h"

namespace flotilla::simulation {

// Runs one seed, with all options drawn from it.
RunResult RunTransactionsWorld(const RunRequest& request);

// A sweep must have seen these situations.
std::span<const std::string_view> RequiredTransactionsMarks();

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_TRANSACTIONS_WORLD_H_
