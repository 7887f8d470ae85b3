// The OperatorJudge compares the answers to operators' calls with what the groups have committed.
//
// It turns each committed state into facts, such as "node 3 drains". A call that succeeds must have
// had its fact hold at some time between its request and its answer. A fact that only an operator
// can cause needs a call that was not refused. An operation that counts as a success must have
// changed its shard. ClusterHost owns the judge, and WatchedNode shows it every call.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_ORACLE_OPERATOR_JUDGE_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_ORACLE_OPERATOR_JUDGE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "kv/applied_state.h"
#include "kv/metadata/metadata.h"
#include "node/node.h"
#include "storage/engine.h"
#include "tests/simulation/run_record.h"

namespace flotilla::simulation {

class OperatorJudge {
 public:
  using Done = absl::AnyInvocable<void(absl::Status)>;
  using Begun = absl::AnyInvocable<void(absl::StatusOr<kv::OperationId>)>;

  // The record outlives the judge.
  explicit OperatorJudge(RunRecord& record) : record_(record) {}

  // Takes a shard's state whenever a replica has applied more than all others.
  void OnNewest(ShardId shard, const storage::StateReader& state);
  // A node deletes its replica, whose removal must have been committed.
  void OnRemoved(ShardId shard, ReplicaId replica);

  // Each makes the call of the same name, and judges its answer before `done` gets it.
  void ChangeMembership(node::Node& node, ShardId shard, const raft::ConfigurationChange& change,
                        Done done);
  void TransferLeadership(node::Node& node, ShardId shard, NodeId target, Done done);
  void SplitShard(node::Node& node, ShardId shard, const kv::SplitShard& split, Done done);
  void SetNodeDuty(node::Node& node, NodeId whose, sharding::NodeDuty duty, Done done);
  void BeginOperation(node::Node& node, const sharding::Step& step, Begun done);
  void CancelOperation(node::Node& node, kv::OperationId operation, Done done);
  void ChangeSettings(node::Node& node, const sharding::SettingsChange& change,
                      node::SettingsDone done);

 private:
  struct Call {
    std::string fact;
    std::function<bool()> holds;  // in the states below
    bool has_held = false;
    bool is_answered = false;
  };

  std::shared_ptr<Call> Begin(std::string fact, std::function<bool()> holds);
  void End(Call& call, const absl::Status& answer);
  Done Judged(std::string fact, std::function<bool()> holds, Done done);
  void RequireCall(const std::string& fact);
  void OnMetadata(const storage::StateReader& state);
  void JudgeOperation(const kv::OperationRecord& record);
  bool HasTakenEffect(const kv::OperationRecord& record);

  RunRecord& record_;
  std::map<ShardId, kv::AppliedState> shards_;
  kv::Metadata metadata_;
  // Every operation that was ever recorded, and those whose effect a shard has shown.
  std::map<kv::OperationId, kv::OperationRecord> operations_;
  std::set<kv::OperationId> effective_;
  std::vector<std::weak_ptr<Call>> calls_;  // a call ends with its node
  // By fact, the number of calls that were not refused.
  std::map<std::string, int> causes_;
  std::set<std::string> caused_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_ORACLE_OPERATOR_JUDGE_H_
