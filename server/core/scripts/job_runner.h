// Runs the jobs of a node's Redis connections (decision 40). Those of one user, database and
// declared slots wait in one queue, so they never conflict with each other. All that have queued
// form the next batch, which makes a busy key fast.
#ifndef FLOTILLA_SERVER_CORE_SCRIPTS_JOB_RUNNER_H_
#define FLOTILLA_SERVER_CORE_SCRIPTS_JOB_RUNNER_H_

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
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
  // Ends the running script, or else the oldest paused one, of a user whom `may_kill` accepts.
  // Returns whether there was one.
  bool Kill(absl::FunctionRef<bool(const std::string& user)> may_kill);

 private:
  struct Queue {
    std::deque<std::unique_ptr<Job>> waiting;
    Jobs running;
    ExpectedReads expected;
    std::optional<JobBatch> batch;
    int batches_to_reserve = 0;
    bool had_conflict = false;
    TimerId idle_timer = 0;  // 0: a batch runs, or is about to start
  };
  using Queues = std::map<std::tuple<std::vector<sharding::Slot>, uint32_t, std::string>, Queue>;

  void StartBatch(Queues::iterator place);
  void OnIdle(Queues::iterator place);
  void OnBatchDone(Queues::iterator place, BatchResult batch);

  const SharedLimits limits_;
  Random random_;
  std::array<KeyGuesser, kv::kDatabaseCount> guessers_;
  EvaluationContext evaluations_;
  Queues queues_;
  ScriptThread script_thread_;  // it ends before the batches are destroyed
  const BatchContext context_;
  Lifetime lifetime_;
};

}  // namespace flotilla::server::scripts

#endif  // FLOTILLA_SERVER_CORE_SCRIPTS_JOB_RUNNER_H_
