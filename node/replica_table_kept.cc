// How a node keeps a replica that may hold the last copy of some writes, where it would otherwise
// delete it (decision 55).
#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/limit.h"
#include "kv/metadata/metadata.h"
#include "node/replica/start/replica_keeping.h"
#include "node/replica_table.h"

namespace flotilla::node {

namespace {

// After a failed attempt, and between two looks at what an operator has discarded.
FLOTILLA_LIMIT(Duration, kKeepingPause, 1s, 50ms);

void LogKept(const storage::KeptReplica& kept, Logger& logger) {
  const bool is_contradicted = kept.description.cause == storage::KeepCause::kContradicted;
  const std::string why =
      std::string(is_contradicted ? "acknowledged writes may be missing, because the shard lacks "
                                    "entries that this replica had committed"
                                  : "the rows of this replica differed from the majority's") +
      "; compare them with flotilla kept diff, and see docs/kept-replicas.md";
  logger.Error("replica_kept",
               {{"shard", kept.description.shard}, {"path", kept.dir}, {"why", why}});
}

// Whether the parent has committed other entries than those that led to the child's split.
bool LacksSplit(const CommittedLog& parent, const LogHistory& child,
                const kv::ShardOrigin& origin) {
  return parent.history.Compare(child, std::min(parent.commit, origin.split)) ==
         Agreement::kDifferent;
}

}  // namespace

CommittedLog ReplicaTable::CommittedHere(ShardId shard) const {
  if (const Replica* const replica = Find(shard)) return replica->Committed();
  const std::optional<storage::RecalledGroup> recalled = context_.log.Recall(shard);
  if (!recalled.has_value()) return {};
  const storage::RecoveredGroup& group = recalled->group;
  // A log with a gap may have lost the newest history, but stores it with where the log begins.
  return {.history = DecodeCopyHistory(group.copy_history, group.snapshot.index).log,
          .commit = group.suspect ? group.snapshot.index
                                  : std::max(group.snapshot.index, group.hard_state.commit)};
}

// A majority has all that the answering member has committed, and the comparison shows whether the
// replica's own entries are among that.
bool ReplicaTable::MayDelete(const MembershipAnswer& answer) {
  const ShardId shard = answer.group;
  const Replica* const running = Find(shard);
  const std::optional<storage::KeepCause> cause = running ? running->KeepCause() : std::nullopt;
  const CommittedLog own = CommittedHere(shard);
  const Agreement agreement = own.Compare(answer.log);
  // A member that has committed less cannot vouch for the rest. The node asks again.
  if (agreement == Agreement::kSame && answer.log.commit < own.commit && !cause.has_value()) {
    return false;
  }
  if (agreement == Agreement::kDifferent) {
    // The other side has removed it, but its own side may be the one that goes on.
    if (running != nullptr && !running->history_check().GivesWayTo(answer.log.history))
      return false;
    KeepChildrenThatGroupLacks(answer);
    // The parent stops at once, or its side could still win without the children. But it moves
    // last, because after a crash a child that has a leader learns its fate only from these
    // answers.
    std::vector<ShardId> earlier;
    for (const auto& [other, keep] : keeping_) earlier.push_back(other);
    Keep(shard, storage::KeepCause::kContradicted, /*is_removed=*/true, std::move(earlier));
    return false;
  }
  if (cause.has_value()) Keep(shard, *cause, /*is_removed=*/true);
  return !cause.has_value();
}

void ReplicaTable::ForEachChild(absl::FunctionRef<void(const Child&)> visit) const {
  for (const auto& [shard, replica] : running_) {
    if (replica->origins().empty()) continue;
    visit({shard, replica->log_history(), replica->origins(),
           replica->history_check().HasBeenLeaderless()});
  }
  for (const auto& [shard, failed] : failed_) {
    if (!absl::IsDataLoss(failed.why) || keeping_.contains(shard) || starting_.contains(shard))
      continue;
    const std::optional<storage::RecalledGroup> recalled = context_.log.Recall(shard);
    if (!recalled.has_value()) continue;
    const CopyHistory stored = DecodeCopyHistory(recalled->group.copy_history, LogIndex());
    visit({shard, stored.log, stored.origins});
  }
}

// Keeps each replica that descends from a split for which `is_lost` holds.
void ReplicaTable::KeepChildren(
    absl::FunctionRef<bool(const Child&, const kv::ShardOrigin&)> is_lost) {
  std::vector<ShardId> lost;
  ForEachChild([&](const Child& child) {
    if (std::ranges::any_of(child.origins, std::bind_front(is_lost, std::cref(child))))
      lost.push_back(child.shard);
  });
  for (const ShardId shard : lost)
    Keep(shard, storage::KeepCause::kContradicted, /*is_removed=*/true);
}

// The group has never seen these splits, so nobody will ever answer for the children.
void ReplicaTable::KeepChildrenThatGroupLacks(const MembershipAnswer& answer) {
  KeepChildren([&](const Child& child, const kv::ShardOrigin& origin) {
    // A child that has a leader goes only with this node's replica of its parent.
    const bool gives_way = !answer.member.replica.is_none() || child.has_been_leaderless;
    return gives_way && origin.parent == answer.group &&
           LacksSplit(answer.log, child.history, origin);
  });
}

// The child of a lost split may still have a leader on another node. That leader can add this node
// again before the new replica of the parent has received its state, and so is able to object.
void ReplicaTable::KeepChildrenThatOwnParentsLack() {
  KeepChildren([this](const Child& child, const kv::ShardOrigin& origin) {
    const Replica* const parent = Find(origin.parent);
    return parent != nullptr && parent->HasLeader() &&
           LacksSplit(parent->Committed(), child.history, origin);
  });
}

// Such a child would own slots that its parent, as this node knows it, has never given up.
bool ReplicaTable::IsOfAnotherParent(const MembershipAnswer& answer) const {
  const auto differs = [&](const kv::ShardOrigin& origin) {
    return LacksSplit(CommittedHere(origin.parent), answer.log.history, origin);
  };
  return answer.origin.has_value() &&
         (differs(*answer.origin) || std::ranges::any_of(answer.earlier_origins, differs));
}

void ReplicaTable::Keep(ShardId shard, storage::KeepCause cause, bool is_removed,
                        std::vector<ShardId> after) {
  const absl::Status why = absl::DataLossError(
      "it may hold the last copy of some writes, and is being moved to the directory kept/");
  std::shared_ptr<Replica> stopped;
  if (Find(shard) != nullptr) {
    stopped = StopRunning(shard, why);
  } else {
    // This ends an attempt to open it again.
    starting_.erase(shard);
    failed_.at(shard).why = why;
  }
  storage::KeptDescription description{.shard = shard,
                                       .replica = failed_.at(shard).replica,
                                       .cause = cause,
                                       .is_removed = is_removed,
                                       .time = context_.env.clock.WallNow()};
  if (cause == storage::KeepCause::kContradicted && shard != kv::kMetadataShard) {
    // A replica that is not open may have had any slots.
    const sharding::SlotRange slots =
        stopped != nullptr ? stopped->descriptor().slot_range : sharding::SlotRange();
    description.first_slot = slots.first.value;
    description.last_slot = slots.last.value;
    description.skip_to_revision = RevisionSkipper::RevisionBeyond(
        stopped != nullptr ? stopped->revision() : 0, description.time);
  }
  SkipRevisionsOf(description);
  const bool is_new = keeping_.emplace(shard, PendingKeep{description, std::move(after)}).second;
  FLOTILLA_CHECK(is_new);
  // The answers come last, because each may bring the next request.
  if (stopped != nullptr) stopped->FailAll(port_.elsewhere(shard));
}

void ReplicaTable::SkipRevisionsOf(const storage::KeptDescription& kept) {
  if (kept.skip_to_revision == 0) return;
  revision_skipper_.Add({{kept.first_slot}, {kept.last_slot}}, kept.skip_to_revision);
}

void ReplicaTable::ContinueKeeping() {
  revision_skipper_.Tick();
  const MonoTime now = context_.env.clock.Now();
  for (auto& [shard, keep] : keeping_) {
    std::erase_if(keep.after, [this](ShardId other) { return !keeping_.contains(other); });
    if (keep.job != nullptr || !keep.after.empty() || now < keep.retry_at) continue;
    if (context_.retired.IsOpen(context_.dir.ShardPath(shard))) continue;
    keep.job = KeepReplica(keep.description, context_,
                           std::bind_front(&ReplicaTable::OnKept, this, shard));
  }
  if (list_kept_at_.has_value() && now >= *list_kept_at_) ListKept();
}

void ReplicaTable::OnKept(ShardId shard,
                          const absl::StatusOr<std::optional<storage::KeptReplica>>& kept) {
  PendingKeep& keep = keeping_.at(shard);
  keep.job = nullptr;
  // After an error too, because the state may have moved before a sync failed.
  ListKept();
  if (!kept.ok()) {
    // The replica stays as it is for as long as this fails, for instance on a full disk.
    const std::string error(StdView(kept.status().message()));
    context_.env.logger.Error("replica_not_kept", {{"shard", shard}, {"error", error}});
    failed_.at(shard).why = absl::DataLossError(
        "it may hold the last copy of some writes, and cannot be moved to kept/: " + error);
    keep.retry_at = context_.env.clock.Now() + kKeepingPause;
    return;
  }
  if (kept->has_value()) {
    LogKept(**kept, context_.env.logger);
    kept_.push_back(**kept);
  }
  const bool is_removed = keep.description.is_removed;
  keeping_.erase(shard);
  if (is_removed) return RemoveKept(shard);
  failed_.at(shard).why = absl::DataLossError("it was moved to kept/, and must be replaced");
  if (context_.log.Recall(shard)->group.suspect) return;
  context_.log.Enqueue(shard, storage::SuspectRecord(), [] {});
  context_.host.ScheduleTurn();
}

void ReplicaTable::RemoveKept(ShardId shard) {
  const FailedReplica failed = std::move(failed_.extract(shard).mapped());
  WriteTombstone(shard, failed.replica, failed.generations);
}

void ReplicaTable::ListKept() {
  list_kept_at_.reset();
  auto listed = std::make_shared<absl::StatusOr<std::vector<storage::KeptReplica>>>();
  cleanup_.Run([&disk = context_.env.disk, &data_dir = context_.options.data_dir,
                listed] { *listed = storage::ListKeptReplicas(disk, data_dir); },
               lifetime_.Guard([this, listed, number = ++kept_listings_] {
                 // An earlier listing may lack the replica that was kept last.
                 if (number == kept_listings_) OnKeptListed(std::move(*listed));
               }));
}

void ReplicaTable::OnKeptListed(absl::StatusOr<std::vector<storage::KeptReplica>> listed) {
  if (listed.ok()) kept_.swap(*listed);
  if (!listed.ok() || !kept_.empty()) list_kept_at_ = context_.env.clock.Now() + kKeepingPause;
}

void ReplicaTable::FindKept() {
  OnKeptListed(storage::ListKeptReplicas(context_.env.disk, context_.options.data_dir));
  for (const storage::KeptReplica& kept : kept_) {
    LogKept(kept, context_.env.logger);
    // The last process may have ended before the shards skipped, or before it wrote the tombstone.
    const storage::KeptDescription& was = kept.description;
    SkipRevisionsOf(was);
    if (was.is_removed && failed_.contains(was.shard) && Holds(was.shard, was.replica))
      RemoveKept(was.shard);
  }
}

}  // namespace flotilla::node
