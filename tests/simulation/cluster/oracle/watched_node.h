// A node as its callers see it, which counts what they are owed: every request is answered once,
// and a node that has stopped in order owes nobody an answer.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_ORACLE_WATCHED_NODE_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_ORACLE_WATCHED_NODE_H_

#include <cstddef>
#include <iterator>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "node/node.h"
#include "tests/simulation/cluster/oracle/operator_judge.h"
#include "tests/simulation/run_record.h"

namespace flotilla::simulation {

class WatchedNode final : public node::Node {
 public:
  // The record outlives the node, and so does the judge, which is optional.
  WatchedNode(std::unique_ptr<node::Node> node, RunRecord& record, OperatorJudge* judge = nullptr)
      : node_(std::move(node)), record_(record), judge_(judge) {}

  // Requests that should have had their answers by `when`, and have none.
  size_t Overdue(MonoTime when) const {
    return static_cast<size_t>(std::distance(owed_->begin(), owed_->lower_bound(when)));
  }

  void Write(node::WriteRequest request, node::WriteDone done) override;
  void Read(node::ReadRequest request, node::ReadDone done) override;
  void Stop(Duration limit, Task done) override;

  void ChangeMembership(ShardId shard, const raft::ConfigurationChange& change,
                        absl::AnyInvocable<void(absl::Status)> done) override {
    if (judge_ != nullptr) return judge_->ChangeMembership(*node_, shard, change, std::move(done));
    node_->ChangeMembership(shard, change, std::move(done));
  }
  void TransferLeadership(ShardId shard, NodeId target,
                          absl::AnyInvocable<void(absl::Status)> done) override {
    if (judge_ != nullptr)
      return judge_->TransferLeadership(*node_, shard, target, std::move(done));
    node_->TransferLeadership(shard, target, std::move(done));
  }
  void SplitShard(ShardId shard, const kv::SplitShard& split,
                  absl::AnyInvocable<void(absl::Status)> done) override {
    if (judge_ != nullptr) return judge_->SplitShard(*node_, shard, split, std::move(done));
    node_->SplitShard(shard, split, std::move(done));
  }
  void SetNodeDuty(NodeId node, sharding::NodeDuty duty,
                   absl::AnyInvocable<void(absl::Status)> done) override {
    if (judge_ != nullptr) return judge_->SetNodeDuty(*node_, node, duty, std::move(done));
    node_->SetNodeDuty(node, duty, std::move(done));
  }
  absl::StatusOr<std::vector<node::OperationStatus>> Operations() const override {
    return node_->Operations();
  }
  void BeginOperation(const sharding::Step& step,
                      absl::AnyInvocable<void(absl::StatusOr<kv::OperationId>)> done) override {
    if (judge_ != nullptr) return judge_->BeginOperation(*node_, step, std::move(done));
    node_->BeginOperation(step, std::move(done));
  }
  void CancelOperation(kv::OperationId operation,
                       absl::AnyInvocable<void(absl::Status)> done) override {
    if (judge_ != nullptr) return judge_->CancelOperation(*node_, operation, std::move(done));
    node_->CancelOperation(operation, std::move(done));
  }
  void ChangeSettings(const sharding::SettingsChange& change, node::SettingsDone done) override {
    if (judge_ != nullptr) return judge_->ChangeSettings(*node_, change, std::move(done));
    node_->ChangeSettings(change, std::move(done));
  }
  void PlanChanges(const std::vector<node::DutyChange>& changes,
                   absl::AnyInvocable<void(absl::StatusOr<node::PlanPreview>)> done) override {
    node_->PlanChanges(changes, std::move(done));
  }
  void UpgradeCluster(node::UpgradeMode mode, node::UpgradeDone done) override {
    node_->UpgradeCluster(mode, std::move(done));
  }
  node::NodeStatus Status() const override { return node_->Status(); }
  node::Route RouteOf(sharding::Slot slot) const override { return node_->RouteOf(slot); }
  std::vector<std::pair<sharding::ShardDescriptor, node::Route>> ShardMap() const override {
    return node_->ShardMap();
  }
  node::Broadcaster& broadcaster() override { return node_->broadcaster(); }
  bool Ready() const override { return node_->Ready(); }
  uint32_t cluster_version() const override { return node_->cluster_version(); }
  absl::StatusOr<node::ScrubProgress> Scrub(ShardId shard, LogIndex after) override {
    return node_->Scrub(shard, after);
  }
  absl::StatusOr<node::BackupSource*> BackupSourceOf(ShardId shard) override {
    return node_->BackupSourceOf(shard);
  }

  absl::StatusOr<std::string> OnExchange(std::string_view hello) override {
    return node_->OnExchange(hello);
  }
  absl::StatusOr<NodeId> OnHandshake(std::string_view hello) override {
    return node_->OnHandshake(hello);
  }
  std::string LocalHello() override { return node_->LocalHello(); }
  void OnPeerMessage(NodeId from, node::PeerChannel channel, std::string_view bytes) override {
    node_->OnPeerMessage(from, channel, bytes);
  }
  void OnPeerConnected(NodeId node) override { node_->OnPeerConnected(node); }
  void OnPeerLost(NodeId node) override { node_->OnPeerLost(node); }
  void OnPeerStalled(NodeId node) override {
    record_.Mark("network.connection_stalled");
    node_->OnPeerStalled(node);
  }

 private:
  using Deadlines = std::multiset<MonoTime>;

  // Of one request: wraps what is told to its caller.
  template <typename Done>
  Done Owe(MonoTime deadline, Done done);

  // Shared with callbacks, which may outlive the node's death.
  const std::shared_ptr<Deadlines> owed_ = std::make_shared<Deadlines>();
  const std::unique_ptr<node::Node> node_;
  RunRecord& record_;
  OperatorJudge* const judge_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_ORACLE_WATCHED_NODE_H_
