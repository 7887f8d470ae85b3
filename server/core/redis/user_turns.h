// Lets users take turns on the node's thread. Work that has used up its user's turn waits behind
// everything else that the node has to do, so neither long pipelines nor many connections let one
// user keep the thread. Callers without a login count as one user.
#ifndef FLOTILLA_SERVER_CORE_REDIS_USER_TURNS_H_
#define FLOTILLA_SERVER_CORE_REDIS_USER_TURNS_H_

#include <deque>
#include <map>
#include <string>

#include "absl/functional/function_ref.h"
#include "base/clock.h"
#include "base/executor.h"
#include "base/lifetime.h"

namespace flotilla::server::redis {

// Lives on the node's executor.
class UserTurns {
 public:
  UserTurns(Executor& executor, const Clock& clock) : executor_(executor), clock_(clock) {}

  // Repeats `step` until it returns false. Returns false if the user's turn has ended before that.
  [[nodiscard]] bool Repeat(const std::string& user, absl::FunctionRef<bool()> step);
  // Runs `resume` in a later turn of the user, after those that already wait.
  void Await(const std::string& user, Task resume);
  // Runs `work` once, and at once if the user's turn has not ended.
  void Run(const std::string& user, Task work);

 private:
  struct Turn {
    Duration used{};
    std::deque<Task> waiting;
  };

  void BeginTurnsSoon();
  void BeginTurns();

  Executor& executor_;
  const Clock& clock_;
  std::map<std::string, Turn> turns_;  // by user
  bool is_posted_ = false;
  Lifetime lifetime_;
};

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_CORE_REDIS_USER_TURNS_H_
