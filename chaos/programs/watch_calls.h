// Carries out the polls of the workload "watch" through the library's Watcher, which resumes by
// itself. chaos/clients/watches.py does the same without the library.
#ifndef FLOTILLA_CHAOS_PROGRAMS_WATCH_CALLS_H_
#define FLOTILLA_CHAOS_PROGRAMS_WATCH_CALLS_H_

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <thread>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "chaos/programs/answers.h"
#include "flotilla/future.h"
#include "flotilla/kv_client.h"

namespace flotilla::chaos {

// Thread-safe. A poll first waits for the previous one of the same watcher.
class WatchCalls {
 public:
  WatchCalls(KvClient& client, std::chrono::milliseconds timeout)
      : client_(client), timeout_(timeout) {}

  // nullopt: the question is not a poll.
  std::optional<Future<Json>> Perform(const Json& json);

 private:
  struct Consumer {
    std::optional<Watcher> watcher;
    // Watcher::Next blocks. Declared last, so that it is joined before the watcher goes.
    std::jthread poll;
  };

  KvClient& client_;
  const std::chrono::milliseconds timeout_;
  Mutex mu_;
  std::map<std::string, Consumer> consumers_ ABSL_GUARDED_BY(mu_);
};

}  // namespace flotilla::chaos

#endif  // FLOTILLA_CHAOS_PROGRAMS_WATCH_CALLS_H_
