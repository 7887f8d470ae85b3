#include "tests/simulation/backup/table_damage.h"

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "kv/applied_state.h"
#include "kv/rows/rows.h"
#include "node/recovery/joined_log.h"
#include "node/recovery/stopped_dir.h"
#include "storage/leveldb/damaged_table.h"
#include "storage/leveldb/leveldb_recovery.h"
#include "tests/simulation/backup/write_ledger.h"
#include "tests/simulation/machine/sim_leveldb.h"

namespace flotilla::simulation {

namespace {

// A replica before the damage.
struct SoundReplica {
  SimDisk* disk;
  std::string dir;
  std::string manifest;
  std::map<uint64_t, storage::ManifestTable> tables;
  LogIndex log_begins;
  LogIndex committed;
  std::pair<Term, LogIndex> log_end;
  std::map<std::string, std::string> cold_rows{};

  std::string PathOf(uint64_t table) const {
    return JoinPath(dir, storage::LevelDBTableName(table));
  }
};

storage::KeyRanges RowsWithPrefix(std::string_view prefix) {
  return {kv::DataRowKey(0, prefix), kv::DataRowKey(0, std::string(prefix) + '\xff')};
}

storage::KeyRanges ColdRows() { return RowsWithPrefix(WriteLedger::kColdPrefix); }

SoundReplica Inspect(SimDisk& disk, node::StoppedDir& dir, const storage::RecoveredGroup& group) {
  const std::string path = dir.data().GenerationPath(group.group, group.generation);
  const storage::DirState files = storage::InspectLevelDBDir(disk, path, group.engine_note).value();
  const std::string manifest = JoinPath(path, storage::LevelDBManifestName(files.manifest_number));
  const auto rows = dir.place().engines.OpenReadOnly(path, group.engine_note).value();
  const LogIndex last = node::LastIndexOf(group);
  SoundReplica replica{
      .disk = &disk,
      .dir = path,
      .manifest = manifest,
      .tables = storage::ReadManifest(disk.Peek(manifest), 0).value().tables,
      .log_begins = group.snapshot.index,
      .committed = std::max(group.hard_state.commit, kv::LoadApplied(*rows, group.group)->index),
      .log_end = {*node::TermAt(group, last), last}};
  const auto row = rows->NewIterator();
  for (row->Seek(ColdRows().begin()->first); row->Valid() && ColdRows().Contains(row->key());
       row->Next()) {
    replica.cold_rows.emplace(row->key(), row->value());
  }
  return replica;
}

std::map<ShardId, std::vector<SoundReplica>> InspectAll(FaultyCluster& cluster, Random& random) {
  std::map<ShardId, std::vector<SoundReplica>> shards;
  DeferredBackgroundPool pool;
  for (const NodeIndex node : cluster.nodes()) {
    SimDisk& disk = cluster.run().host->machine(node).disk();
    // Otherwise a later power cut could bring back a sound file.
    disk.Crash(cluster.run().options.nemesis.crash);
    const auto engines = NewSimLevelDB(cluster.run().world, {.disk = disk});
    const auto dir =
        node::StoppedDir::Open({"/data", disk, cluster.true_clock(), *engines, pool, random})
            .value();
    for (const storage::RecoveredGroup& group : dir->log().groups) {
      if (group.suspect || group.generation.is_none()) continue;
      shards[group.group].push_back(Inspect(disk, *dir, group));
    }
    cluster.run().atlas->NoteDamage(node);
  }
  return shards;
}

// Makes a new file, because the shards of a split share their tables.
void Replace(const SoundReplica& replica, const std::string& path, std::string_view contents) {
  FLOTILLA_CHECK(ReplaceFileDurably(*replica.disk, path, contents).ok());
}

void FlipBitBetween(const SoundReplica& replica, const std::string& path, size_t from, size_t to,
                    Random& random) {
  std::string bytes(replica.disk->Peek(path));
  if (from >= std::min(to, bytes.size())) return;
  char& byte = bytes[random.Between(from, std::min(to, bytes.size()) - 1)];
  byte = static_cast<char>(byte ^ (1 << random.Below(8)));
  Replace(replica, path, bytes);
}

const auto& AnyTable(const SoundReplica& replica, Random& random) {
  // The newest tables have the rows that the log needs.
  const uint64_t back = random.Below(random.Chance(1, 2) ? 1 : replica.tables.size());
  return *std::next(replica.tables.rbegin(), static_cast<ptrdiff_t>(back));
}

void DamageAnyFile(const SoundReplica& replica, Random& random) {
  const auto& [number, table] = AnyTable(replica, random);
  const std::string path = replica.PathOf(number);
  const uint64_t kind = random.Below(12);
  if (kind == 0) {
    FlipBitBetween(replica, replica.manifest, 0, SIZE_MAX, random);
  } else if (kind == 1) {
    (void)replica.disk->Remove(path);
    FLOTILLA_CHECK(replica.disk->SyncDir(replica.dir).ok());
  } else if (kind == 2) {
    Replace(replica, path,
            std::string(replica.disk->Peek(path).substr(0, random.Below(table.bytes))));
  } else if (kind == 3) {
    Replace(replica, path,
            std::string(replica.disk->Peek(replica.PathOf(AnyTable(replica, random).first))));
  } else {
    FlipBitBetween(replica, path, 0, SIZE_MAX, random);
  }
}

// The replica cannot be read in the usual way, but all its rows are there.
void DamageNoRow(const SoundReplica& replica, Random& random) {
  constexpr size_t kFooterBytes = 48;
  if (random.Chance(1, 4)) return Replace(replica, JoinPath(replica.dir, "CURRENT"), "?");
  const auto& [number, table] = AnyTable(replica, random);
  // The index ends at the footer, and the footer with its magic number.
  const size_t end = table.bytes - (random.Chance(1, 2) ? kFooterBytes : 0);
  FlipBitBetween(replica, replica.PathOf(number), end - 8, end, random);
}

// Damages a block that has only rows of `allowed`, and takes them out of it.
bool DamageBlock(const SoundReplica& replica, storage::KeyRanges& allowed, Random& random) {
  for (int attempt = 0; attempt < 30; ++attempt) {
    const auto& [number, listed] = AnyTable(replica, random);
    const std::string path = replica.PathOf(number);
    const std::string sound(replica.disk->Peek(path));
    FlipBitBetween(replica, path, 0, SIZE_MAX, random);
    const storage::KeyRanges hidden = storage::ExamineTable(*replica.disk, path, listed)->unknown;
    storage::KeyRanges others = hidden;
    others.Remove(allowed);
    if (!hidden.empty() && others.empty()) {
      allowed.Remove(hidden);
      return true;
    }
    Replace(replica, path, sound);
  }
  return false;
}

// Returns whether all that is needed stays intact.
bool DamageShard(const std::vector<SoundReplica>& replicas, Random& random, RunRecord& record) {
  const SoundReplica& best = *std::ranges::max_element(replicas, {}, &SoundReplica::log_end);
  // Every log that may be chosen goes on where this replica's committed entries end.
  const auto connects = [&](const SoundReplica& replica) {
    return std::ranges::all_of(replicas, [&](const SoundReplica& other) {
      return other.log_end < best.log_end || other.log_begins <= replica.committed;
    });
  };
  const auto agrees = [&](const SoundReplica& replica) {
    return connects(replica) && replica.cold_rows == best.cold_rows;
  };
  if (replicas.size() > 1 && std::ranges::all_of(replicas, agrees) && random.Chance(1, 2)) {
    storage::KeyRanges cold = ColdRows();
    size_t damaged = 0;
    for (const SoundReplica& replica : replicas) damaged += DamageBlock(replica, cold, random);
    if (damaged == replicas.size()) record.Mark("recovery.all_damaged_apart");
    if (damaged > 0) return true;
  }
  // The replay of the log then needs rows that it cannot read, such as those of counters.
  if (random.Chance(1, 5)) {
    size_t damaged = 0;
    for (const SoundReplica& replica : replicas) {
      storage::KeyRanges hot = RowsWithPrefix("");
      hot.Remove(ColdRows());
      while (DamageBlock(replica, hot, random)) ++damaged;
    }
    if (damaged > 0) return false;
  }
  const SoundReplica& spared = replicas[random.Below(replicas.size())];
  const bool is_spared = connects(spared) && random.Chance(1, 2);
  for (const SoundReplica& replica : replicas) {
    if (is_spared && &replica == &spared) {
      DamageNoRow(replica, random);
      continue;
    }
    for (uint64_t left = random.Pick<uint64_t>({1, 1, 2, 6}); left > 0; --left) {
      DamageAnyFile(replica, random);
    }
  }
  return is_spared;
}

}  // namespace

std::set<ShardId> DamageAllReplicas(FaultyCluster& cluster, Random& random) {
  std::set<ShardId> intact;
  for (const auto& [shard, replicas] : InspectAll(cluster, random)) {
    if (DamageShard(replicas, random, cluster.record())) intact.insert(shard);
    cluster.record().Trace("damage to all replicas of shard " + ToString(shard) +
                           (intact.contains(shard) ? ", whose rows are all intact somewhere" : ""));
  }
  return intact;
}

}  // namespace flotilla::simulation
