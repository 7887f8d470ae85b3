#include "tests/simulation/backup/sim_backup_cluster.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>
#include <vector>

#include "base/status_macros.h"
#include "sharding/arc_cover.h"

namespace flotilla::simulation {

namespace {

constexpr Duration kToolTimeout = std::chrono::seconds(5);

absl::Status Silent() { return absl::UnavailableError("no answer"); }

absl::StatusOr<backup::Cluster::Layout> LayoutOf(const node::Node& node) {
  backup::Cluster::Layout layout{.id = node.Status().cluster};
  sharding::ArcCover cover;
  bool overlaps = false;
  for (const auto& [descriptor, route] : node.ShardMap()) {
    layout.shards.push_back(descriptor);
    overlaps |= cover.Add(descriptor.arc) != std::vector{descriptor.arc};
  }
  if (layout.id.is_none() || overlaps || !cover.Missing().empty()) {
    return absl::UnavailableError("the node does not know all shards yet");
  }
  std::ranges::sort(layout.shards, {}, [](const auto& shard) { return shard.arc.first; });
  return layout;
}

}  // namespace

SimBackupCluster::SimBackupCluster(FaultyCluster& cluster, SimDisk& disk, Random random)
    : cluster_(cluster),
      disk_(disk),
      random_(random),
      reader_(random_.Next()),
      ends_by_(cluster.now() + 2 * FaultyCluster::kLivenessLimit) {}

bool SimBackupCluster::Reaches(NodeIndex node) {
  if (calls_left_-- == 0) {
    disk_.DieAtCall(1);
    disk_.Exists("/").IgnoreError();
  }
  const NodeIndex tool = cluster_.run().options.machines();
  return !disk_.dead() && !cluster_.run().network.blocked(tool, node);
}

template <typename Answer>
absl::StatusOr<Answer> SimBackupCluster::Search(
    ShardId shard, const std::function<absl::StatusOr<Answer>(NodeIndex)>& attempt) {
  if (cluster_.now() > ends_by_) cluster_.record().Fail("liveness: the tool does not end");
  const Duration end = cluster_.now() + kToolTimeout;
  const auto nodes = static_cast<NodeIndex>(cluster_.run().options.machines());
  NodeIndex& favourite = favourites_.try_emplace(shard, random_.Below(nodes)).first->second;
  for (NodeIndex turn = 0; !disk_.dead() && !cluster_.is_down(); ++turn) {
    const NodeIndex node = (favourite + turn) % nodes;
    absl::StatusOr<Answer> answer = Reaches(node) ? attempt(node) : Silent();
    if (cluster_.run().network.blocked(node, nodes) ||
        (cluster_.has_faults() && random_.Chance(1, 50))) {
      answer = Silent();
    }
    if (answer.ok()) favourite = node;
    const absl::Status& why = answer.status();
    if (answer.ok() || absl::IsOutOfRange(why) || absl::IsFailedPrecondition(why) ||
        absl::IsInvalidArgument(why)) {
      return answer;
    }
    if (cluster_.now() >= end) return absl::UnavailableError(why.message());
    if (turn % nodes == nodes - 1) Pause(std::chrono::milliseconds(50));
  }
  return Silent();
}

template <typename Answer>
absl::StatusOr<Answer> SimBackupCluster::AskSource(
    NodeIndex node, ShardId shard, std::function<void(node::BackupSource&, Done<Answer>)> ask) {
  const auto on_node = [shard, run = std::move(ask)](node::Node& asked, const Done<Answer>& done) {
    const absl::StatusOr<node::BackupSource*> source = asked.BackupSourceOf(shard);
    if (!source.ok()) return done(source.status());
    run(**source, done);
  };
  return cluster_.Call<absl::StatusOr<Answer>>(node, on_node).value_or(Silent());
}

absl::StatusOr<backup::Cluster::Layout> SimBackupCluster::GetLayout() {
  return Search<Layout>(ShardId(), [this](NodeIndex node) {
    const auto ask = [](node::Node& asked, const Done<Layout>& done) { done(LayoutOf(asked)); };
    return cluster_.Call<absl::StatusOr<Layout>>(node, ask).value_or(Silent());
  });
}

absl::StatusOr<backup::Cluster::Probe> SimBackupCluster::ProbeShard(ShardId shard) {
  return Search<Probe>(shard, [this, shard](NodeIndex node) -> absl::StatusOr<Probe> {
    const node::ReadReply reply =
        cluster_.Read(node, {.operation = kv::ScanPage{.from = "a", .to = "a"}}, shard);
    if (!reply.error.ok()) return absl::UnavailableError(reply.error.message);
    const WallTime now = cluster_.run().host->machine(node).clock().WallNow();
    on_clock_(now);
    return Probe{reply.result.applied, reply.result.arc.value_or(sharding::Arc()), now};
  });
}

absl::StatusOr<std::optional<node::BackupSource::Copy>> SimBackupCluster::AskForCopy(
    NodeIndex node, ShardId shard, uint64_t number) {
  return AskSource<std::optional<node::BackupSource::Copy>>(
      node, shard, [reader = reader_, number](node::BackupSource& source, const auto& done) {
        done(source.MakeCopy(reader, number));
      });
}

absl::StatusOr<std::optional<backup::Base>> SimBackupCluster::MakeCopy(ShardId shard,
                                                                       NodeId preferred,
                                                                       LogIndex needed) {
  if (!copy_node_.has_value()) {
    if (!preferred.is_none()) favourites_[shard] = MachineOf(preferred);
    if (!needed.is_none()) {
      FLOTILLA_RETURN_IF_ERROR(ReadLog(shard, backup::kBehindAllEntries, needed).status());
    }
  }
  using Copy = std::optional<node::BackupSource::Copy>;
  const auto ask = [&](NodeIndex node) { return AskForCopy(node, shard, copy_number_); };
  FLOTILLA_ASSIGN_OR_RETURN(const Copy copy, Search<Copy>(shard, ask));
  copy_node_ = favourites_[shard];
  if (!copy.has_value()) return std::nullopt;
  return backup::Base{.shard = shard,
                      .index = copy->manifest.meta.index,
                      .log_time = copy->log_time,
                      .node = NodeOf(*copy_node_),
                      .manifest = copy->manifest};
}

absl::StatusOr<std::string> SimBackupCluster::ReadCopy(ShardId shard, uint64_t offset) {
  if (!Reaches(*copy_node_)) return absl::AbortedError("no answer");
  const auto ask = [reader = reader_, number = copy_number_, offset](node::BackupSource& source,
                                                                     const auto& done) {
    source.ReadCopy(reader, number, offset, done);
  };
  const auto chunk = AskSource<storage::SnapshotChunk>(*copy_node_, shard, ask);
  if (!chunk.ok()) return absl::AbortedError(chunk.status().message());
  return chunk->data;
}

void SimBackupCluster::DropCopy(ShardId shard) {
  if (copy_node_.has_value() && Reaches(*copy_node_)) {
    AskForCopy(*copy_node_, shard, 0).IgnoreError();
  }
  copy_node_.reset();
  ++copy_number_;
}

absl::StatusOr<backup::Cluster::Entries> SimBackupCluster::ReadLog(ShardId shard, LogIndex after,
                                                                   LogIndex needed) {
  const auto ask = [reader = reader_, after](node::BackupSource& source, const auto& done) {
    source.ReadLog(reader, after, done);
  };
  std::set<NodeIndex> dropped;
  return Search<Entries>(shard, [&](NodeIndex node) -> absl::StatusOr<Entries> {
    if (dropped.contains(node)) return absl::OutOfRangeError("the log is gone");
    const auto read = AskSource<node::BackupSource::Entries>(node, shard, ask);
    if (absl::IsOutOfRange(read.status())) dropped.insert(node);
    if (!read.ok()) return absl::UnavailableError(read.status().message());
    if (read->applied < needed) return absl::UnavailableError("the replica lags");
    return Entries{read->entries, read->applied, read->origin};
  });
}

absl::StatusOr<kv::CommandResult> SimBackupCluster::Restore(ShardId shard,
                                                            const kv::RestorePage& page) {
  return Search<kv::CommandResult>(shard, [&](NodeIndex node) -> absl::StatusOr<kv::CommandResult> {
    const node::WriteReply reply = cluster_.Write(node, {.operation = page}, shard);
    if (reply.error.ok()) return reply.result;
    const bool has_split = reply.error.reason == node::Reason::kWrongShard;
    return absl::Status(has_split ? absl::StatusCode::kOutOfRange : reply.error.code,
                        reply.error.message);
  });
}

}  // namespace flotilla::simulation
