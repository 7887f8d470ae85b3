// One replica's part in cutting its shard in two. The leader has the members prepare, then proposes
// the split as one command. Each member that applies it stops behind that entry, makes its replica
// of the child, and names that in the log. This record is the only commit point, and applying waits
// for it. A replica that restarts at the split without a trace of the child does the same again.
//
//   Split --> members flush, and make a draft of the child --> SplitShard command --> applied
//   applied at the split --> draft durable --> named in the log --> runs
//                        \-> no draft: flushed --> copy, opened as the child --> named --> runs
//
// At the split, all requests wait while the rows written since the preparation are flushed. So a
// preparation that was slow is repeated, in rounds, until few rows are left (decision 17).
#ifndef FLOTILLA_NODE_REPLICA_SPLIT_SHARD_SPLITTER_H_
#define FLOTILLA_NODE_REPLICA_SPLIT_SHARD_SPLITTER_H_

#include <map>
#include <memory>
#include <optional>
#include <string_view>

#include "base/clock.h"
#include "base/limit.h"
#include "kv/command.h"
#include "node/replica/log/log_trimmer.h"
#include "node/replica/members/replica_membership.h"
#include "node/replica/serving/replica_writes.h"
#include "node/replica/shared/replica_shared.h"
#include "node/replica/split/child_preparation.h"

namespace flotilla::node {

class ShardSplitter {
 public:
  ShardSplitter(ReplicaShared& shared, ReplicaWrites& writes, ReplicaMembership& membership,
                LogTrimmer& trimmer);

  // Gives the slots from split.at on to a new shard with the same members. `done` runs once the
  // split is applied here, or with the error that has prevented it. kAborted leaves the outcome
  // open: leadership was lost meanwhile.
  void Split(const kv::SplitShard& split, absl::AnyInvocable<void(absl::Status)> done);
  void CallOff(const kv::CallOffSplit& split);
  // Fails a split that has yet to be proposed.
  void AbortPreparation(const absl::Status& why);
  void OnPreparationRequest(const SplitPreparationRequest& request);
  void OnPreparationAnswer(const SplitPreparationAnswer& answer);

  void Tick();
  // Goes on with the child, once a turn.
  void ContinueChild();
  // Whether applying has to wait for the child, as of the last ContinueChild.
  bool blocks_apply() const { return split_at_.has_value(); }
  // `draft` is null unless the batch has ended at a split that was drafted.
  void OnApplied(std::unique_ptr<ChildDraft> draft);
  void DropDraft() { child_.Drop(); }
  bool is_preparing() const { return preparing_split_.has_value(); }

  // Whether this member has to make its replica of a child before it applies anything more.
  bool OwesChild() const;
  // Whether the state is past the split at this entry, so that this replica is done with its child.
  bool HasPassedSplit(LogIndex index) const;
  // Whether a split may go on when more of the engine is durable.
  bool AwaitsFlush() const;

 private:
  // The members flush what the leader had applied when the round began.
  struct Round {
    LogIndex flush_upto;
    MonoTime began_at;
    std::optional<Duration> previous_took{};  // nullopt in the first round
    bool is_last = false;
  };
  struct SplitPreparation {
    kv::SplitShard split;
    absl::AnyInvocable<void(absl::Status)> done;
    Round round;
    std::map<ReplicaId, LogIndex> durable;
    MonoTime majority_is_enough_at;
    MonoTime give_up_at;
  };

  void ContinuePreparingSplit();
  // Makes this round the last one, or begins another.
  void OnRoundFlushed(SplitPreparation& preparation);
  bool HasRoomToSplit() const;
  LogIndex PrepareSplit(const SplitPreparationRequest& request);
  void ContinuePreparingChild();
  void ProposeSplit();
  void MakeChild();
  ReplicaStart StartOfChild(Generation generation) const;
  void OnChildMade(ReplicaStart start, absl::StatusOr<Applier::Child> child,
                   std::string_view made_of);

  ReplicaShared& shared_;
  ReplicaContext& context_;
  ReplicaWrites& writes_;
  ReplicaMembership& membership_;
  LogTrimmer& trimmer_;

  // The leader holds a split here until the members, or at least a majority, are prepared.
  std::optional<SplitPreparation> preparing_split_;
  ChildPreparation child_;
  // This replica has owed the child since then.
  std::optional<MonoTime> split_at_;
  // The state at the split is being copied, or is on its way to become the child's replica.
  bool making_child_ = false;
  // Names the child's directory from its preparation until the copy begins.
  std::optional<Generation> child_generation_;
  // A failed copy is tried again at this time.
  MonoTime copy_again_at_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_SPLIT_SHARD_SPLITTER_H_
