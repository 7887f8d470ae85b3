// What the operations of the gRPC API do to strings, hashes, TTLs and leases (docs/api.md).
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_MODEL_NATIVE_MODEL_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_MODEL_NATIVE_MODEL_H_

#include <string>
#include <vector>

#include "tests/simulation/store/model/step_run.h"

namespace flotilla::v1 {
class Error;
class KeyValue;
class PipelineOperation;
class PipelineResult;
}  // namespace flotilla::v1

namespace flotilla::simulation::store {

// Whether the error tells what the operation has found, rather than that it has not run.
bool IsAnswer(const v1::Error& error);

// Runs an atomic operation. `seen` is null if the caller has no answer. `lease` names the lease
// that the operation uses or has been granted.
void RunNativeOperation(StepRun& run, const v1::PipelineOperation& operation,
                        const v1::PipelineResult* seen, const std::string& lease);

// A read has shown this row. One without a key stands for an absent key.
void SeeRow(StepRun& run, const std::string& name, const v1::KeyValue& row, bool has_value = true);

// Reads that ignore locks may see a key expire that a transaction keeps alive.
bool IsPastDeadline(StepRun& run, const std::string& name);

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_MODEL_NATIVE_MODEL_H_
