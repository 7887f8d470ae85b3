#include "client/shell/handles/transact_workers.h"

#include <algorithm>
#include <string>
#include <system_error>
#include <utility>

#include "client/shell/handles/forks.h"

namespace flotilla {
inline namespace client_v1 {
namespace internal {

namespace {

constexpr size_t kTransactThreadsMax = 64;
constexpr size_t kWaitingTransactionsMax = 100'000;

Status WorkersOverloaded(std::string why) {
  return Status(StatusCode::kResourceExhausted, std::move(why), reason::kClientOverloaded);
}

}  // namespace

Status TransactWorkers::ClosedStatus() {
  return Status(StatusCode::kCancelled, "the client was closed", reason::kClientClosed);
}

Future<Status> TransactWorkers::Run(absl::AnyInvocable<Status()> transaction) {
  MutexLock lock(mu_);
  if (Status refused = Admit(); !refused.ok()) return MakeReadyFuture(std::move(refused));
  waiting_.push_back(Job{std::move(transaction), Promise<Status>()});
  changed_.NotifyOne();
  return waiting_.back().result.future();
}

Status TransactWorkers::Admit() {
  if (closed_) return ClosedStatus();
  if (waiting_.size() >= kWaitingTransactionsMax) {
    return WorkersOverloaded(std::to_string(waiting_.size()) +
                             " transactions have yet to start; wait for some results");
  }
  if (idle_threads_ > waiting_.size() || threads_.size() == kTransactThreadsMax) return Status();
  try {
    threads_.emplace_back([self = shared_from_this()] {
      const client::ForkMark process;
      while (std::optional<Job> job = self->AwaitJob()) {
        Status status = job->transaction();
        process.AbortIfInherited();
        self->Finish(*job, std::move(status));
      }
    });
  } catch (const std::system_error& error) {
    if (threads_.empty())
      return WorkersOverloaded(std::string("cannot start a thread: ") + error.what());
  }
  return Status();
}

std::optional<TransactWorkers::Job> TransactWorkers::AwaitJob() {
  MutexLock lock(mu_);
  ++idle_threads_;
  while (waiting_.empty() && !closed_) changed_.Wait(mu_);
  --idle_threads_;
  if (closed_) return std::nullopt;
  std::optional<Job> job(std::move(waiting_.front()));
  waiting_.pop_front();
  return job;
}

void TransactWorkers::Finish(Job& job, Status status) {
  // Once the caller has the result, it may free what the function's captures refer to.
  job.transaction = nullptr;
  Task deliver = [result = std::move(job.result), status = std::move(status)]() mutable {
    result.set(std::move(status));
  };
  {
    MutexLock lock(mu_);
    if (results_ != nullptr) return results_->Post(std::move(deliver));
  }
  deliver();
}

bool TransactWorkers::IsCurrent() {
  MutexLock lock(mu_);
  return std::ranges::count(threads_, std::this_thread::get_id(), &std::thread::get_id) > 0;
}

void TransactWorkers::Close() {
  std::list<Job> waiting;
  std::vector<std::thread> threads;
  {
    MutexLock lock(mu_);
    closed_ = true;
    waiting.swap(waiting_);
    threads.swap(threads_);
    changed_.NotifyAll();
  }
  for (Job& job : waiting) Finish(job, ClosedStatus());
  for (std::thread& thread : threads) {
    thread.get_id() == std::this_thread::get_id() ? thread.detach() : thread.join();
  }
  MutexLock lock(mu_);
  results_ = nullptr;
}

}  // namespace internal
}  // namespace client_v1
}  // namespace flotilla
