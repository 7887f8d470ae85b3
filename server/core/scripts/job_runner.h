// Runs the jobs of a node's Redis connections (decision 40). Those of one user and the same slots
// wait in one queue, so they never conflict with each other. All that have queued form the next
// batch, which makes a busy key fast.
#ifndef FLOTILLA_SERVER_CORE_SCRIPTS_JOB_RUNNER_H_
#define FLOTILLA_SERVER_CORE_SCRIPTS_JOB_RUNNER_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "base/executor.h"
#include "base/lifetime.h"
#include "base/random.h"
#include "server/core/codec/shared_limits.h"
#include "server/core/gateway/shard_caller.h"
#include "server/core/scripts/evaluation.h"
#include "server/core/scripts/job.h"
#include "server/core/scripts/job_batch.h"
#include "server/core/scripts/script_thread.h"

namespace flotilla::server::scripts {

// Lives on the node's executor.
class JobRunner {
 public:
  struct Options {
    SharedLimits limits;
    KeylessCommands keyless;
    SequenceSource* sequences = nullptr;  // null: scripts run on the executor, which suits tests
    uint64_t seed = 0;
    lua::ScriptLimits script_limits{};
  };

  JobRunner(ShardCaller& shards, const CallPolicy& policy, const Options& options);

  // The caller has checked the user's permissions. `done` runs later. Jobs of one queue take
  // effect in the order of these calls.
  void Run(std::unique_ptr<Job> job);
  // Ends the running job, if `may_kill` accepts its user. Returns whether there was such a job.
  bool Kill(absl::FunctionRef<bool(const std::string& user)> may_kill);

 private:
  struct Queue {
    std::deque<std::unique_ptr<Job>> waiting;
    Jobs running;
    std::optional<JobBatch> batch;
    int batches_to_reserve = 0;
  };
  using Queues = std::map<std::pair<std::vector<sharding::Slot>, std::string>, Queue>;

  void StartBatch(Queues::iterator place);
  void OnBatchDone(Queues::iterator place, BatchResult batch);

  const SharedLimits limits_;
  Random random_;
  KeyGuesser guesser_;
  Evaluator evaluator_;
  Queues queues_;               // each has a running batch, or is about to start one
  ScriptThread script_thread_;  // it ends before the batches are destroyed
  const BatchContext context_;
  Lifetime lifetime_;
};

}  // namespace flotilla::server::scripts

#endif  // FLOTILLA_SERVER_CORE_SCRIPTS_JOB_RUNNER_H_
