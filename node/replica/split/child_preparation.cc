#include "node/replica/split/child_preparation.h"

#include <utility>

#include "base/check.h"
#include "base/limit.h"

namespace flotilla::node {

namespace {

// A leader that prepares a split repeats its request several times a second.
FLOTILLA_LIMIT(Duration, kKept, 5s, 500ms);
// Bulk work of others may be in the way of opening a draft for minutes.
FLOTILLA_LIMIT(Duration, kWaitedFor, 3s, 10ms);
// An engine does not report a failed flush, so the wait needs a timeout.
FLOTILLA_LIMIT(Duration, kFlushLimit, 2s, 10ms);

}  // namespace

ChildPreparation::ChildPreparation(ShardId shard, Applier& applier, ReplicaContext& context,
                                   Damaged damaged)
    : shard_(shard), applier_(applier), context_(context), damaged_(std::move(damaged)) {}

ChildPreparation::~ChildPreparation() {
  if (!draft_.has_value() || draft_->at_split == nullptr) return;
  applier_.TakeBack(draft_->generation, std::move(draft_->at_split));
}

void ChildPreparation::Want(ShardId child, uint64_t shard_version) {
  if (draft_.has_value() && draft_->child != child) Drop();
  if (draft_.has_value()) {
    if (draft_->stage != Stage::kAtSplit) draft_->drop_at = Now() + kKept;
    return;
  }
  const Generation generation = context_.NewGeneration();
  draft_ = {.child = child,
            .generation = generation,
            .waited_for_until = Now() + kWaitedFor,
            .drop_at = Now() + kKept};
  if (context_.options.child_draft_bytes == 0) {
    draft_->stage = Stage::kFailed;
    return;
  }
  applier_.BeginDraft(generation, shard_version, context_.dir.GenerationPath(child, generation),
                      context_.options.child_draft_bytes, [this, generation](LogIndex applied) {
                        if (!Is(generation)) return;
                        FLOTILLA_CHECK(draft_->stage == Stage::kBeginning);
                        draft_->stage = Stage::kFlushing;
                        draft_->flush_upto = applied;
                        context_.host.RequestTurn(shard_);
                      });
}

bool ChildPreparation::IsSettled(ShardId child) const {
  if (!draft_.has_value() || draft_->child != child) return false;
  return draft_->stage >= Stage::kFollowing || Now() >= draft_->waited_for_until;
}

std::optional<LogIndex> ChildPreparation::AwaitsFlush() const {
  if (!draft_.has_value() || draft_->stage != Stage::kFlushing) return std::nullopt;
  return draft_->flush_upto;
}

void ChildPreparation::Flushed() {
  FLOTILLA_CHECK(AwaitsFlush().has_value());
  draft_->stage = Stage::kOpening;
  applier_.OpenDraft(
      draft_->generation, context_.env.disk, context_.env.engines,
      [&host = context_.host, shard = shard_] { host.RequestTurn(shard); },
      [this, generation = draft_->generation](const absl::Status& opened) {
        OnOpened(generation, opened);
      });
}

void ChildPreparation::OnOpened(Generation generation, const absl::Status& opened) {
  const bool is_wanted = Is(generation);
  if (is_wanted) FLOTILLA_CHECK(draft_->stage == Stage::kOpening);
  if (is_wanted) draft_->stage = opened.ok() ? Stage::kFollowing : Stage::kFailed;
  if (!is_wanted || !opened.ok()) applier_.DropDraft(generation, nullptr, context_.env.disk);
  context_.host.RequestTurn(shard_);
  // A sync after a failed sync is unreliable, so report damage instead of retrying.
  if (absl::IsDataLoss(opened)) damaged_(opened);
}

void ChildPreparation::Tick() {
  if (draft_.has_value() && Now() >= draft_->drop_at) Drop();
}

void ChildPreparation::Drop() {
  if (!draft_.has_value()) return;
  Draft dropped = *std::exchange(draft_, std::nullopt);
  if (dropped.stage == Stage::kFailed) return;  // already removed
  if (dropped.stage == Stage::kOpening) return applier_.CancelDraft(dropped.generation);
  applier_.DropDraft(dropped.generation, std::move(dropped.at_split), context_.env.disk);
}

void ChildPreparation::OnSplit(std::unique_ptr<ChildDraft> draft) {
  if (draft == nullptr) return;
  if (!draft_.has_value() || draft_->stage != Stage::kFollowing) {
    applier_.CloseDraft(std::move(draft));  // it was dropped meanwhile
    return;
  }
  draft_->stage = Stage::kAtSplit;
  draft_->at_split = std::move(draft);
  draft_->drop_at = Now() + kFlushLimit;
}

bool ChildPreparation::IsFlushing(ShardId child) const {
  return draft_.has_value() && draft_->child == child && draft_->stage == Stage::kAtSplit;
}

std::optional<ChildPreparation::Ready> ChildPreparation::Take(ShardId child, LogIndex index) {
  if (!IsFlushing(child)) return std::nullopt;
  storage::DurablePoint durable = draft_->at_split->durable();
  if (durable.index < index) return std::nullopt;
  Draft taken = *std::exchange(draft_, std::nullopt);
  applier_.DraftBecameChild(taken.generation);
  return Ready{.generation = taken.generation,
               .child = {.state = taken.at_split->TakeState(), .note = std::move(durable.note)}};
}

}  // namespace flotilla::node
