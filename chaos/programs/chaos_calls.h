// Carries out the calls of the chaos suite through the client library: the same operations on the
// same keys as chaos/clients/messages.py and plain.py ask for without it.
#ifndef FLOTILLA_CHAOS_PROGRAMS_CHAOS_CALLS_H_
#define FLOTILLA_CHAOS_PROGRAMS_CHAOS_CALLS_H_

#include <chrono>

#include "chaos/programs/answers.h"
#include "chaos/programs/lock_calls.h"
#include "chaos/programs/txn_calls.h"
#include "chaos/programs/watch_calls.h"
#include "flotilla/future.h"
#include "flotilla/kv_client.h"

namespace flotilla::chaos {

// Thread-safe.
class ChaosCalls {
 public:
  // The client outlives this, and this outlives all answers. `timeout` is that of its calls.
  ChaosCalls(KvClient& client, std::chrono::milliseconds timeout)
      : client_(client),
        timeout_(timeout),
        watches_(client, timeout),
        locks_(client, timeout),
        txns_(client, timeout) {}

  // `question` has the fields of Call in chaos/calls.py, the answer those of Reply. What is no
  // question is a failure, and nothing happens.
  Future<Json> Perform(const Json& question);

 private:
  KvClient& client_;
  const std::chrono::milliseconds timeout_;
  WatchCalls watches_;
  LockCalls locks_;
  TxnCalls txns_;
};

}  // namespace flotilla::chaos

#endif  // FLOTILLA_CHAOS_PROGRAMS_CHAOS_CALLS_H_
