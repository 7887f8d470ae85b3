#include "tests/simulation/backup/recovery_tool.h"

#include <algorithm>

#include "base/status_macros.h"
#include "kv/metadata/metadata.h"
#include "node/recovery/offline_log.h"
#include "tests/simulation/backup/tool_faults.h"
#include "tests/simulation/machine/sim_clock.h"
#include "tests/simulation/machine/sim_leveldb.h"

namespace flotilla::simulation {

namespace {

bool MayLackEntries(const node::ShardPlan& shard) {
  return shard.fate != node::ShardPlan::Fate::kKept && !shard.lacks_nothing;
}

}  // namespace

std::vector<node::DirPlace> RecoveryTool::PlacesOn(const std::vector<SimDisk*>& disks) {
  std::vector<node::DirPlace> places;
  for (SimDisk* const disk : disks) {
    engines_.push_back(real_leveldb_
                           ? NewSimLevelDB(world_, {.disk = *disk, .on_fatal = [](const auto&) {}})
                           : std::make_unique<storage::MapEngineSource>(CliEngines(*disk)));
    places.push_back({"/data", *disk, clock_, *engines_.back(), pool_, random_});
  }
  return places;
}

absl::StatusOr<node::OfflineRecovery> RecoveryTool::Prepare(
    const std::vector<SimDisk*>& disks, const std::vector<node::NodeSurvey>& surveys,
    const std::vector<SimDisk*>& copies) {
  engines_.clear();
  const std::vector<node::DirPlace> places = PlacesOn(disks);
  return node::OfflineRecovery::Prepare(
      places, surveys, [](const std::string&) {}, PlacesOn(copies));
}

absl::Status RecoveryTool::MakeSuspect(SimDisk& disk, const std::set<ShardId>& shards) {
  FLOTILLA_ASSIGN_OR_RETURN(const auto dir, node::StoppedDir::Open(PlacesOn({&disk}).front()));
  std::map<ShardId, storage::LogRecord> marks;
  for (const ShardId shard : shards) {
    if (dir->Find(shard) != nullptr) marks[shard] = storage::SuspectRecord();
  }
  return node::AppendOffline(dir->LogOptions(), disk, clock_, random_.Split(), marks);
}

const node::ShardPlan& RecoveryReport::ShardOf(const std::string& key) const {
  return *std::ranges::find_if(plan.shards, [&key](const node::ShardPlan& shard) {
    return shard.descriptor.slot_range.Contains(sharding::SlotOf(key));
  });
}

const node::ShardLoss* RecoveryReport::LossOf(const std::string& key) const {
  const auto loss = losses.find(ShardOf(key).descriptor.shard);
  return loss == losses.end() ? nullptr : &loss->second;
}

bool RecoveryReport::NamesLoss() const {
  return !losses.empty() || std::ranges::any_of(plan.shards, [](const node::ShardPlan& shard) {
    return shard.descriptor.shard != kv::kMetadataShard && MayLackEntries(shard);
  });
}

bool RecoveryReport::MayLack(const std::string& key, uint32_t database) const {
  const node::ShardLoss* const loss = LossOf(key);
  return MayLackEntries(ShardOf(key)) ||
         (loss != nullptr &&
          (Names(loss->missing, key, database) || Names(loss->in_doubt, key, database)));
}

bool Names(const std::vector<node::LostKeys>& ranges, const std::string& key, uint32_t database) {
  return std::ranges::any_of(ranges, [&](const node::LostKeys& keys) {
    return keys.database == database && keys.from <= key && (keys.to.empty() || key < keys.to);
  });
}

absl::StatusOr<RecoveryReport> RecoverStoppedMachines(SimWorld& world, ClusterHost& host,
                                                      const std::vector<NodeIndex>& machines) {
  SimClock clock(world);
  Random random = world.Stream("recovery tool", world.events());
  RecoveryTool tool(world, clock, random, /*real_leveldb=*/true);
  std::vector<SimDisk*> disks;
  for (const NodeIndex machine : machines) disks.push_back(&host.machine(machine).disk());
  FLOTILLA_ASSIGN_OR_RETURN(node::OfflineRecovery recovery, tool.Prepare(disks));
  FLOTILLA_RETURN_IF_ERROR(recovery.Apply());
  return RecoveryReport{recovery.plan(), recovery.losses()};
}

}  // namespace flotilla::simulation
