#include "node/replica_table.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <numeric>
#include <span>
#include <utility>

#include "base/check.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/metadata/metadata.h"
#include "node/replica/log/memtable_budget.h"

namespace flotilla::node {

namespace {

uint64_t EntryBytesOf(const storage::Log& log, ShardId shard) {
  const std::optional<storage::RecalledGroup> kept = log.Recall(shard);
  return kept.has_value() ? kept->entry_bytes : 0;
}

// Returns the groups that pin the older half of the closed segments. The log releases its segments
// in order. So while the first group cannot leave, the others must not move again and again: each
// move would fill a new segment and free none.
std::span<const ShardId> PinningOlderHalf(const storage::Log& log,
                                          std::span<const ShardId> pinning) {
  if (pinning.empty()) return {};
  const uint64_t middle = std::midpoint(log.BytesBefore(pinning[0]), log.Status().closed_bytes);
  const auto is_older = [&](ShardId shard) { return log.BytesBefore(shard) < middle; };
  return {pinning.begin(), std::ranges::partition_point(pinning, is_older)};
}

}  // namespace

void ReplicaTable::Open(const storage::Recovery& recovery) {
  for (const storage::RecoveredTombstone& tombstone : recovery.tombstones) {
    lowest_allowed_[tombstone.group] = tombstone.lowest_allowed;
  }
  std::vector<std::pair<ShardId, Generation>> live;
  std::map<ShardId, std::vector<Generation>> spared;
  for (const storage::RecoveredGroup& group : recovery.groups) {
    for (const Generation generation : spared[group.group] = GenerationsToSpare(group)) {
      live.emplace_back(group.group, generation);
      context_.next_generation = std::max(context_.next_generation, generation.next());
    }
  }
  if (const absl::Status removed = context_.dir.RemoveUnnamedGenerations(live); !removed.ok()) {
    context_.env.logger.Warning("cleanup_failed",
                                {{"error", std::string(StdView(removed.message()))}});
  }
  for (const storage::RecoveredGroup& group : recovery.groups) {
    absl::StatusOr<ReplicaStart> start = OpenRecovered(group, context_);
    if (!start.ok()) {
      context_.env.logger.Error(
          "replica_failed",
          {{"shard", group.group}, {"error", std::string(StdView(start.status().message()))}});
      failed_[group.group] = {
          .replica = group.replica, .generations = spared[group.group], .why = start.status()};
      PutOffReopening(group.group);
      continue;
    }
    Run(*std::move(start));
  }
  FindKept();
}

// A directory that the log does not name has never held acknowledged writes, or has been replaced
// by the named one. That is no proof if the log has lost records, or if the named one is missing.
std::vector<Generation> ReplicaTable::GenerationsToSpare(
    const storage::RecoveredGroup& group) const {
  std::vector<Generation> found = context_.dir.GenerationsOf(group.group);
  const bool has_named = group.generation.is_none() || std::ranges::count(found, group.generation);
  if ((has_named && !group.suspect) || found.empty()) return {group.generation};
  return found;
}

void ReplicaTable::Run(ReplicaStart start) {
  start.seed = random_.Next();
  const ShardId shard = start.raft.group;
  // Two replicas of one shard would share its records in the log.
  FLOTILLA_CHECK(!running_.contains(shard));
  FLOTILLA_CHECK(!failed_.contains(shard));
  context_.env.logger.Info(
      "replica_started",
      {{"shard", shard}, {"replica", start.raft.self.replica}, {"applied", start.raft.applied}});
  if (start.raft.lacks_state) {
    const absl::Status damage = ReplicaRepair::DamageOf(start);
    context_.env.logger.Error(
        "replica_failed", {{"shard", shard}, {"error", std::string(StdView(damage.message()))}});
    // Damage that passes the check of the tables, and stops the replica again, waits ever longer.
    start.check_tables_at = reopen_backoffs_[shard].Failed(context_.env.clock.Now());
  }
  running_[shard] = Replica::Create(std::move(start), context_);
  by_shard_[shard] = running_[shard].get();
  context_.retries.Wake();
  if (!std::exchange(log_marked_, true)) {
    // Its record is durable. A mark that fails is made at the next start.
    cleanup_.Run([dir = &context_.dir] { (void)dir->MarkLogInUse(); }, [] {});
  }
  context_.host.RequestTurn(shard);
}

void ReplicaTable::FoundMissing() {
  for (const sharding::ShardDescriptor& shard :
       BootstrapShards(context_.dir.identity().plan.shards)) {
    Found(shard);
  }
  Found({.shard = kv::kMetadataShard, .slot_range = {}, .version = 1});
}

void ReplicaTable::Found(const sharding::ShardDescriptor& shard) {
  const BootstrapGroup group = InitialNodesOf(shard.shard, context_.dir.identity());
  const bool initial_node =
      std::any_of(group.members.begin(), group.members.end(),
                  [&](const NodeAddress& a) { return a.node == context_.options.node; });
  if (!initial_node) return;
  const bool campaign = group.first_leader == context_.options.node;
  if (Knows(shard.shard)) return;
  starting_[shard.shard] = FoundReplica(
      shard, context_,
      lifetime_.Guard([this, id = shard.shard, campaign](absl::StatusOr<ReplicaStart> start) {
        starting_.erase(id);
        if (!start.ok()) {
          context_.env.logger.Error(
              "replica_founding_failed",
              {{"shard", id}, {"error", std::string(StdView(start.status().message()))}});
          return;
        }
        Run(*std::move(start));
        if (campaign) running_[id]->Campaign();
      }));
}

// Begins an empty replica, which replaces a failed one if there is one.
void ReplicaTable::CreateEmpty(ShardId shard, ReplicaId replica) {
  if (!starting_.emplace(shard, nullptr).second) return;
  FLOTILLA_CHECK(!keeping_.contains(shard));
  CreateEmptyReplica(shard, replica, context_,
                     lifetime_.Guard([this, shard](absl::StatusOr<ReplicaStart> start) {
                       starting_.erase(shard);
                       if (const auto failed = failed_.extract(shard); !failed.empty()) {
                         RemoveStates(shard, failed.mapped().generations);
                       }
                       if (start.ok()) Run(*std::move(start));
                     }));
}

bool ReplicaTable::RunChild(ReplicaStart start, ShardId parent, bool campaign) {
  const ShardId child = start.raft.group;
  // The child may have begun empty while the parent's replica was away, and have a snapshot by now.
  Replica* const begun = Find(child);
  const bool is_installing = begun != nullptr && !begun->installer().next_generation().is_none();
  if (IsSettled(child, start.raft.self.replica) || is_installing ||
      !starting_.emplace(child, nullptr).second) {
    context_.retired.Close(start.state.dir, std::move(start.state.engine));
    // It is a copy of the parent's rows, which stay until the child is settled.
    context_.retired.RemoveDir(context_.PathOfUnnamed(child, start.generation));
    context_.host.RequestTurn(parent);
    return false;
  }
  const std::shared_ptr<Replica> empty = begun == nullptr ? nullptr : TakeOverEmpty(start);
  NameInLog(std::move(start), context_,
            lifetime_.Guard([this, child, parent, campaign](absl::StatusOr<ReplicaStart> named) {
              starting_.erase(child);
              Run(*std::move(named));
              if (campaign) running_[child]->CampaignAsChild();
              context_.host.RequestTurn(parent);
            }));
  if (empty != nullptr) empty->FailAll(port_.elsewhere(child));
  return true;
}

// The members that could send the empty replica a snapshot may be gone. It may have voted, however.
std::shared_ptr<Replica> ReplicaTable::TakeOverEmpty(ReplicaStart& start) {
  std::shared_ptr<Replica> empty = std::move(running_.extract(start.raft.group).mapped());
  by_shard_.erase(start.raft.group);
  if (const raft::RaftStatus status = empty->RaftStatus();
      status.term > start.raft.hard_state.term) {
    start.raft.hard_state.term = status.term;
    start.raft.hard_state.vote = status.vote;
    start.raft.elected = {};
  }
  return empty;
}

void ReplicaTable::OnFailed(ShardId shard, ReplicaId replica) {
  const auto it = running_.find(shard);
  if (it == running_.end() || it->second->self().replica != replica) return;
  if (const auto cause = it->second->KeepCause()) return Keep(shard, *cause, /*is_removed=*/false);
  const absl::Status why = it->second->failure();
  if (!IsTransient(why)) return;
  if (it->second->restart_with().has_value()) {
    const absl::Status table_damage = *StopRunning(shard, why)->restart_with();
    failed_.at(shard).table_damage = table_damage;
    return;
  }
  // The engine spaces out the jobs that run out of space, and reads must not wait for that.
  if (context_.LacksSpace()) reopen_backoffs_.erase(shard);
  StopRunning(shard, why);
  PutOffReopening(shard);
}

std::shared_ptr<Replica> ReplicaTable::StopRunning(ShardId shard, const absl::Status& why) {
  std::shared_ptr<Replica> replica = std::move(running_.extract(shard).mapped());
  by_shard_.erase(shard);
  failed_[shard] = {
      .replica = replica->self().replica,
      .generations = {replica->installer().generation(), replica->installer().next_generation()},
      .why = why};
  return replica;
}

void ReplicaTable::PutOffReopening(ShardId shard) {
  failed_.at(shard).retry_at = reopen_backoffs_[shard].Failed(context_.env.clock.Now());
}

void ReplicaTable::ReopenFailed() {
  const bool stops =
      context_.node.phase == NodePhase::kStopping || context_.node.phase == NodePhase::kFailed;
  if (stops) return;
  for (const auto& [shard, failed] : failed_) {
    if (!IsTransient(failed.why) || context_.env.clock.Now() < failed.retry_at) continue;
    if (context_.retired.IsOpen(context_.dir.ShardPath(shard))) continue;
    if (!starting_.emplace(shard, nullptr).second) continue;
    starting_[shard] = ReopenReplica(
        shard, failed.table_damage, context_,
        lifetime_.Guard([this, id = shard](absl::StatusOr<ReplicaStart> start) {
          starting_.erase(id);
          if (start.ok()) {
            failed_.erase(id);
            Run(*std::move(start));
            return;
          }
          context_.env.logger.Error(
              "replica_reopen_failed",
              {{"shard", id}, {"error", std::string(StdView(start.status().message()))}});
          failed_.at(id).why = start.status();
          PutOffReopening(id);
        }));
  }
}

void ReplicaTable::Remove(ShardId shard, ReplicaId replica) {
  if (keeping_.contains(shard)) return;
  const auto running = running_.find(shard);
  const auto failed = failed_.find(shard);
  std::shared_ptr<Replica> removed;
  std::vector<Generation> generations;
  if (running != running_.end() && running->second->self().replica == replica) {
    removed = std::move(running->second);
    generations = {removed->installer().generation(), removed->installer().next_generation()};
    by_shard_.erase(shard);
    running_.erase(running);
  } else if (failed != failed_.end() && failed->second.replica == replica) {
    if (const auto starting = starting_.find(shard); starting != starting_.end()) {
      // Its successor is being written, and takes its place in the log and here.
      if (starting->second == nullptr) return;
      // It was being opened again.
      starting_.erase(starting);
    }
    generations = failed->second.generations;
    failed_.erase(failed);
  } else {
    return;
  }
  context_.env.logger.Info("replica_removed", {{"shard", shard}, {"replica", replica}});
  WriteTombstone(shard, replica, generations);
  // The answers come last, because each may bring the next request.
  if (removed != nullptr) removed->FailAll(port_.elsewhere(shard));
}

void ReplicaTable::WriteTombstone(ShardId shard, ReplicaId replica,
                                  const std::vector<Generation>& generations) {
  const ReplicaId lowest(replica.value() + 1);
  lowest_allowed_[shard] = lowest;
  // Its state goes only after the tombstone is durable: until then a restart would still run it.
  // Only its own: a successor may be receiving another generation already.
  context_.log.Enqueue(
      shard, storage::TombstoneRecord{.lowest_allowed = lowest},
      lifetime_.Guard([this, shard, generations] { RemoveStates(shard, generations); }));
  context_.host.ScheduleTurn();
}

void ReplicaTable::RemoveStates(ShardId shard, const std::vector<Generation>& generations) {
  for (const Generation generation : generations) {
    if (!generation.is_none()) {
      context_.retired.RemoveDir(context_.PathOfUnnamed(shard, generation));
    }
  }
}

void ReplicaTable::Close(const Error& error) {
  for (const auto& [shard, replica] : running_) {
    replica->SaveCommit();
    replica->FailAll(error);
  }
  by_shard_.clear();
  running_.clear();
  starting_.clear();
  keeping_.clear();
}

void ReplicaTable::KeepMemoryBudgets() {
  std::vector<Unflushed> shards;
  const raft::MemoryShare share = EntryShare(context_.options, running().size());
  for (const auto& [shard, replica] : running()) {
    replica->trimmer().SetMemoryShare(share);
    shards.push_back(replica->trimmer().Flushable());
  }
  const uint64_t budget = UsableMemtableBudget(context_.options, context_.space.free_bytes());
  const uint64_t room = context_.options.space.RoomForMemtables(context_.space.free_bytes());
  for (const ShardId shard : ShardsToFlush(std::move(shards), budget, context_.options.node, room))
    Find(shard)->trimmer().RequestFlush();
}

void ReplicaTable::ShrinkLogOf(ShardId shard) {
  // On a full disk, RewriteFailed decides whether a failed replica's entries fit.
  if (context_.space.is_low() && HasFailed(shard)) return;
  if (Replica* replica = Find(shard)) {
    replica->trimmer().ShrinkLog();
  } else {
    // Nobody else moves a tombstone, or a failed replica's records, out of the oldest segments.
    context_.log.Rewrite(shard, [] {});
  }
}

// When the disk is full, the log first gives back the entries that it keeps for convenience.
void ReplicaTable::SaveLogSpace() {
  const storage::LogStatus log = context_.log.Status();
  // A few bytes are not worth a flush of every shard. But a log without space for its next segment
  // refuses deletes until it can reuse an old one.
  const uint64_t few_bytes =
      std::min(context_.options.log.segment_bytes, context_.options.space.NegligibleLog());
  if (log.closed_bytes <= (log.disk_full ? 0 : few_bytes)) return;
  // Rewriting the records of the other groups would only use up the last space.
  const std::vector<ShardId> pinning = context_.log.GroupsPinningClosed();
  const std::span<const ShardId> older = PinningOlderHalf(context_.log, pinning);
  RewriteFailed(pinning, older, log.closed_bytes);
  for (const ShardId shard : older) ShrinkLogOf(shard);
}

// A failed replica cannot flush, so all its entries must be written again.
void ReplicaTable::RewriteFailed(const std::vector<ShardId>& pinning,
                                 std::span<const ShardId> older, uint64_t closed_bytes) {
  if (failed_rewrites_ > 0) return;
  std::vector<ShardId> chosen;
  std::ranges::copy_if(pinning, std::back_inserter(chosen),
                       [this](ShardId shard) { return HasFailed(shard); });
  if (chosen.empty()) return;
  // This many bytes fit into the smallest segment, so they need not wait for room.
  FLOTILLA_LIMIT(uint64_t, kFewEntryBytes, 32 << 10, 4 << 10);
  const size_t all_failed = failed_.size() + std::ranges::count_if(running_, [](const auto& each) {
                              return each.second->HasFailed();
                            });
  const auto stays = [&](ShardId shard) {
    return EntryBytesOf(context_.log, shard) > kFewEntryBytes / all_failed ||
           std::ranges::find(older, shard) == older.end();
  };
  const auto rest = chosen.begin() + CountWorthRewriting(pinning, closed_bytes);
  chosen.erase(std::remove_if(rest, chosen.end(), stays), chosen.end());
  failed_rewrites_ = chosen.size();
  for (const ShardId shard : chosen) {
    context_.log.Rewrite(shard, lifetime_.Guard([this] { --failed_rewrites_; }));
  }
}

// The log releases its segments in order, so only the failed replicas at the front of `pinning` can
// free any.
int ReplicaTable::CountWorthRewriting(const std::vector<ShardId>& pinning,
                                      uint64_t closed_bytes) const {
  const uint64_t room = context_.space.RoomForFailedReplicas();
  int count = 0;
  uint64_t written = 0;
  for (size_t i = 0; i < pinning.size() && HasFailed(pinning[i]); ++i) {
    written += EntryBytesOf(context_.log, pinning[i]);
    const uint64_t freed =
        i + 1 < pinning.size() ? context_.log.BytesBefore(pinning[i + 1]) : closed_bytes;
    // Unless they free much more than they take, the next round would write the same entries again.
    if (written <= std::min(room, freed / 2)) count = static_cast<int>(i) + 1;
  }
  return count;
}

bool ReplicaTable::HasFailed(ShardId shard) const {
  const Replica* const replica = Find(shard);
  return replica != nullptr ? replica->HasFailed() : failed_.contains(shard);
}

Replica* ReplicaTable::Find(ShardId shard) const {
  const auto it = by_shard_.find(shard);
  return it == by_shard_.end() ? nullptr : it->second;
}

Replica* ReplicaTable::Owning(sharding::Slot slot) const {
  const auto owns = [slot](const Replica& replica) {
    // A replica learns its slot range with its first snapshot.
    const sharding::ShardDescriptor& own = replica.descriptor();
    return own.shard != kv::kMetadataShard && !own.shard.is_none() && own.slot_range.Contains(slot);
  };
  ShardId& likely = likely_owners_[slot.value / (sharding::kSlotCount / likely_owners_.size()) %
                                   likely_owners_.size()];
  if (Replica* const replica = Find(likely); replica != nullptr && owns(*replica)) return replica;
  for (const auto& [shard, replica] : running_) {
    if (!owns(*replica)) continue;
    likely = shard;
    return replica.get();
  }
  return nullptr;
}

bool ReplicaTable::IsBootstrappingAny() const {
  return std::ranges::any_of(starting_, [this](const auto& each) {
    return each.second != nullptr && !failed_.contains(each.first);
  });
}

bool ReplicaTable::Knows(ShardId shard) const {
  return running_.contains(shard) || failed_.contains(shard) || starting_.contains(shard) ||
         lowest_allowed_.contains(shard);
}

bool ReplicaTable::IsSettled(ShardId shard, ReplicaId replica) const {
  if (const Replica* const running = Find(shard))
    return running->self().replica != replica || !running->IsEmpty();
  return failed_.contains(shard) || WasRemoved(shard, replica);
}

bool ReplicaTable::Holds(ShardId shard, ReplicaId replica) const {
  if (const Replica* const running = Find(shard)) return running->self().replica == replica;
  const auto failed = failed_.find(shard);
  return failed != failed_.end() && failed->second.replica == replica;
}

bool ReplicaTable::WasRemoved(ShardId shard, ReplicaId replica) const {
  const auto lowest = lowest_allowed_.find(shard);
  return lowest != lowest_allowed_.end() && replica < lowest->second;
}

}  // namespace flotilla::node
