#include "server/network/http/metrics_page.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <string_view>

#include "kv/metadata/metadata.h"
#include "server/process/process_stats.h"
#include "server/process/version.h"

namespace flotilla::server {
namespace {

using Replica = node::ReplicaStatus;

struct ReplicaFamily {
  std::string_view name;
  std::string_view help;
  double (*value)(const Replica& replica);
};

double Count(uint64_t value) { return static_cast<double>(value); }

constexpr ReplicaFamily kReplicaFamilies[] = {
    {"flotilla_raft_has_leader", "Whether the replica knows a leader.",
     [](const Replica& r) { return r.raft.leader.node.is_none() ? 0.0 : 1.0; }},
    {"flotilla_raft_is_leader", "Whether the replica is the leader.",
     [](const Replica& r) { return r.raft.role == raft::Role::kLeader ? 1.0 : 0.0; }},
    {"flotilla_raft_term", "The replica's term.",
     [](const Replica& r) { return Count(r.raft.term.value()); }},
    {"flotilla_raft_commit_index", "The last index known to be committed.",
     [](const Replica& r) { return Count(r.raft.commit.value()); }},
    {"flotilla_raft_applied_index", "The last index that is applied.",
     [](const Replica& r) { return Count(r.raft.applied.value()); }},
    {"flotilla_raft_log_entries", "Entries in the replica's log.",
     [](const Replica& r) {
       return Count(r.raft.last_index.value() + 1 - r.raft.first_index.value());
     }},
    {"flotilla_raft_pending_writes", "Writes in progress.",
     [](const Replica& r) { return Count(r.pending_writes); }},
    {"flotilla_raft_pending_reads", "Reads in progress.",
     [](const Replica& r) { return Count(r.pending_reads); }},
    {"flotilla_storage_bytes", "The size of the replica's storage engine.",
     [](const Replica& r) { return Count(r.engine_bytes); }},
    {"flotilla_storage_compaction_debt_bytes",
     "The estimated bytes that pending compactions must write.",
     [](const Replica& r) { return Count(r.compaction_debt_bytes); }},
    {"flotilla_storage_durable_index", "The last index that the storage engine has flushed.",
     [](const Replica& r) { return Count(r.engine_durable.value()); }},
    {"flotilla_leases", "Leases that the replica stores.",
     [](const Replica& r) { return Count(r.leases); }},
    {"flotilla_lock_waiters", "Clients that wait at this leader for a lock or an election.",
     [](const Replica& r) { return Count(r.lease_lock_waiters); }},
    {"flotilla_watched_ranges", "Ranges of keys whose changes the replica records.",
     [](const Replica& r) { return Count(r.watched_ranges); }},
    {"flotilla_watch_history_bytes", "The size of the changes that the replica keeps for watches.",
     [](const Replica& r) { return Count(r.history_bytes); }},
    {"flotilla_txn_locks", "Transactions across shards that have locks in the replica.",
     [](const Replica& r) { return Count(r.txn_locks); }},
    {"flotilla_txn_records", "Unfinished transactions whose home is this shard.",
     [](const Replica& r) { return Count(r.txn_records); }},
    {"flotilla_txn_oldest_seconds",
     "The age of the oldest transaction that is open in the replica.",
     [](const Replica& r) { return std::chrono::duration<double>(r.oldest_txn).count(); }},
    {"flotilla_txn_lock_waiters", "Requests that wait for a transaction or a snapshot read.",
     [](const Replica& r) { return Count(r.lock_waiters); }},
    {"flotilla_snapshot_read_held", "Whether a snapshot read is pausing the replica's writers.",
     [](const Replica& r) { return r.is_held ? 1.0 : 0.0; }},
    {"flotilla_snapshot_read_views", "Views that the replica keeps for snapshot reads.",
     [](const Replica& r) { return Count(r.pinned_views); }},
    {"flotilla_replica_failed", "Whether the replica has failed.",
     [](const Replica& r) { return r.failed ? 1.0 : 0.0; }},
};

void WriteGauge(PrometheusWriter& writer, std::string_view name, std::string_view help,
                double value) {
  writer.Family(name, "gauge", help);
  writer.Sample(name, {}, value);
}

uint64_t CountDivergentShards(const node::NodeStatus& status) {
  const auto count = std::ranges::count_if(status.replicas, &Replica::divergent);
  const bool metadata = status.metadata.replica && status.metadata.replica->divergent;
  return static_cast<uint64_t>(count) + (metadata ? 1 : 0);
}

// The label lets an alert name the shard, also one that has left this node.
void WriteContradictions(PrometheusWriter& writer, const node::NodeStatus& status) {
  constexpr std::string_view kName = "flotilla_replicas_contradicted";
  std::map<ShardId, uint64_t> counts;
  const auto count_running = [&counts](const Replica& replica) {
    counts[replica.shard] += replica.contradicted_by.is_none() ? 0 : 1;
  };
  std::ranges::for_each(status.replicas, count_running);
  if (status.metadata.replica.has_value()) count_running(*status.metadata.replica);
  for (const auto& [dir, kept] : status.kept) {
    if (kept.cause == storage::KeepCause::kContradicted) ++counts[kept.shard];
  }
  writer.Family(kName, "gauge",
                "Running and kept replicas with committed entries that another replica lacks.");
  for (const auto& [shard, count] : counts) {
    writer.Sample(kName, {{"shard", shard == kv::kMetadataShard ? "0" : ToString(shard)}},
                  Count(count));
  }
}

void WriteNode(PrometheusWriter& writer, const StatusReport& report) {
  const node::NodeStatus& status = report.status;
  WriteGauge(writer, "flotilla_node_ready", "Whether requests should be sent to this node.",
             report.ready ? 1 : 0);
  WriteGauge(writer, "flotilla_node_connected_peers", "Peers that this node is connected to.",
             Count(status.connected.size()));
  WriteGauge(writer, "flotilla_log_bytes", "Bytes of the write-ahead log.",
             Count(status.log.bytes));
  WriteGauge(writer, "flotilla_log_queued_bytes", "Bytes that wait to be written to the log.",
             Count(status.log.queued_bytes));
  writer.Family("flotilla_log_syncs_total", "counter", "Batches that the log has synced.");
  writer.Sample("flotilla_log_syncs_total", {}, Count(status.log.durable_lsn.value()));
  WriteGauge(writer, "flotilla_log_disk_full",
             "Whether writes are refused because the disk is full.", status.log.disk_full ? 1 : 0);
  WriteGauge(writer, "flotilla_disk_hung", "Whether writes to the disk do not return.",
             status.disk.condition == node::DiskCondition::kHung ? 1 : 0);
  WriteGauge(writer, "flotilla_disk_unwritable", "Whether the disk refuses all writes.",
             status.disk.write_error.empty() ? 0 : 1);
  WriteGauge(writer, "flotilla_disk_slow", "Whether the disk is much slower than the peers' disks.",
             status.disk.condition == node::DiskCondition::kSlow ? 1 : 0);
  WriteGauge(writer, "flotilla_disk_sync_seconds", "Median time of a small write and its sync.",
             std::chrono::duration<double>(status.disk.sync_time).count());
  WriteGauge(writer, "flotilla_directory_map_version",
             "Version of the shard map that this node knows.", Count(status.metadata.map_version));
  WriteGauge(writer, "flotilla_directory_nodes", "Nodes that the metadata shard lists.",
             Count(status.metadata.nodes.size()));
  WriteGauge(writer, "flotilla_directory_steps",
             "Running moves and splits. Only the metadata shard's leader reports them.",
             Count(status.metadata.under_way.size()));
  WriteGauge(writer, "flotilla_shards_divergent",
             "Shards that this node leads whose replicas are known to differ.",
             Count(CountDivergentShards(status)));
  WriteContradictions(writer, status);
  WriteGauge(writer, "flotilla_replicas_kept", "Replicas that are kept until an operator decides.",
             Count(status.kept.size()));
  for (const ReplicaFamily& family : kReplicaFamilies) {
    // Nothing else would raise an alert for this replica, because its node is ready.
    const bool has_metadata = family.name == "flotilla_replica_failed" &&
                              status.metadata.replica.has_value() &&
                              status.metadata.replica->failed;
    if (status.replicas.empty() && !has_metadata) continue;
    writer.Family(family.name, "gauge", family.help);
    for (const Replica& replica : status.replicas) {
      writer.Sample(family.name, {{"shard", ToString(replica.shard)}}, family.value(replica));
    }
    if (has_metadata) writer.Sample(family.name, {{"shard", "0"}}, 1);
  }
}

void WriteProcess(PrometheusWriter& writer) {
  const ProcessStats stats = ReadProcessStats();
  writer.Family("process_cpu_seconds_total", "counter", "CPU time of the process.");
  writer.Sample("process_cpu_seconds_total", {}, stats.cpu_seconds);
  WriteGauge(writer, "process_resident_memory_bytes", "Resident memory of the process.",
             Count(stats.resident_bytes));
  WriteGauge(writer, "process_open_fds", "Open file descriptors.", Count(stats.open_descriptors));
  WriteGauge(writer, "process_max_fds", "The limit of file descriptors.",
             Count(stats.max_descriptors));
  WriteGauge(writer, "process_start_time_seconds", "When the process started, since the epoch.",
             stats.start_time_seconds);
}

}  // namespace

std::string MetricsPage(const MetricsRegistry& registry, const StatusBoard& board,
                        const LogWriter& log) {
  PrometheusWriter writer;
  writer.Family("flotilla_build_info", "gauge", "The version; always 1.");
  writer.Sample("flotilla_build_info", {{"version", std::string(Version())}}, 1);
  writer.Family(
      "flotilla_logger_lost_lines_total", "counter",
      "Lines for standard error that were dropped, because their reader was slow or gone.");
  writer.Sample("flotilla_logger_lost_lines_total", {}, Count(log.lost()));
  if (const auto report = board.Latest()) WriteNode(writer, *report);
  WriteProcess(writer);
  return registry.PrometheusText() + writer.Take();
}

}  // namespace flotilla::server
