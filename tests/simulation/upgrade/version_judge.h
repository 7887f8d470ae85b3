// The VersionJudge checks the promises of docs/upgrades.md against what nodes send, store and say.
// A node's *build* is the newest cluster version that its process supports.
#ifndef FLOTILLA_TESTS_SIMULATION_UPGRADE_VERSION_JUDGE_H_
#define FLOTILLA_TESTS_SIMULATION_UPGRADE_VERSION_JUDGE_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "absl/status/status.h"
#include "raft/messages.h"
#include "storage/engine.h"
#include "tests/simulation/cluster/world/cluster_run.h"

namespace flotilla::simulation {

class VersionJudge {
 public:
  // The first `members` machines found or join the cluster, at `version`, before any fault.
  VersionJudge(ClusterRun& run, NodeIndex members, uint32_t version);

  // The host's events.
  void OnStarting(NodeIndex node, uint32_t build);
  void OnStarted(NodeIndex node);
  bool MayStop(NodeIndex node, const absl::Status& why);
  void OnDeath(NodeIndex node);
  void OnLogged(NodeIndex node, std::string_view event);
  void OnSent(NodeIndex node, std::string_view envelope);
  void OnRows(const storage::WriteBatch& batch);

  // A node is asked to raise the version. Returns the number by which to report its answer.
  uint64_t OnRaiseBegun(NodeIndex node);
  void OnRaiseAnswered(uint64_t number, const absl::StatusOr<node::UpgradeReport>& report);

  // Of the node's running process; 0 if there is none.
  uint32_t build(NodeIndex node) const { return nodes_[node].build; }
  // The greatest version that any node has used.
  uint32_t highest() const { return highest_; }
  // The greatest version that the cluster may have reached, also where no node has shown it yet.
  uint32_t Permitted() const;
  bool IsRaising() const { return !raises_.empty(); }

 private:
  struct NodeFacts {
    uint32_t build = 0;
    uint32_t used = 1;  // the greatest version in which it has acted
    // If its build is too old for its directory: the files as the process has found them.
    std::map<std::string, std::string> files;
  };
  struct Raise {
    NodeIndex node = 0;
    // The newest build that each member has run since the raise began.
    std::map<NodeIndex, uint32_t> builds;

    uint32_t SupportedByAll() const;
  };

  void NoteUse(NodeIndex node, uint32_t version);
  void JudgeReplication(NodeIndex node, uint32_t version, const raft::Message& message);
  void CheckItemsOfLog(NodeIndex node, uint32_t version);
  void CheckLogHasNoCopyHistory(NodeIndex node);
  std::map<std::string, std::string> FilesOf(NodeIndex node) const;
  void Fail(NodeIndex node, const std::string& what);

  ClusterRun& run_;
  const NodeIndex members_;
  std::vector<NodeFacts> nodes_;
  uint32_t highest_;
  uint32_t permitted_;                // by the raises that are over
  std::map<uint64_t, Raise> raises_;  // under way
  uint64_t last_raise_ = 0;
  // The first entry in the log of a group's leader, by term, that needs a version.
  std::map<std::tuple<ShardId, Term, uint32_t>, LogIndex> first_needing_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_UPGRADE_VERSION_JUDGE_H_
