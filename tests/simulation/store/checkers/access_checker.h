// The AccessChecker follows the stored policy through the replicas' writes. It checks that each
// revision is one change that somebody may make, and that each answer fits a policy in force.
//
// A revision is in force from when a replica first applies it until one lease after the next one.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_CHECKERS_ACCESS_CHECKER_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_CHECKERS_ACCESS_CHECKER_H_

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "storage/engine.h"
#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/store/model/permissions.h"

namespace flotilla::simulation::store {

// A request for keys, as it reaches a node.
struct UserCall {
  std::string user;              // empty: anonymous
  uint64_t token = 0;            // 0: a certificate or a password
  bool token_has_ended = false;  // by the node's wall clock
  bool uses_foreign_session = false;
  std::vector<Right> needs;
  // The manual leaves open whether it needs these too.
  std::vector<Right> may_need;
  Duration begun{};
};

class AccessChecker {
 public:
  // `max_age` is the nodes' lease, by their own clocks.
  AccessChecker(ClusterRun& run, Duration max_age);
  ~AccessChecker();

  void OnRows(const storage::WriteBatch& batch);

  // Returns the number of the change, which the request must carry as its change_id.
  uint64_t OnChange(const std::string& caller, const v1::ChangeAccessRequest& request);
  void OnTry(uint64_t change);
  void OnTryAnswered(uint64_t change, const absl::Status& status);

  // These go by the policies that have been in force since the call began.
  bool MayServe(const UserCall& call) const;
  bool MayDeny(const UserCall& call) const;
  // Whether a change that sets limits for the user has been stored.
  bool HasHadLimits(const std::string& user) const;

  Duration lease() const { return lease_; }
  const Permissions& newest() const { return revisions_.back().permissions; }

 private:
  struct Revision {
    Permissions permissions;
    Duration applied_at{};
    std::vector<uint64_t> change_ids;
    std::string bytes;
  };
  struct Change;

  void OnPolicy(std::string_view bytes);
  std::string WhatIsWrongWith(const Revision& next);
  std::string WhatIsWrongWithToken(Permissions permissions) const;
  bool WasInForce(Duration since, const std::function<bool(const Permissions&)>& fits) const;

  ClusterRun& run_;
  const Duration lease_;
  std::vector<Revision> revisions_{Revision()};  // from 0, which is that of a new cluster
  std::vector<Change> changes_;
};

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_CHECKERS_ACCESS_CHECKER_H_
