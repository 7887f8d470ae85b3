// Limits the evaluations that may pause, because each keeps a stack and a Lua state. The limit is
// by user, so nobody waits for the paused scripts of another.
#ifndef FLOTILLA_SERVER_CORE_SCRIPTS_PAUSE_PERMITS_H_
#define FLOTILLA_SERVER_CORE_SCRIPTS_PAUSE_PERMITS_H_

#include <cstddef>
#include <map>
#include <string>

#include "absl/base/thread_annotations.h"
#include "base/executor.h"
#include "base/mutex.h"

namespace flotilla::server::scripts {

class PausePermits {
 public:
  // Any thread may call this.
  bool TryTake(const std::string& user);
  // These two are for the node's executor. `granted` runs at once, or in a later call of Return.
  void Take(const std::string& user, Task granted);
  void Return(const std::string& user);

 private:
  Mutex mu_;
  std::map<std::string, size_t> taken_ ABSL_GUARDED_BY(mu_);
  size_t total_ ABSL_GUARDED_BY(mu_) = 0;
  std::multimap<std::string, Task> waiting_;  // those of a user are in the order of their arrival
};

}  // namespace flotilla::server::scripts

#endif  // FLOTILLA_SERVER_CORE_SCRIPTS_PAUSE_PERMITS_H_
