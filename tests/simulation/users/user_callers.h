// UserCallers ask any node for any keys, with any login and in anybody's session. They tell the
// judge which rights each request needs by docs/security.md.
#ifndef FLOTILLA_TESTS_SIMULATION_USERS_USER_CALLERS_H_
#define FLOTILLA_TESTS_SIMULATION_USERS_USER_CALLERS_H_

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/random.h"
#include "tests/simulation/users/administrator.h"

namespace flotilla::simulation {

class UserCallers {
 public:
  // All references outlive the callers.
  UserCallers(HealingCluster& cluster, GuardedPorts& ports, AccessJudge& judge,
              const Administrator& administrator);

  void CallSomeNode();
  // Waits until every node has served every valid login with each right that it has.
  void AwaitService();

 private:
  struct Session {
    std::string user;
    std::string token;
    std::string tag;  // of the keys in its shard
    uint64_t sequence = 0;
  };
  struct Request;
  using Done = std::function<void(const v1::PipelineResult&)>;

  std::string AnyPrefix();
  std::string AnyTag();
  Request AnyRead();
  Request AnyWrite();
  Request AnyRedisWrite();
  Request AnyUseOfSession(const std::string& user);
  void OpenSession(NodeIndex node, const Login& login);
  void Send(NodeIndex node, const Login& login, Request request, Done done);
  // Returns a get or a put for each right to a prefix that the login has at this node.
  std::vector<Request> AllowedRequests(NodeIndex node, const Login& login);

  HealingCluster& cluster_;
  ClusterRun& run_;
  GuardedPorts& ports_;
  AccessJudge& judge_;
  const Administrator& administrator_;
  Random random_;
  std::vector<Session> sessions_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_USERS_USER_CALLERS_H_
