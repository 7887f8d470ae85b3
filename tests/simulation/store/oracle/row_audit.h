// Checks that the rows of one replica fit each other, which no caller can see.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_ORACLE_ROW_AUDIT_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_ORACLE_ROW_AUDIT_H_

#include <cstdint>
#include <string>

#include "absl/functional/function_ref.h"
#include "base/ids.h"
#include "storage/engine.h"

namespace flotilla::simulation::store {

// Describes the first misfit among keys, deadlines, fields and their counters, or returns an empty
// text. The rules hold behind every entry. `was_hash` tells whether a collection is known to have
// been a hash, which the rows no longer show once its key is gone.
std::string AuditRows(const storage::StateReader& state, ShardId shard,
                      absl::FunctionRef<bool(uint64_t id)> was_hash);

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_ORACLE_ROW_AUDIT_H_
