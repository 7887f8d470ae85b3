// Prepares the child of an upcoming split. On the replica's executor, it manages one draft
// (node/state/child_draft.h) from its creation until the split, or until the draft is dropped.
//
//   Want --> begun --> flushed --> opened --> follows --> at the split --> durable --> Take
#ifndef FLOTILLA_NODE_REPLICA_SPLIT_CHILD_PREPARATION_H_
#define FLOTILLA_NODE_REPLICA_SPLIT_CHILD_PREPARATION_H_

#include <functional>
#include <memory>
#include <optional>

#include "base/clock.h"
#include "base/ids.h"
#include "node/replica/shared/replica_context.h"
#include "node/state/applier.h"
#include "node/state/child_draft.h"

namespace flotilla::node {

// Lives and dies with the applier, on its executor.
class ChildPreparation {
 public:
  // `damaged` is called when the disk, or the state, turns out to be bad (kDataLoss).
  using Damaged = std::function<void(const absl::Status&)>;
  ChildPreparation(ShardId shard, Applier& applier, ReplicaContext& context, Damaged damaged);
  ~ChildPreparation();

  // Starts a draft of this version of the shard, unless one is in progress or has failed. Call it
  // repeatedly while a split is wanted: the draft is dropped when the calls stop.
  void Want(ShardId child, uint64_t shard_version);
  // Whether the split can stop waiting: the draft follows the state, there will be no draft, or the
  // wait has timed out.
  bool IsSettled(ShardId child) const;
  // The index up to which the state must be durable before the draft can be opened; nullopt unless
  // the draft waits for a flush.
  std::optional<LogIndex> AwaitsFlush() const;
  void Flushed();
  void Tick();
  void Drop();

  // Call after every apply. `draft` is null unless both it and the state have reached a split.
  void OnSplit(std::unique_ptr<ChildDraft> draft);
  // Whether this child's draft has reached the split and is being flushed.
  bool IsFlushing(ShardId child) const;
  struct Ready {
    Generation generation;
    Applier::Child child;
  };
  // Returns nullopt until the draft is durable up to the split at `index`.
  std::optional<Ready> Take(ShardId child, LogIndex index);

 private:
  enum class Stage { kBeginning, kFlushing, kOpening, kFollowing, kAtSplit, kFailed };
  struct Draft {
    ShardId child;
    Generation generation;
    MonoTime waited_for_until;  // the split waits until then
    Stage stage = Stage::kBeginning;
    LogIndex flush_upto;                   // kFlushing
    MonoTime drop_at;                      // the timeout for the next Want, or for the flush
    std::unique_ptr<ChildDraft> at_split;  // set exactly in kAtSplit
  };

  bool Is(Generation generation) const {
    return draft_.has_value() && draft_->generation == generation;
  }
  void OnOpened(Generation generation, const absl::Status& opened);
  MonoTime Now() const { return context_.env.clock.Now(); }

  const ShardId shard_;
  Applier& applier_;
  ReplicaContext& context_;
  const Damaged damaged_;
  std::optional<Draft> draft_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_SPLIT_CHILD_PREPARATION_H_
