// The AccessJudge follows the stored policy through the replicas' writes. It checks that each
// revision is one change that somebody may make, and that each answer fits a policy in force.
//
// A revision is in force from when a replica first applies it until one lease after the next one.
#ifndef FLOTILLA_TESTS_SIMULATION_USERS_ACCESS_JUDGE_H_
#define FLOTILLA_TESTS_SIMULATION_USERS_ACCESS_JUDGE_H_

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "storage/engine.h"
#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/users/rights.h"

namespace flotilla::v1 {
class PipelineResult;
}  // namespace flotilla::v1

namespace flotilla::simulation {

// A request for keys, as it reaches a node.
struct UserCall {
  NodeIndex node = 0;
  std::string user;              // empty: anonymous
  uint64_t token = 0;            // 0: a certificate
  bool token_has_ended = false;  // by the node's wall clock
  bool uses_foreign_session = false;
  std::vector<Right> needs;
};

class AccessJudge {
 public:
  // `max_age` is the nodes' lease, by their own clocks.
  AccessJudge(ClusterRun& run, Duration max_age);
  ~AccessJudge();

  void OnRows(const storage::WriteBatch& batch);

  // Returns the number of the change, which the request must carry as its change_id.
  uint64_t OnChange(const std::string& caller, const v1::ChangeAccessRequest& request);
  void OnTry(uint64_t change);
  void OnTryAnswered(uint64_t change, const absl::Status& status);

  // Returns the number of the call, which every value that it writes must be.
  uint64_t OnCall(UserCall call);
  void OnAnswer(uint64_t call, const v1::PipelineResult& result);

  const Rights& newest() const { return revisions_.back().rights; }
  uint64_t calls() const { return calls_.size(); }
  uint64_t served() const { return served_; }

 private:
  struct Revision {
    Rights rights;
    Duration applied_at{};
    std::vector<uint64_t> change_ids;
    std::string bytes;
  };
  struct Change;
  struct Call {
    UserCall asked;
    Duration begun{};
    bool has_written = false;
    bool is_refused = false;
  };

  void OnPolicy(std::string_view bytes);
  std::string WhatIsWrongWith(const Revision& next);
  std::string WhatIsWrongWithToken(Rights rights) const;
  void OnWritten(uint64_t number);
  void CheckAllowed(const Call& call, const char* deed);
  bool WasInForce(Duration since, const std::function<bool(const Rights&)>& fits) const;
  void Fail(const Call& call, const std::string& what);

  ClusterRun& run_;
  const Duration lease_;
  std::vector<Revision> revisions_{Revision()};  // from 0, which is that of a new cluster
  std::vector<Change> changes_;
  std::vector<Call> calls_;
  uint64_t served_ = 0;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_USERS_ACCESS_JUDGE_H_
