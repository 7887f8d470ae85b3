// Carries out the transactions across shards and the snapshot reads of the chaos suite.
#ifndef FLOTILLA_CHAOS_PROGRAMS_TXN_CALLS_H_
#define FLOTILLA_CHAOS_PROGRAMS_TXN_CALLS_H_

#include <chrono>
#include <future>
#include <list>
#include <optional>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "chaos/programs/answers.h"
#include "flotilla/future.h"
#include "flotilla/kv_client.h"

namespace flotilla::chaos {

// Transact blocks, so each call gets a thread, for which the destructor waits. Thread-safe.
class TxnCalls {
 public:
  TxnCalls(KvClient& client, std::chrono::milliseconds timeout)
      : client_(client), timeout_(timeout) {}

  // nullopt: the question is not one of these calls.
  std::optional<Future<Json>> Perform(const Json& json);

 private:
  KvClient& client_;
  const std::chrono::milliseconds timeout_;
  Mutex mu_;
  std::list<std::future<void>> threads_ ABSL_GUARDED_BY(mu_);
};

}  // namespace flotilla::chaos

#endif  // FLOTILLA_CHAOS_PROGRAMS_TXN_CALLS_H_
