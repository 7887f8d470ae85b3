// Brings back the shards that have lost their majority, from the directories of stopped nodes
// (docs/disaster-recovery.md, decision 32). Everything blocks; one thread.
#ifndef FLOTILLA_NODE_RECOVERY_OFFLINE_RECOVERY_H_
#define FLOTILLA_NODE_RECOVERY_OFFLINE_RECOVERY_H_

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "node/recovery/assembly.h"
#include "node/recovery/open_txns.h"
#include "node/recovery/recovery_plan.h"
#include "node/recovery/stopped_dir.h"
#include "node/recovery/survey.h"

namespace flotilla::node {

class OfflineRecovery {
 public:
  // Hears in words what is being done.
  using OnProgress = std::function<void(const std::string&)>;

  // Locks and reads the directories, and makes the plan. It changes no replica.
  //
  // `surveys` is empty if the directories are all that survives. Otherwise it covers every
  // survivor, these directories included. A directory in the middle of a recovery brings its own
  // surveys. kFailedPrecondition: a directory is in use, or differs from its survey.
  //
  // `copies` are copies of other survivors' directories. They only supply rows that are damaged
  // here.
  static absl::StatusOr<OfflineRecovery> Prepare(const std::vector<DirPlace>& dirs,
                                                 std::vector<NodeSurvey> surveys,
                                                 OnProgress on_progress,
                                                 const std::vector<DirPlace>& copies = {});

  const RecoveryPlan& plan() const { return plan_; }
  const std::vector<NodeSurvey>& surveys() const { return surveys_; }
  // Of the shards that Apply is to assemble in these directories. It fails rather than lose more.
  const std::map<ShardId, ShardLoss>& losses() const { return losses_; }
  // The survivors whose directories are on other machines.
  std::set<NodeId> Elsewhere() const;

  // Carries out the directories' part of the plan, once. After a crash or an error, a directory is
  // unchanged, finished, or refuses to start until Prepare and Apply have run again.
  absl::Status Apply();
  // Of the shards that Apply has revived. A survey cannot tell, because it applies no writes.
  const std::vector<OpenTxn>& open_txns() const { return open_txns_; }

 private:
  OfflineRecovery() = default;

  absl::Status AdoptPendingSurveys();
  absl::Status Survey();
  absl::Status CheckMatchesSurvey(StoppedDir& dir) const;
  absl::Status CheckSpace(StoppedDir& dir) const;
  absl::StatusOr<NodeSurvey> SurveyOf(StoppedDir& dir) const;
  absl::Status OpenCopies(const std::vector<DirPlace>& copies);
  std::vector<StoppedDir*> Sources() const;
  // Null if it is on another machine.
  StoppedDir* DirOf(NodeId node) const;
  bool IsToRevive(const ShardPlan& shard, StoppedDir& dir) const;
  absl::Status SurveyAssemblies();
  absl::StatusOr<std::pair<std::unique_ptr<Assembly>, ShardLoss>> Assemble(const ShardPlan& shard);
  absl::Status FindLosses(bool is_surveyed);
  // Returns the records that would make the new states live.
  absl::StatusOr<std::map<ShardId, storage::LogRecord>> WriteStates(StoppedDir& dir);
  absl::Status Finish(StoppedDir& dir);

  OnProgress on_progress_;
  std::vector<std::unique_ptr<StoppedDir>> dirs_;
  std::vector<std::unique_ptr<StoppedDir>> copies_;
  std::set<NodeId> pending_;  // whose recovery was interrupted
  std::vector<NodeSurvey> surveys_;
  RecoveryPlan plan_;
  std::map<ShardId, ShardLoss> losses_;
  std::vector<OpenTxn> open_txns_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_RECOVERY_OFFLINE_RECOVERY_H_
