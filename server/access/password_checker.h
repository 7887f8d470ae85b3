// Hashes passwords away from the node's thread, and remembers the right ones.
//
// Every wrong guess costs a hash. A host with too many under way gets no verdict at all, even on a
// remembered password, because a quick yes would let it guess at the speed of the network.
#ifndef FLOTILLA_SERVER_ACCESS_PASSWORD_CHECKER_H_
#define FLOTILLA_SERVER_ACCESS_PASSWORD_CHECKER_H_

#include <map>
#include <string>
#include <vector>

#include "base/background_pool.h"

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

  PasswordChecker(Executor& executor, BackgroundPool& hashing);

  // `done` may run at once.
  void Check(Attempt attempt, Done done);
  void Hash(std::string password, absl::AnyInvocable<void(std::string)> done);

 private:
  void OnHashed(const Attempt& attempt, const std::string& digest, bool is_right);

  Executor& executor_;
  BackgroundPool& hashing_;
  const std::string pepper_;
  std::map<std::string, std::string> right_digests_;  // by user
  std::map<std::string, std::vector<Done>> waiting_;  // by digest; equal attempts share a hash
  std::map<std::string, int> hashes_of_host_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_ACCESS_PASSWORD_CHECKER_H_
