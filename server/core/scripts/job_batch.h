// One attempt to run some jobs and commit their effects together.
//
//   (reserve) --> read --> evaluate --> commit, if the versions are unchanged
//                          |  ^
//                          v  |
//                  fetch a key, a field or a page
//
// A batch within one slot may guess its keys in place of the first read.
#ifndef FLOTILLA_SERVER_CORE_SCRIPTS_JOB_BATCH_H_
#define FLOTILLA_SERVER_CORE_SCRIPTS_JOB_BATCH_H_

#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "base/lifetime.h"
#include "base/random.h"
#include "server/core/gateway/shard_caller.h"
#include "server/core/scripts/evaluation.h"
#include "server/core/scripts/expected_reads.h"
#include "server/core/scripts/job.h"
#include "server/core/scripts/key_guesser.h"
#include "server/core/scripts/key_search.h"
#include "server/core/scripts/reservation.h"
#include "server/core/scripts/script_thread.h"

namespace flotilla::server::scripts {

// What the batches of a node share.
struct BatchContext {
  ShardCaller& shards;
  const CallPolicy& policy;
  EvaluationContext& evaluations;
  ScriptThread& script_thread;
  Random& random;
  std::span<KeyGuesser> guessers;  // by database
};

struct BatchResult {
  node::Error error{};  // it replaces the replies in `results`
  // Those of the first jobs. The other jobs had no effect.
  std::vector<JobResult> results{};
  bool had_conflict = false;
  bool had_further_keys = false;  // in that conflict, besides those that it read at its start
};

// Whether the request had no effect, and might have passed with other commands or another login.
bool DependsOnCommands(const node::Error& error);

// Lives on the node's executor. It may be destroyed in `done`, or after the script thread's end.
class JobBatch {
 public:
  using Done = absl::AnyInvocable<void(BatchResult)>;

  // The jobs have one user and one database, and stay unchanged until `done`.
  JobBatch(const BatchContext& context, const Jobs& jobs, ExpectedReads& expected, bool reserves,
           Done done);

  // `done` runs later.
  void Start();
  // Stops waiting for what a killed script has asked.
  void OnKill();

 private:
  using OnCopies = absl::AnyInvocable<void(node::Error error, std::vector<std::string> copies)>;
  struct Reading {
    OnCopies done;
    std::vector<std::string> copies;
    size_t bytes = 0;
    node::Error error;
  };

  // Returns the refusal if the user is over a rate limit.
  std::optional<node::Error> Admit();
  // Returns false if the keys must be read.
  bool GuessKeys();
  void AbandonGuess();
  void ReadInput();
  void OnInputError(node::Error error);
  void Read(Caller reader, const std::vector<kv::redis::KeyToCopy>& keys, OnCopies done);
  // Whether the keys being read are ones that the script has not asked for yet.
  bool ReadsAhead();
  // Returns false after an error.
  bool OnSlotRead(size_t first, node::ReadReply reply);
  void OnRead();
  void CheckCopies();
  void Evaluate();
  void Continue();
  void OnQuestion(Question& question);
  void Answer(node::Error error, std::vector<std::string> answer = {});
  void OnEvaluated();
  void AwaitPermit();
  void ReturnPermit();
  void CommitEffects();
  void Commit(kv::TxnBody commit, node::WriteDone done);
  void OnCommitted(const node::WriteReply& reply);
  bool MayHoldReservation() const;
  void WatchForDeadlock();
  TimerId ReleaseAfter(Duration wait);
  void Cancel(TimerId& timer);
  void Release();
  // Counts memory in the budget for answers. Returns the refusal if there is no room for it.
  node::Error TakeMemory(size_t bytes);
  void Succeed();
  void OnConflict();
  void Fail(node::Error error) { Finish({std::move(error), std::vector<JobResult>(jobs_.size())}); }
  void Finish(BatchResult result);
  Caller NextCaller();
  Caller NextReader();

  const BatchContext& context_;
  Gateway& gateway_ = context_.shards.gateway();
  const Jobs& jobs_;
  const Job& oldest_ = *jobs_.front();
  const size_t most_keys_ = kv::TxnLimits(*oldest_.limits, oldest_.may_be_large).keys;
  KeyGuesser& guesser_ = context_.guessers[oldest_.database];
  ExpectedReads& expected_;
  const bool reserves_;
  Done done_;
  // Otherwise the read could use up a rate limit each time, and leave nothing for the commit.
  const std::shared_ptr<JointAdmission> admission_ = std::make_shared<JointAdmission>();
  AnswerAccount account_{gateway_.budget()};
  std::optional<Reservation> reservation_;
  TimerId reader_timer_ = 0;
  TimerId deadlock_timer_ = 0;
  Duration read_time_{};  // of the input
  bool is_in_one_slot_ = false;
  bool has_expected_reads_ = false;
  bool has_script_ = false;
  bool checks_first_ = true;  // the input is checked before the evaluation
  bool is_charged_ = false;   // each job has counted towards its user's rate limit
  bool is_answering_ = false;
  bool has_given_way_ = false;  // a timer has ended the reservation
  size_t copied_bytes_ = 0;
  std::shared_ptr<Reading> reading_;  // the only owner
  std::unique_ptr<KeySearch> search_;
  // The script thread uses these two while the evaluation runs.
  BatchInput input_{oldest_.auth->user()};
  std::optional<Evaluation> evaluation_;
  Lifetime lifetime_;
};

}  // namespace flotilla::server::scripts

#endif  // FLOTILLA_SERVER_CORE_SCRIPTS_JOB_BATCH_H_
