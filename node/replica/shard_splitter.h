// One replica's part in cutting its shard in two. The leader has the members prepare, then proposes
// the split as one command. Each member that applies it stops behind that entry, makes its replica
// of the child, and names that in the log. This record is the only commit point, and applying waits
// for it. A replica that restarts at the split without a trace of the child does the same again.
//
//   Split --> members flush, and make a draft of the child --> SplitShard command --> applied
//   applied at the split --> draft durable --> named in the log --> runs
//                        \-> no draft: flushed --> copy, opened as the child --> named --> runs
#ifndef FLOTILLA_NODE_REPLICA_SHARD_SPLITTER_H_
#define FLOTILLA_NODE_REPLICA_SHARD_SPLITTER_H_

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string_view>

#include "base/clock.h"
#include "kv/command.h"
#include "node/replica/child_preparation.h"
#include "node/replica/log_trimmer.h"
#include "node/replica/replica_membership.h"
#include "node/replica/replica_requests.h"
#include "node/replica/replica_shared.h"

namespace flotilla::node {

// Chooses how many rows a sweep examines, and when. Other entries wait to be applied meanwhile, and
// a page can be slow: it may come from the disk, or the engine may skip a hundred deleted rows per
// live one (space_reclaimer.h). So pages are sized by their time, and are shorter and rarer while
// the shard is busy.
class SweepPace {
 public:
  uint32_t rows() const { return rows_; }
  bool IsDue(MonoTime now) const { return now >= next_page_; }
  // The last page was applied between these times, while the shard had this load.
  void OnApplied(MonoTime began, MonoTime ended, double requests_per_second) {
    using std::chrono::milliseconds;
    const bool is_busy = requests_per_second >= kBusyRequestsPerSecond;
    const Duration time = ended - began;
    const Duration longest = is_busy ? milliseconds(5) : milliseconds(20);
    if (time > longest) {
      rows_ = std::max(rows_ / 2, kFewest);
    } else if (time < longest / 2) {
      rows_ = std::min(rows_ * 2, kv::SweepShard().rows);
    }
    if (is_busy) next_page_ = began + std::min<Duration>(kPausePerTime * time, milliseconds(150));
  }

 private:
  static constexpr double kBusyRequestsPerSecond = 100;
  static constexpr int kPausePerTime = 25;
  static constexpr uint32_t kFewest = 128;
  uint32_t rows_ = 256;
  MonoTime next_page_;
};

class ShardSplitter {
 public:
  ShardSplitter(ReplicaShared& shared, ReplicaRequests& requests, ReplicaMembership& membership,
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
  void OnStateReplaced() { sweep_pace_ = {}; }

  // Whether this member has to make its replica of a child before it applies anything more.
  bool OwesChild() const;
  // Whether the state is past the split at this entry, so that this replica is done with its child.
  bool HasPassedSplit(LogIndex index) const;
  // Whether a split may go on when more of the engine is durable.
  bool AwaitsFlush() const;

 private:
  struct SplitPreparation {
    kv::SplitShard split;
    absl::AnyInvocable<void(absl::Status)> done;
    LogIndex flush_upto;
    std::map<ReplicaId, LogIndex> durable;
    MonoTime majority_is_enough_at;
    MonoTime give_up_at;
  };

  void ContinuePreparingSplit();
  LogIndex PrepareSplit(const SplitPreparationRequest& request);
  void ContinuePreparingChild();
  void ProposeSplit();
  void MakeChild();
  ReplicaStart StartOfChild(Generation generation) const;
  void OnChildMade(ReplicaStart start, absl::StatusOr<Applier::Child> child,
                   std::string_view made_of);
  void MaybeSweep();

  ReplicaShared& shared_;
  ReplicaContext& context_;
  ReplicaRequests& requests_;
  ReplicaMembership& membership_;
  LogTrimmer& trimmer_;

  // The leader holds a split here until the members, or at least a majority, are prepared.
  std::optional<SplitPreparation> preparing_split_;
  ChildPreparation child_;
  // This replica has owed the child since then.
  std::optional<MonoTime> split_at_;
  // The state at the split is being copied, or is on its way to become the child's replica.
  bool making_child_ = false;
  // Names the child's folder from its preparation until the copy begins.
  std::optional<Generation> child_generation_;
  // A failed copy is tried again at this time.
  MonoTime copy_again_at_;

  // One page of the sweep waits for its answer.
  bool sweeping_ = false;
  SweepPace sweep_pace_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_SHARD_SPLITTER_H_
