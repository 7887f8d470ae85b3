// The port of backup/ on simulated nodes, for one process of the tool. It searches the nodes as
// cli/backup/ does, and asks them what server/grpc/ asks. Partitions cut it off like any client.
#ifndef FLOTILLA_TESTS_SIMULATION_BACKUP_SIM_BACKUP_CLUSTER_H_
#define FLOTILLA_TESTS_SIMULATION_BACKUP_SIM_BACKUP_CLUSTER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "backup/cluster.h"
#include "node/api/backup.h"
#include "tests/simulation/backup/faulty_cluster.h"

namespace flotilla::simulation {

class SimBackupCluster final : public backup::Cluster {
 public:
  // The process is dead once its disk is. Both references outlive this object.
  SimBackupCluster(FaultyCluster& cluster, SimDisk& disk, Random random);

  // Hears every wall time that a probe reports.
  void WatchClocks(std::function<void(WallTime)> watcher) { on_clock_ = std::move(watcher); }
  // The process dies when it has made this many more calls to nodes.
  void DieAfterCalls(uint64_t calls) { calls_left_ = calls; }

  MonoTime Now() override { return cluster_.true_clock().Now(); }
  void Pause(Duration time) override { cluster_.RunFor(time); }
  absl::StatusOr<Layout> GetLayout() override;
  absl::StatusOr<Probe> ProbeShard(ShardId shard) override;
  absl::StatusOr<std::optional<backup::Base>> MakeCopy(ShardId shard, NodeId preferred,
                                                       LogIndex needed) override;
  absl::StatusOr<std::string> ReadCopy(ShardId shard, uint64_t offset) override;
  void DropCopy(ShardId shard) override;
  absl::StatusOr<Entries> ReadLog(ShardId shard, LogIndex after, LogIndex needed) override;
  absl::StatusOr<kv::CommandResult> Restore(ShardId shard, const kv::RestorePage& page) override;

 private:
  template <typename Answer>
  using Done = std::function<void(absl::StatusOr<Answer>)>;

  template <typename Answer>
  absl::StatusOr<Answer> Search(ShardId shard,
                                const std::function<absl::StatusOr<Answer>(NodeIndex)>& attempt);
  template <typename Answer>
  absl::StatusOr<Answer> AskSource(NodeIndex node, ShardId shard,
                                   std::function<void(node::BackupSource&, Done<Answer>)> ask);
  absl::StatusOr<std::optional<node::BackupSource::Copy>> AskForCopy(NodeIndex node, ShardId shard,
                                                                     uint64_t number);
  bool Reaches(NodeIndex node);

  FaultyCluster& cluster_;
  SimDisk& disk_;
  Random random_;
  const uint64_t reader_;
  const Duration ends_by_;
  std::function<void(WallTime)> on_clock_ = [](WallTime) {};
  uint64_t calls_left_ = UINT64_MAX;
  std::map<ShardId, NodeIndex> favourites_;
  std::optional<NodeIndex> copy_node_;
  uint64_t copy_number_ = 1;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_BACKUP_SIM_BACKUP_CLUSTER_H_
