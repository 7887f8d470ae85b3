// A cluster of unreplicated shards with the real state machine, and a wall clock that tests set.
#ifndef FLOTILLA_TESTS_BACKUP_FAKE_CLUSTER_H_
#define FLOTILLA_TESTS_BACKUP_FAKE_CLUSTER_H_

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "backup/cluster.h"
#include "base/background_pool.h"
#include "kv/command.h"
#include "kv/state_machine.h"
#include "storage/leveldb/leveldb_engine_source.h"
#include "tests/simulation/machine/sim_clock.h"
#include "tests/simulation/machine/sim_disk.h"
#include "tests/simulation/machine/sim_world.h"

namespace flotilla::backup {

// LevelDB on a disk without faults. The map engine would not do: its files end in their own CRC,
// so those of one size and name would be the same table to a backup.
struct EngineDisk {
  simulation::SimDisk disk{1};
  simulation::SimWorld world{1};
  simulation::SimClock clock{world};
  DeferredBackgroundPool pool;
  storage::LevelDBEngineSource engines{{}, disk, clock, pool, [](const absl::Status&) {}};
};

class FakeCluster final : public Cluster {
 public:
  // It begins with one shard.
  explicit FakeCluster(ClusterId id = ClusterId(11));

  // Each entry and each look at the clock take a millisecond.
  kv::CommandResult Do(ShardId shard, kv::Operation operation, kv::WriteIdentity identity = {},
                       uint32_t keyspace = 0);
  ShardId OwnerOf(sharding::Slot slot) const;
  // Returns the version.
  uint64_t Put(const std::string& key, const std::string& value, uint64_t ttl_ms = 0);
  // Every shard logs what it does while keys have deadlines.
  void Tick();
  void Split(ShardId parent);
  // No replica has the entries so far any more.
  void DropLogs();
  void DropLog(ShardId shard);
  std::map<std::string, std::string> Keys() const;

  WallTime WallNow();
  void JumpClock(Duration by) { wall_ += by; }
  // The stamps of a shard's entries are this far ahead of that clock.
  std::map<ShardId, Duration> skews;
  kv::Elapsed elapsed;           // of each entry
  uint32_t cluster_version = 3;  // only reported; the shards accept everything
  // Runs at each ProbeShard, and may fail it.
  std::function<absl::Status()> on_probe = [] { return absl::OkStatus(); };

  MonoTime Now() override { return now_; }
  void Pause(Duration time) override;
  absl::StatusOr<Layout> GetLayout() override;
  absl::StatusOr<Probe> ProbeShard(ShardId shard) override;
  absl::StatusOr<std::optional<Base>> MakeCopy(ShardId shard, NodeId preferred,
                                               LogIndex needed) override;
  absl::StatusOr<std::string> ReadCopy(ShardId shard, uint64_t offset) override;
  void DropCopy(ShardId shard) override;
  absl::StatusOr<Entries> ReadLog(ShardId shard, LogIndex after, LogIndex needed) override;
  absl::StatusOr<kv::CommandResult> Restore(ShardId shard, const kv::RestorePage& page) override;

 private:
  struct Shard {
    std::unique_ptr<storage::Engine> engine;
    std::unique_ptr<kv::StateMachine> machine;
    LogIndex dropped_upto;
    std::vector<raft::Entry> log;
  };

  std::string Checkpoint(ShardId shard, const std::string& dir);

  const ClusterId id_;
  EngineDisk files_;
  std::map<ShardId, Shard> shards_;
  std::optional<storage::SnapshotReader> copy_;
  MonoTime now_;
  WallTime wall_{std::chrono::hours(500'000)};
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_TESTS_BACKUP_FAKE_CLUSTER_H_
