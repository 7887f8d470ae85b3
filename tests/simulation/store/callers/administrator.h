// The Administrator changes users, roles and tokens at any node, with many changes under way at
// once. It repeats a change at another node as the client library does. Some changes come from
// users who lack the right to them, or are about to lose it.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_ADMINISTRATOR_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_ADMINISTRATOR_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/random.h"
#include "tests/simulation/cluster/healing_cluster.h"
#include "tests/simulation/store/callers/caller.h"

namespace flotilla::simulation::store {

class Administrator {
 public:
  // All references outlive the administrator.
  Administrator(HealingCluster& cluster, CallerContext& context);

  void ChangeSomething();
  // Makes changes until access control is on, and has at least `count` of them acknowledged.
  void AwaitAccessControl(uint64_t count);
  // In some runs, uses one connection before and after its token expires. Among the faults, the
  // next change of the policy makes the node check the token anyway.
  void MaybeOutlastToken();
  // Likewise before and after its user gets another password.
  void MaybeOutlastPassword();

 private:
  v1::ChangeAccessRequest NextChange();
  v1::ChangeAccessRequest ChangeOfUser(const std::string& user);
  v1::ChangeAccessRequest ChangeOfRole(const std::string& role);
  std::string NextCaller();
  // An empty caller stands for NextCaller.
  void Send(v1::ChangeAccessRequest request, std::string caller = "");
  // Returns whether the change was acknowledged. All nodes then go by it.
  bool ChangeAsRoot(const v1::ChangeAccessRequest& request);
  void Try(const std::string& caller, const v1::ChangeAccessRequest& request, int tries_left);

  HealingCluster& cluster_;
  ClusterRun& run_;
  CallerContext& context_;
  AccessChecker& checker_;
  Random random_;
  const std::vector<std::string> users_{"root", "ada", "bob", "eve"};
  const std::vector<std::string> roles_{"red", "green", "blue"};
  // One change in this many switches access control off.
  const uint64_t disabling_rarity_;
  // The administrator is removing all users, which makes nodes serve without a lease again.
  bool is_clearing_ = false;
  uint64_t acknowledged_ = 0;
  uint64_t pending_ = 0;  // attempts that are under way or planned
  std::shared_ptr<Caller> token_holder_;
};

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_ADMINISTRATOR_H_
