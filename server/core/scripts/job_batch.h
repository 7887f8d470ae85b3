// One attempt to run some jobs and commit their effects together.
//
//   (reserve) --> read --> evaluate --> commit, if the versions are unchanged
//                  ^----------'  fields of a large hash were missing
//
// A batch within one slot may guess its keys in place of the first read.
#ifndef FLOTILLA_SERVER_CORE_SCRIPTS_JOB_BATCH_H_
#define FLOTILLA_SERVER_CORE_SCRIPTS_JOB_BATCH_H_

#include <cstddef>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "base/lifetime.h"
#include "base/random.h"
#include "server/core/gateway/shard_caller.h"
#include "server/core/scripts/evaluation.h"
#include "server/core/scripts/job.h"
#include "server/core/scripts/key_guesser.h"
#include "server/core/scripts/reservation.h"
#include "server/core/scripts/script_thread.h"

namespace flotilla::server::scripts {

// What the batches of a node share.
struct BatchContext {
  ShardCaller& shards;
  const CallPolicy& policy;
  Evaluator& evaluator;
  ScriptThread& script_thread;
  Random& random;
  KeyGuesser& guesser;
};

struct BatchResult {
  node::Error error{};  // it applies to the first `failed_jobs`
  size_t failed_jobs = 0;
  // Without an error, those of the first jobs. The other jobs had no effect.
  std::vector<JobResult> results{};
  bool had_conflict = false;
};

// Whether the request had no effect, and might have passed with other commands or another login.
bool DependsOnCommands(const node::Error& error);

// Lives on the node's executor. It may be destroyed in `done`, or after the script thread's end.
class JobBatch {
 public:
  using Done = absl::AnyInvocable<void(BatchResult)>;

  // The jobs belong to one user, and stay unchanged until `done`.
  JobBatch(const BatchContext& context, const Jobs& jobs, Done done);

  // `done` runs later.
  void Start(bool reserves);

 private:
  // Returns the refusal if the user is over a rate limit.
  std::optional<node::Error> Admit();
  // Returns false if the keys must be read.
  bool GuessKeys();
  void AbandonGuess();
  void Read();
  void OnCopies(size_t first, node::ReadReply reply);
  void CheckCopies();
  void Evaluate();
  void OnEvaluated();
  void Commit(kv::TxnBody commit, node::WriteDone done);
  void OnCommitted(const node::WriteReply& reply);
  // Counts memory in the budget for answers. Returns the refusal if there is no room for it.
  node::Error TakeMemory(size_t bytes);
  void Succeed();
  void Fail(node::Error error) { Finish({std::move(error), jobs_.size()}); }
  void Finish(BatchResult result);
  Caller NextCaller();

  const BatchContext& context_;
  Gateway& gateway_ = context_.shards.gateway();
  const Jobs& jobs_;
  Done done_;
  // Otherwise the read could use up a rate limit each time, and leave nothing for the commit.
  const std::shared_ptr<JointAdmission> admission_ = std::make_shared<JointAdmission>();
  AnswerAccount account_{gateway_.budget()};
  std::optional<Reservation> reservation_;
  bool is_in_one_slot_ = false;
  bool is_read_only_ = true;  // all steps are scripts that may not write
  bool is_guessing_ = false;
  bool is_charged_ = false;  // each job has counted towards its user's rate limit
  size_t reads_left_ = 0;
  node::Error read_error_;
  // The script thread uses these two during an evaluation.
  BatchInput input_;
  absl::StatusOr<Evaluation> evaluation_;
  Lifetime lifetime_;
};

}  // namespace flotilla::server::scripts

#endif  // FLOTILLA_SERVER_CORE_SCRIPTS_JOB_BATCH_H_
