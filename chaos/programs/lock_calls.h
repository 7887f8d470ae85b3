// Carries out the calls of the workload "lock" through the library's HeldLock, which renews itself.
#ifndef FLOTILLA_CHAOS_PROGRAMS_LOCK_CALLS_H_
#define FLOTILLA_CHAOS_PROGRAMS_LOCK_CALLS_H_

#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "chaos/programs/answers.h"
#include "chaos/programs/question.h"
#include "flotilla/future.h"
#include "flotilla/kv_client.h"

namespace flotilla::chaos {

// Thread-safe. It outlives its answers.
class LockCalls {
 public:
  LockCalls(KvClient& client, std::chrono::milliseconds timeout)
      : client_(client), timeout_(timeout) {}

  // nullopt: the question is not about a lock.
  std::optional<Future<Json>> Perform(const Json& json);

 private:
  Future<Json> Acquire(Question& question, const std::string& holder);
  Future<Json> IsHeld(Question& question, const std::string& holder);
  Future<Json> WriteFenced(Question& question, const std::string& holder);
  Future<Json> Release(Question& question, const std::string& holder);
  Future<Json> Abandon(Question& question, const std::string& holder);
  Future<Json> IsLeaseAlive(Question& question, const std::string& holder);

  // Both return null for a holder without a lock.
  std::shared_ptr<HeldLock> Find(const std::string& holder);
  std::shared_ptr<HeldLock> Take(const std::string& holder);

  KvClient& client_;
  const std::chrono::milliseconds timeout_;
  Mutex mu_;
  std::map<std::string, std::shared_ptr<HeldLock>> held_ ABSL_GUARDED_BY(mu_);
};

}  // namespace flotilla::chaos

#endif  // FLOTILLA_CHAOS_PROGRAMS_LOCK_CALLS_H_
