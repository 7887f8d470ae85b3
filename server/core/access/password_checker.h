// Hashes passwords away from the node's thread, and remembers the right ones.
//
// Each host's attempts wait in a queue, and the hosts take turns. Every wrong guess costs a hash.
// In a long queue even a remembered password waits, because a quick yes would let the host guess at
// the speed of the network.
#ifndef FLOTILLA_SERVER_CORE_ACCESS_PASSWORD_CHECKER_H_
#define FLOTILLA_SERVER_CORE_ACCESS_PASSWORD_CHECKER_H_

#include <cstddef>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "base/background_pool.h"
#include "server/core/access/secrets.h"

namespace flotilla::server {

// Lives on the executor.
class PasswordChecker {
 public:
  enum class Verdict { kRight, kWrong, kBusy };
  using Done = absl::AnyInvocable<void(Verdict)>;
  struct Attempt {
    std::string host;
    std::string user;
    std::string password;
    std::string hash;  // empty: the user is unknown, or has no password
  };

  PasswordChecker(Executor& executor, BackgroundPool& hashing, SecretOptions secrets);

  // `done` may run at once. kBusy means that the queue is full.
  void Check(Attempt attempt, Done done);
  void Hash(std::string password, absl::AnyInvocable<void(std::string)> done);
  // Destroys the callbacks that wait, without running them. Precondition: the executor has stopped.
  void DropCallers() { queues_.clear(); }

  const SecretOptions& secrets() const { return secrets_; }

 private:
  // Equal attempts of a host share a hash.
  struct Login {
    Attempt attempt;
    std::string digest;
    std::vector<Done> callers;
  };
  struct Queue {
    std::deque<Login> logins;  // never empty
    size_t callers = 0;
  };

  bool IsRemembered(const std::string& user, const std::string& digest) const;
  void CheckNext();
  void FinishTurn(bool is_right);

  Executor& executor_;
  BackgroundPool& hashing_;
  const SecretOptions secrets_;
  const std::string pepper_;
  std::map<std::string, std::string> right_digests_;  // by user
  std::map<std::string, Queue> queues_;               // by host
  std::deque<std::string> turns_;                     // the hosts of `queues_`
  size_t callers_ = 0;                                // in all queues
  bool is_checking_ = false;                          // the first login of the first host
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_ACCESS_PASSWORD_CHECKER_H_
