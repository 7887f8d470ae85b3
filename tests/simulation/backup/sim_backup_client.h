// Carries the calls of one process of the CLI to the BackupService of simulated servers. Partitions
// cut it off like any client. It has the certificate of the user root.
#ifndef FLOTILLA_TESTS_SIMULATION_BACKUP_SIM_BACKUP_CLIENT_H_
#define FLOTILLA_TESTS_SIMULATION_BACKUP_SIM_BACKUP_CLIENT_H_

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "cli/backup/backup_client.h"
#include "tests/simulation/backup/blocking_cluster.h"

namespace flotilla::simulation {

class SimBackupClient final : public cli::BackupClient {
 public:
  // The process is dead once its disk is. Both references outlive this object.
  SimBackupClient(BlockingCluster& cluster, SimDisk& disk, Random random);

  // Hears every wall time that a probe reports.
  void WatchClocks(std::function<void(WallTime)> watcher) { on_clock_ = std::move(watcher); }
  // The process dies when it has made this many more calls to nodes.
  void DieAfterCalls(uint64_t calls) { calls_left_ = calls; }

  MonoTime Now() override { return MonoTime(cluster_.now() + skipped_); }
  void Pause(Duration time) override;
  absl::StatusOr<Probe> ProbeShard(ShardId shard) override;

 private:
  absl::Status Send(const NodeAddress& address, const std::string& method, const Message& request,
                    Message& response, Duration timeout) override;
  std::vector<NodeAddress> ConnectedNodes() const override {
    return {connected_.begin(), connected_.end()};
  }
  absl::Status DiagnoseFirstContact(const absl::Status&) override { return absl::OkStatus(); }
  absl::Status Disconnect(const NodeAddress& address);
  bool HasEnded() const { return disk_.dead() || cluster_.is_down(); }

  BlockingCluster& cluster_;
  SimDisk& disk_;
  Random random_;
  const Duration ends_by_;
  std::function<void(WallTime)> on_clock_ = [](WallTime) {};
  uint64_t calls_left_ = UINT64_MAX;
  std::set<NodeAddress> connected_;
  // Once the process or the cluster has ended, pauses take none of the world's time.
  Duration skipped_{};
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_BACKUP_SIM_BACKUP_CLIENT_H_
