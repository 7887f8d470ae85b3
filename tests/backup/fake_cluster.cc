#include "tests/backup/fake_cluster.h"

#include <algorithm>
#include <utility>

#include "base/bytes.h"
#include "base/check.h"
#include "base/status_macros.h"
#include "kv/rows/rows.h"

namespace flotilla::backup {

namespace {

constexpr const char* kCopyDir = "copy";

}  // namespace

FakeCluster::FakeCluster(ClusterId id) : id_(id) {
  kv::AppliedState state;
  state.descriptor.shard = ShardId(1);
  state.configuration.voters = {{NodeId(1), ReplicaId(1)}};
  state.configuration.next_replica_id = ReplicaId(2);
  Shard& shard = shards_[ShardId(1)];
  shard.engine = files_.engines.Open("1", "", /*create=*/true).value();
  FLOTILLA_CHECK(shard.engine->Write(kv::StateMachine::InitialRows(state), LogIndex()).ok());
  shard.machine = kv::StateMachine::Load(*shard.engine, ShardId(1)).value();
  Tick();
}

kv::CommandResult FakeCluster::Do(ShardId shard, kv::Operation operation,
                                  kv::WriteIdentity identity, uint32_t keyspace) {
  Shard& one = shards_.at(shard);
  const std::string command = kv::EncodeCommand(
      {.keyspace = keyspace, .identity = identity, .operation = std::move(operation)});
  const raft::Entry& entry = one.log.emplace_back(
      raft::Entry{one.machine->applied().index.next(), Term(1), raft::EntryKind::kCommand,
                  MakeBytes(kv::EncodeEntryPayload(WallNow() + skews[shard], {command}, elapsed))});
  storage::WriteBatch batch;
  std::vector<kv::EntryResult> results;
  FLOTILLA_CHECK(one.machine->Apply(*one.engine, {&entry, 1}, &batch, &results).ok());
  FLOTILLA_CHECK(one.engine->Write(batch, entry.index).ok());
  return results.front().results.front();
}

ShardId FakeCluster::OwnerOf(sharding::Slot slot) const {
  const auto owns = [slot](const auto& one) {
    return one.second.machine->applied().descriptor.slot_range.Contains(slot);
  };
  return std::ranges::find_if(shards_, owns)->first;
}

uint64_t FakeCluster::Put(const std::string& key, const std::string& value, uint64_t ttl_ms) {
  const kv::CommandResult result = Do(OwnerOf(sharding::SlotOf(key)), kv::Put{key, value, ttl_ms});
  FLOTILLA_CHECK(result.code == kv::ResultCode::kOk);
  return result.version;
}

void FakeCluster::Tick() {
  for (const auto& [id, shard] : shards_) Do(id, kv::Reap{64});
}

void FakeCluster::Split(ShardId parent) {
  const sharding::ShardDescriptor whole = shards_.at(parent).machine->applied().descriptor;
  const ShardId id(shards_.size() + 1);
  const sharding::Slot at{
      static_cast<uint16_t>((whole.slot_range.first.value + whole.slot_range.last.value) / 2)};
  FLOTILLA_CHECK(Do(parent, kv::SplitShard{id, at, whole.version}).code == kv::ResultCode::kOk);
  const std::string note = Checkpoint(parent, ToString(id));
  Shard& child = shards_[id];
  child.engine = files_.engines.Open(ToString(id), note, /*create=*/false).value();
  child.machine = kv::StateMachine::Load(*child.engine, id).value();
  child.dropped_upto = child.machine->applied().index;
}

void FakeCluster::DropLogs() {
  for (const auto& [id, shard] : shards_) DropLog(id);
}

void FakeCluster::DropLog(ShardId shard) {
  shards_.at(shard).dropped_upto = shards_.at(shard).machine->applied().index;
}

std::map<std::string, std::string> FakeCluster::Keys() const {
  std::map<std::string, std::string> keys;
  for (const auto& [id, shard] : shards_) {
    const std::unique_ptr<storage::RowIterator> row = shard.engine->NewIterator();
    const std::string prefix = kv::DataRowKey(0, "");
    for (row->Seek(prefix); row->Valid() && row->key().starts_with(prefix); row->Next()) {
      const std::string_view key = kv::UserKey(row->key());
      if (!shard.machine->applied().descriptor.slot_range.Contains(sharding::SlotOf(key))) continue;
      keys.emplace(key, kv::DecodeDataRow(row->value())->value);
    }
  }
  return keys;
}

WallTime FakeCluster::WallNow() {
  Pause(std::chrono::milliseconds(1));
  return wall_;
}

void FakeCluster::Pause(Duration time) {
  now_ += time;
  wall_ += time;
}

absl::StatusOr<Cluster::Layout> FakeCluster::GetLayout() {
  Layout layout{.id = id_, .cluster_version = cluster_version};
  for (const auto& [id, shard] : shards_)
    layout.shards.push_back(shard.machine->applied().descriptor);
  std::ranges::sort(layout.shards, {}, [](const auto& shard) { return shard.slot_range.first; });
  return layout;
}

absl::StatusOr<Cluster::Probe> FakeCluster::ProbeShard(ShardId shard) {
  FLOTILLA_RETURN_IF_ERROR(on_probe());
  const kv::AppliedState& applied = shards_.at(shard).machine->applied();
  return Probe{applied.index, applied.descriptor.slot_range, WallNow(), cluster_version};
}

std::string FakeCluster::Checkpoint(ShardId shard, const std::string& dir) {
  storage::Engine& engine = *shards_.at(shard).engine;
  FLOTILLA_CHECK(engine.Flush().ok());
  return engine.Checkpoint(dir).value();
}

absl::StatusOr<std::optional<Base>> FakeCluster::MakeCopy(ShardId shard, NodeId /*preferred*/,
                                                          LogIndex /*needed*/) {
  const kv::AppliedState& applied = shards_.at(shard).machine->applied();
  storage::SnapshotDescriber describer(files_.disk, kCopyDir, shard, applied.Meta(),
                                       Checkpoint(shard, kCopyDir));
  while (describer.DescribeNext().value()) continue;
  copy_.emplace(files_.disk, kCopyDir, describer.manifest());
  return Base{shard, applied.index, ShardId(), applied.log_time, NodeId(1), describer.manifest()};
}

absl::StatusOr<std::string> FakeCluster::ReadCopy(ShardId /*shard*/, uint64_t offset) {
  return copy_->Read(offset, 1 << 20).value().data;
}

void FakeCluster::DropCopy(ShardId /*shard*/) {
  copy_.reset();
  FLOTILLA_CHECK(files_.disk.RemoveTree(kCopyDir).ok());
}

absl::StatusOr<Cluster::Entries> FakeCluster::ReadLog(ShardId shard, LogIndex after,
                                                      LogIndex /*needed*/) {
  const Shard& one = shards_.at(shard);
  if (after < one.dropped_upto) return absl::OutOfRangeError("the log is gone");
  const kv::AppliedState& applied = one.machine->applied();
  Entries read{.applied = applied.index};
  if (!applied.origins.empty()) read.origin = applied.origins.front();
  for (const raft::Entry& entry : one.log) {
    if (entry.index > after) read.entries.push_back(entry);
  }
  return read;
}

absl::StatusOr<kv::CommandResult> FakeCluster::Restore(ShardId shard, const kv::RestorePage& page) {
  return Do(shard, page, {}, page.database);
}

}  // namespace flotilla::backup
