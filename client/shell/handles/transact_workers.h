// The threads on which TransactAsync runs its transactions, whose reads block.
//
// Threads start on demand, and last until Close. Thread-safe. The threads share ownership, because
// a function or continuation may hold the last reference to its client.
#ifndef FLOTILLA_CLIENT_SHELL_HANDLES_TRANSACT_WORKERS_H_
#define FLOTILLA_CLIENT_SHELL_HANDLES_TRANSACT_WORKERS_H_

#include <cstddef>
#include <list>
#include <memory>
#include <optional>
#include <thread>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "base/executor.h"
#include "base/mutex.h"
#include "flotilla/future.h"
#include "flotilla/status.h"

namespace flotilla {
inline namespace client_v1 {
namespace internal {

class TransactWorkers : public std::enable_shared_from_this<TransactWorkers> {
 public:
  // Futures become ready on `results`, which must run until Close returns. If it is null, they
  // become ready on the workers.
  explicit TransactWorkers(Executor* results) : results_(results) {}

  // Transactions start in the order of their calls.
  Future<Status> Run(absl::AnyInvocable<Status()> transaction);
  // Fails the transactions that have not started, and waits for the others.
  void Close();

  // Whether the calling thread is one of the workers.
  bool IsCurrent();

  static Status ClosedStatus();

 private:
  struct Job {
    absl::AnyInvocable<Status()> transaction;
    Promise<Status> result;
  };

  // Starts another thread if one more job needs it.
  Status Admit() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Returns nullopt after Close.
  std::optional<Job> AwaitJob();
  void Finish(Job& job, Status status);

  Mutex mu_;
  CondVar changed_;
  Executor* results_ ABSL_GUARDED_BY(mu_);
  std::list<Job> waiting_ ABSL_GUARDED_BY(mu_);
  std::vector<std::thread> threads_ ABSL_GUARDED_BY(mu_);
  size_t idle_threads_ ABSL_GUARDED_BY(mu_) = 0;
  bool closed_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace internal
}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_SHELL_HANDLES_TRANSACT_WORKERS_H_
