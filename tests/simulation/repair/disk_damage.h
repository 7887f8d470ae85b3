// Damages the files of many machines, but never the same log entry twice.
#ifndef FLOTILLA_TESTS_SIMULATION_REPAIR_DISK_DAMAGE_H_
#define FLOTILLA_TESTS_SIMULATION_REPAIR_DISK_DAMAGE_H_

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/simulation/cluster/world/cluster_run.h"

namespace flotilla::simulation {

class DiskDamage {
 public:
  explicit DiskDamage(ClusterRun& run) : run_(run), random_(run.world.Stream("disk damage")) {}

  // Damages a file of most replicas on the machine.
  void HitTables(NodeIndex node);
  // Damages one batch of the log.
  void HitLog(NodeIndex node);
  // Damages one of the files that describe the node itself.
  void HitIdentity(NodeIndex node);

  // Names a damaged LevelDB table that still exists, or returns an empty text.
  std::string WhatRemains() const;

 private:
  using EntryId = std::pair<ShardId, LogIndex>;
  struct Batch {
    std::string path;
    uint64_t offset = 0;
    uint64_t bytes = 0;
    std::vector<EntryId> entries{};
  };

  std::vector<Batch> BatchesOf(NodeIndex node) const;
  bool IsCommitted(NodeIndex node, const EntryId& entry) const;
  void Hit(NodeIndex node, const std::string& path, uint64_t offset);

  ClusterRun& run_;
  Random random_;
  std::vector<std::pair<NodeIndex, std::string>> tables_;
  std::set<EntryId> destroyed_;
  // Two voters that have each lost the only copy of an entry must wait for ever (decision 56).
  bool has_hit_uncommitted_ = false;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_REPAIR_DISK_DAMAGE_H_
